import { AFTER_LOADER, Chip, type RetainedState, type Restart } from "./chip.js";
import { Console } from "./console.js";
import { type EraseModel, FLASH_LENGTH, type OperationKind, PAGE, TYPICAL_ERASE } from "./flash.js";
import { Pins } from "./pins.js";
import type { Random } from "./random.js";
import { canBoot } from "./rom.js";
import type { Signal } from "./uart.js";
import { type Page, write } from "./uf2.js";
import { Wear } from "./wear.js";

/** The pins, as in `docs/guides/hardware.md`. */
const STRAPS = [2, 3, 6];
const BUTTON = 14;
export const LED = 25;
const LINKS = [
  { out: 0, in: 1 },
  { out: 4, in: 5 },
] as const;
/** The function of a pin that belongs to a UART. */
const UART = 2;
/** The register with one bit for each alarm that is set. Writing a bit disarms its alarm. */
const TIMER_ARMED = 0x40054020;

export type Port = 0 | 1;

/** A line of console output. */
export interface Line {
  /** Seconds since the start of the emulation. */
  readonly time: number;
  readonly text: string;
}

/** A Raspberry Pi Pico: ID straps, an LED, two serial links, and USB for power and a console. */
export class Board {
  readonly lines: Line[] = [];
  /** The input that its console has echoed. */
  readonly echoes: string[] = [];
  /** The number of lines that were printed before the last boot. */
  linesBeforeBoot = 0;
  /** The reason for each reset, except power cycles. */
  readonly restarts: Restart[] = [];
  readonly pins = new Pins((pin, isHigh) => this.onOutput(pin, isHigh));
  readonly wear = new Wear();
  onByte: (port: Port, byte: number, time: number) => void = () => {};
  onLine: (line: Line) => void = () => {};
  /** Gets the output of its console as it is, with the echo. */
  onConsoleBytes: (bytes: Uint8Array) => void = () => {};
  onPin: (pin: number, isHigh: boolean) => void = () => {};
  onBoot: (chip: Chip) => void = () => {};
  onRestart = (restart: Restart): void => {
    if (!this.isHung) throw new Error(`node ${this.id} has restarted unexpectedly: ${restart}`);
  };

  private flash: Uint8Array;
  /** The flashes of the boards that `swap` has taken out. */
  private readonly spares = new Map<string, Uint8Array>();
  private chip: Chip | undefined;
  private console: Console | undefined;
  /** In nanoseconds of the cluster. The chip's clock counts from here. */
  private bootTime = 0;
  private isFreshlyFlashed = true;
  private isHung = false;
  private eraseModel = TYPICAL_ERASE;
  private led = { isOn: false, since: 0, total: 0 };

  constructor(
    readonly id: number,
    private readonly random: Random,
    private image: Page[],
  ) {
    this.flash = newFlash(image);
    // The straps hold the node ID minus one, in binary. A grounded pin is a set bit.
    STRAPS.forEach((pin, bit) => {
      const isSet = ((id - 1) & (1 << bit)) !== 0;
      this.press(isSet, pin);
    });
  }

  /** Switches the board off and replaces its firmware. The rest of the flash stays. */
  install(image: Page[]): void {
    this.powerOff();
    write(image, this.flash);
    this.isFreshlyFlashed = true;
    if (this.hasFirmware) this.image = image;
  }

  /** Switches the board off and exchanges it for the spare of this name, at first a blank board with the same firmware. */
  swap(shelf: string): void {
    this.powerOff();
    const spare = this.spares.get(shelf) ?? newFlash(this.image);
    this.spares.set(shelf, this.flash);
    this.flash = spare;
  }

  /** Switches the board off and overwrites a part of its flash. */
  writeFlash(offset: number, bytes: Uint8Array): void {
    this.powerOff();
    this.flash.set(bytes, offset);
  }

  setEraseModel(model: EraseModel): void {
    this.eraseModel = model;
    if (this.chip !== undefined) this.chip.flash.eraseModel = model;
  }

  get hasPower(): boolean {
    return this.chip !== undefined;
  }

  /** Without firmware, a board stays in its boot loader, and behaves as if it had no power. */
  get hasFirmware(): boolean {
    return canBoot(this.flash.subarray(0, PAGE));
  }

  /** Why the board does not run, if it does not. */
  get downReason(): string {
    return this.hasFirmware ? "no power" : "no firmware";
  }

  /** The first boot of new firmware has the boot loader's reset reason. Later boots are power-on resets. */
  powerOn(now: number): void {
    if (!this.hasFirmware) return;
    if (this.chip === undefined) this.boot(now, this.isFreshlyFlashed ? AFTER_LOADER : {});
    this.isFreshlyFlashed = false;
  }

  powerOff(): void {
    if (this.chip === undefined) return;
    this.chip.flash.tear(this.random);
    this.flash = this.chip.rp.flash.slice(0, FLASH_LENGTH);
    this.pins.disconnect();
    this.chip = undefined;
    this.console = undefined;
  }

  /** Runs until this time, in nanoseconds. */
  run(until: number): void {
    const { chip } = this;
    if (chip === undefined) return;
    try {
      chip.run(until - this.bootTime);
    } catch (cause) {
      if (!(cause instanceof Error)) throw cause;
      throw new Error(`board ${this.id}, near address 0x${chip.rp.core.PC.toString(16)}: ${cause.message}`, { cause });
    }
    if (chip.restart !== undefined) {
      this.restarts.push(chip.restart);
      this.onRestart(chip.restart);
      if (chip.restart !== "core reset") this.pins.disconnect();
      this.flash = chip.rp.flash.slice(0, FLASH_LENGTH);
      this.boot(this.bootTime + chip.clock.nanos, chip.retained);
    }
  }

  /** The time of its next event. */
  get next(): number {
    return this.chip === undefined ? Infinity : this.bootTime + this.chip.next;
  }

  type(line: string): void {
    if (this.console === undefined) throw new Error(`node ${this.id} has ${this.downReason}: nobody can type there`);
    this.console.type(line);
  }

  /** Sends bytes to its console. Without power, they are lost. */
  writeConsole(bytes: Uint8Array): void {
    this.console?.write(bytes);
  }

  /** Whether its firmware has yet to take a line that was typed. */
  get hasUnreadInput(): boolean {
    return this.console?.hasUnreadInput ?? false;
  }

  /** Sends a request to its USB port, and never completes the transfer. */
  abandonUsbRequest(): void {
    this.console?.abandonRequest();
  }

  /** Resets its USB bus, and enumerates its USB port again. */
  resetUsbBus(): void {
    this.console?.resetBus();
  }

  /** Requests the serial number of its USB port. */
  readSerialNumber(onText: (text: string) => void): void {
    this.console?.readSerialNumber(onText);
  }

  /** Schedules the arrival of a signal. `time` must not be in the past. */
  receive(port: Port, signal: Signal, time: number): void {
    const { chip } = this;
    if (chip === undefined || !isConnected(chip, LINKS[port].in)) return;
    const alarm = chip.clock.createAlarm(() => chip.uarts[port].receive(signal));
    alarm.schedule(time - this.bootTime - chip.clock.nanos);
  }

  /** Whether the RX pin of a link has a pull-up, which keeps an open wire idle. */
  pullsUp(port: Port): boolean {
    return this.chip?.rp.gpio[LINKS[port].in]?.pullupEnabled ?? false;
  }

  /** Presses or releases a button between a pin and ground. */
  press(isPressed: boolean, pin = BUTTON): void {
    this.pins.drive(pin, isPressed ? 0 : undefined);
  }

  /** Whether its program has set a pin to high. */
  isHigh(pin: number): boolean {
    return this.pins.isHigh(pin);
  }

  /** The current operation of its flash. */
  get flashOperation(): OperationKind | undefined {
    return this.chip?.flash.busyWith;
  }

  /** Nanoseconds until the flash operation ends. */
  get flashTimeLeft(): number {
    const { chip } = this;
    return (chip?.flash.busyUntil ?? 0) - (chip?.clock.nanos ?? 0);
  }

  /** Nanoseconds for which its processor has been active since the last boot. */
  get busyTime(): number {
    return this.chip === undefined ? 0 : (this.chip.rp.core.cycles * 1e9) / this.chip.rp.clkSys;
  }

  /** Nanoseconds for which the LED was on. */
  lampTime(now: number): number {
    return this.led.total + (this.led.isOn ? now - this.led.since : 0);
  }

  /** Stops its program from making progress, like a bug in the firmware. */
  hang(): void {
    this.isHung = true;
    this.chip?.rom.hang();
  }

  /** Disarms the alarm of the time driver, as if the chip had missed it. */
  loseAlarm(): void {
    this.chip?.rp.writeUint32(TIMER_ARMED, 1);
  }

  /** Whether the alarm of the time driver is set. */
  get hasAlarm(): boolean {
    return ((this.chip?.rp.readUint32(TIMER_ARMED) ?? 0) & 1) === 1;
  }

  /** Raises a HardFault, as an invalid memory access does. Returns the address of the instruction. */
  fault(): number | undefined {
    const address = this.chip?.rp.core.PC;
    this.isHung = true;
    this.chip?.fault();
    return address;
  }

  private boot(now: number, retained: RetainedState): void {
    const { flash, random } = this;
    this.bootTime = now;
    this.isHung = false;
    this.linesBeforeBoot = this.lines.length;
    const chip = new Chip({ flash, random, ...retained });
    this.chip = chip;
    const onLine = (text: string): void => {
      if (text.startsWith("* > ")) {
        this.echoes.push(text);
        return;
      }
      const line = { time: (this.bootTime + chip.clock.nanos) / 1e9, text };
      this.lines.push(line);
      this.onLine(line);
    };
    this.console = new Console(chip, onLine, (bytes) => this.onConsoleBytes(bytes));
    chip.uarts.forEach((uart, port) => {
      uart.onByte = (byte) => {
        if (isConnected(chip, LINKS[port as Port].out))
          this.onByte(port as Port, byte, this.bootTime + chip.clock.nanos);
      };
    });
    chip.flash.eraseModel = this.eraseModel;
    chip.flash.onBegin = (operation) => this.wear.record(operation, this.bootTime + chip.clock.nanos);
    this.pins.connect(chip.rp);
    this.onBoot(chip);
  }

  private onOutput(pin: number, isHigh: boolean): void {
    if (pin === LED) this.setLed(isHigh, this.bootTime + (this.chip?.clock.nanos ?? 0));
    this.onPin(pin, isHigh);
  }

  private setLed(isOn: boolean, now: number): void {
    const { led } = this;
    if (led.isOn) led.total += now - led.since;
    this.led = { ...led, isOn, since: now };
  }
}

/** A flash with this firmware and no store. There was another program on it before. */
function newFlash(image: Page[]): Uint8Array {
  const flash = new Uint8Array(FLASH_LENGTH).fill(0xff).fill(0, 0, FLASH_LENGTH / 2);
  write(image, flash);
  return flash;
}

function isConnected(chip: Chip, pin: number): boolean {
  return chip.rp.gpio[pin]?.functionSelect === UART;
}
