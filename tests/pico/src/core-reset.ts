// SYSRESETREQ resets only the core of an RP2040. The emulator starts a new chip, and so carries the rest over.
import type { Peripheral, RP2040 } from "rp2040js";

// Addresses of peripherals, in the emulator's numbering.
const RESETS = 0x4000c;
const PSM = 0x40010;

const UART_CONTROLS = [0x40034030, 0x40038030];
const UART_OFF = 0x300;

const WATCHDOG_CTRL = 0x40058000;
const WATCHDOG_LOAD = 0x40058004;
const WATCHDOG_TIME = 0xffffff;

// The register of RESETS that holds peripherals in reset, and its bits.
const RESET = 0x00;
const IO_BANK0 = 1 << 5;
const PADS_BANK0 = 1 << 8;
const UART0 = 1 << 22;

// The register of PSM that resets a part of the processor subsystem, and its bit for SIO.
const FRCE_OFF = 0x04;
const SIO = 1 << 14;

// A pin's registers after a reset: no function, and a pull-down.
const NO_FUNCTION = 0x1f;
const DEFAULT_PAD = 0b0110110;

/** The registers that drive pins or tell the next boot what was running. Other peripherals start anew. */
export interface PeripheralState {
  readonly pins: ReadonlyArray<{ readonly ctrl: number; readonly padValue: number }>;
  readonly gpioValue: number;
  readonly gpioOutputEnable: number;
  readonly uartControls: readonly number[];
  readonly watchdogControl: number;
}

export function savePeripherals(rp: RP2040): PeripheralState {
  return {
    pins: rp.gpio.map(({ ctrl, padValue }) => ({ ctrl, padValue })),
    gpioValue: rp.sio.gpioValue,
    gpioOutputEnable: rp.sio.gpioOutputEnable,
    uartControls: UART_CONTROLS.map((address) => rp.readUint32(address)),
    watchdogControl: rp.readUint32(WATCHDOG_CTRL),
  };
}

/** Restores these registers, until the firmware resets their peripherals. */
export function restorePeripherals(rp: RP2040, peripherals: PeripheralState): void {
  rp.sio.gpioValue = peripherals.gpioValue;
  rp.sio.gpioOutputEnable = peripherals.gpioOutputEnable;
  rp.gpio.forEach((gpio, pin) => Object.assign(gpio, peripherals.pins[pin]).checkForUpdates());
  UART_CONTROLS.forEach((address, at) => rp.writeUint32(address, peripherals.uartControls[at] ?? UART_OFF));
  rp.writeUint32(WATCHDOG_LOAD, peripherals.watchdogControl & WATCHDOG_TIME);
  rp.writeUint32(WATCHDOG_CTRL, peripherals.watchdogControl);

  onWrite(rp.peripherals[PSM], FRCE_OFF, (value) => {
    if ((value & SIO) === 0) return;
    rp.sio.gpioValue = 0;
    rp.sio.gpioOutputEnable = 0;
    for (const gpio of rp.gpio) gpio.checkForUpdates();
  });
  onWrite(rp.peripherals[RESETS], RESET, (value) => {
    UART_CONTROLS.forEach((address, at) => {
      if (value & (UART0 << at)) rp.writeUint32(address, UART_OFF);
    });
  });
}

/** Lets the firmware release all pins through RESETS, as it does at boot, and perhaps after a crash. */
export function connectPinReset(rp: RP2040): void {
  onWrite(rp.peripherals[RESETS], RESET, (value) => {
    for (const gpio of rp.gpio) {
      if (value & IO_BANK0) gpio.ctrl = NO_FUNCTION;
      if (value & PADS_BANK0) gpio.padValue = DEFAULT_PAD;
      gpio.checkForUpdates();
    }
  });
}

function onWrite(peripheral: Peripheral | undefined, register: number, listener: (value: number) => void): void {
  if (peripheral === undefined) return;
  const write = peripheral.writeUint32.bind(peripheral);
  peripheral.writeUint32 = (offset, value) => {
    write(offset, value);
    if (offset === register) listener(value);
  };
}
