import { type Logger, type Peripheral, RP2040 } from "rp2040js";
import { Clock } from "./clock.js";
import { connectPinReset, restorePeripherals, type PeripheralState, savePeripherals } from "./core-reset.js";
import { Flash } from "./flash.js";
import { failOnWarning, trapUnsupported } from "./unsupported.js";
import type { Random } from "./random.js";
import { addDormantWake, completeI2c, flashCache, regulator, RingOscillator } from "./registers.js";
import { isInFlash, Rom } from "./rom.js";
import { Uart } from "./uart.js";

// Addresses of peripherals, in the emulator's numbering.
const XIP_CTRL = 0x14000;
const UART0 = 0x40034;
const UART1 = 0x40038;
const WATCHDOG = 0x40058;
const ROSC = 0x40060;
const VREG = 0x40064;

const UART0_IRQ = 20;
const UART1_IRQ = 21;

const HARD_FAULT = 3;
/** The warning of rp2040js for an access to the 16 MiB below RAM, where a stack overflow ends. */
const BELOW_RAM = /^(Write to undefined|Read from invalid memory) address: 1f\w{6}$/;
/** The upper byte of the instruction `udf`. */
const UDF = 0xde;

// A register of the watchdog, and its bits.
const WATCHDOG_REASON = 0x08;
const TIMER = 1 << 0;
const FORCE = 1 << 1;

// A register of the core, and its bit that resets the core.
const AIRCR = 0xd0c;
const SYSRESETREQ = 1 << 2;

// The upper half of that register: a write must have the first value, a read returns the second.
const VECTKEY = 0x05fa;
const VECTKEYSTAT = 0xfa05;

/**
 * The reason for a reset: the watchdog has timed out, or the firmware has triggered the watchdog, or the firmware has
 * reset only the core, or the boot loader has flashed new firmware, and lets the watchdog time out to start it.
 */
export type Restart = "watchdog" | "request" | "core reset" | "loader";

/** The state that survives a restart. After a power cut, the memory contains only noise. */
export interface RetainedState {
  readonly memory?: Uint8Array;
  /** Registers of the watchdog that it does not clear. */
  readonly scratch?: Uint32Array;
  /** The watchdog's register REASON. */
  readonly reason?: number;
  /** Present after a reset of only the core. */
  readonly peripherals?: PeripheralState | undefined;
}

/** The state after the boot loader has flashed new firmware. */
export const AFTER_LOADER: RetainedState = { reason: TIMER };

/** The state at the start of a chip. */
export interface BootState extends RetainedState {
  /** The content of the flash. */
  readonly flash: Uint8Array;
  /** The source of the initial RAM content and of the ring oscillator's noise. */
  readonly random: Random;
}

/** An RP2040 from one boot to the next reset: rp2040js, with the peripherals that it lacks for this firmware. */
export class Chip {
  readonly clock = new Clock();
  readonly rp: RP2040;
  readonly flash: Flash;
  readonly rom: Rom;
  readonly uarts: readonly [Uart, Uart];
  /** Set when the chip resets, which ends this instance. */
  restart: Restart | undefined;

  /** The duration of a clock cycle, in nanoseconds. */
  private cycle: number;
  private hasFault = false;
  /** The watchdog's register REASON, which only the watchdog and a power cut change. */
  private reason: number;

  constructor({ flash, memory, scratch, reason = 0, peripherals, random }: BootState) {
    this.reason = reason;
    const rp = new RP2040(this.clock);
    this.rp = rp;
    rp.logger = this.logger();
    this.flash = new Flash(rp.flash);
    this.rom = new Rom(rp, this.flash);
    rp.flash.set(flash);
    if (memory !== undefined) rp.sram.set(memory);
    else for (let at = 0; at < rp.sram.length; at += 4) rp.sramView.setUint32(at, random.next());
    this.uarts = [new Uart(rp, "UART0", UART0_IRQ), new Uart(rp, "UART1", UART1_IRQ)];
    rp.peripherals[UART0] = this.uarts[0];
    rp.peripherals[UART1] = this.uarts[1];
    rp.peripherals[XIP_CTRL] = flashCache(rp);
    rp.peripherals[VREG] = regulator(rp);
    rp.peripherals[ROSC] = new RingOscillator(rp, random);
    addDormantWake(rp);
    completeI2c(rp);
    trapUnsupported(rp);
    this.connectResets();
    connectPinReset(rp);
    this.connectUdf();
    if (peripherals !== undefined) restorePeripherals(rp, peripherals);
    if (scratch !== undefined) this.watchdog.scratchData.set(scratch);
    this.cycle = 1e9 / rp.clkSys;
    rp.addClockListener((frequency) => (this.cycle = 1e9 / frequency));
    this.rom.boot();
  }

  /** Runs until this time of its clock, or until it resets. */
  run(until: number): void {
    const { clock, flash } = this;
    const { core } = this.rp;
    while (clock.nanos < until && this.restart === undefined) {
      const { busyUntil } = flash;
      if (busyUntil !== undefined) {
        // The processor waits in the boot ROM, with interrupts off.
        clock.advance(Math.min(busyUntil, until));
        if (clock.nanos >= busyUntil) flash.finish();
      } else if (core.waiting) {
        clock.advance(Math.min(clock.next, until));
      } else {
        clock.advance(clock.nanos + core.executeInstruction() * this.cycle);
        if (this.hasFault) this.fault();
      }
    }
  }

  /** Enters the HardFault handler. */
  fault(): void {
    this.rp.core.waiting = false;
    this.rp.core.exceptionEntry(HARD_FAULT);
    // The handler also runs if its exception frame could not be written.
    this.hasFault = false;
  }

  get retained(): RetainedState {
    const peripherals = this.restart === "core reset" ? savePeripherals(this.rp) : undefined;
    return { memory: this.rp.sram, scratch: this.watchdog.scratchData, reason: this.reason, peripherals };
  }

  /** The time of its next event, by its clock. */
  get next(): number {
    const { clock, flash } = this;
    if (flash.busyUntil !== undefined) return Math.min(flash.busyUntil, clock.next);
    return this.rp.core.waiting ? clock.next : clock.nanos;
  }

  private get watchdog(): Watchdog {
    return this.rp.peripherals[WATCHDOG] as Watchdog;
  }

  /** rp2040js takes `udf` for a breakpoint. Panic handlers use it to raise a HardFault. */
  private connectUdf(): void {
    const { rp } = this;
    const { onBreak } = rp;
    rp.onBreak = (code) => {
      const address = rp.core.PC - 2;
      if (!isInFlash(address) || rp.readUint16(address) >> 8 !== UDF) return onBreak(code);
      rp.core.PC = address;
      this.hasFault = true;
    };
  }

  private connectResets(): void {
    const { ppb } = this.rp;
    const readCore = ppb.readUint32.bind(ppb);
    ppb.readUint32 = (offset) => (offset === AIRCR ? (VECTKEYSTAT << 16) >>> 0 : readCore(offset));
    const write = ppb.writeUint32.bind(ppb);
    ppb.writeUint32 = (offset, value) => {
      if (offset !== AIRCR) write(offset, value);
      else if (value >>> 16 === VECTKEY && (value & SYSRESETREQ) !== 0) this.restart = "core reset";
    };
    const { watchdog } = this;
    const read = watchdog.readUint32.bind(watchdog);
    watchdog.onWatchdogTrigger = () => {
      this.reason = read(WATCHDOG_REASON);
      this.restart = this.reason === FORCE ? "request" : "watchdog";
      // Otherwise the alarm would fire again and again, without time advancing.
      watchdog.alarm.enable = false;
    };
    watchdog.readUint32 = (offset) => (offset === WATCHDOG_REASON ? this.reason : read(offset));
  }

  private logger(): Logger {
    return {
      debug() {},
      info: (_, message) => {
        // The emulator only reports this instruction, which must end the next wait for an event.
        if (message === "SEV") this.rp.core.eventRegistered = true;
      },
      warn: (part, message) => {
        if (BELOW_RAM.test(message)) this.hasFault = true;
        else failOnWarning(part, message);
      },
      error: failOnWarning,
    };
  }
}

/** The members of rp2040js's watchdog that this file uses. */
type Watchdog = Peripheral & {
  onWatchdogTrigger: () => void;
  readonly alarm: { enable: boolean };
  readonly scratchData: Uint32Array;
};
