import { BasePeripheral, type RP2040 } from "rp2040js";
import { unsupported } from "./unsupported.js";

const DR = 0x00;
const RSR = 0x04;
const FR = 0x18;
const IBRD = 0x24;
const FBRD = 0x28;
const LCR_H = 0x2c;
const CR = 0x30;
const IFLS = 0x34;
const IMSC = 0x38;
const RIS = 0x3c;
const MIS = 0x40;
const ICR = 0x44;
const DMACR = 0x48;

// Bits of FR.
const BUSY = 1 << 3;
const RX_EMPTY = 1 << 4;
const TX_FULL = 1 << 5;
const RX_FULL = 1 << 6;
const TX_EMPTY = 1 << 7;

// Bits of LCR_H and CR.
const FIFOS_ON = 1 << 4;
const RECEIVER_ON = 1 << 9;
const TRANSMITTER_ON = 1 << 8;
const UART_ON = 1 << 0;

// Interrupts.
const RX = 1 << 4;
const TX = 1 << 5;
const TIMEOUT = 1 << 6;

// Errors in DR: each is one bit above its interrupt.
const FRAMING = 1 << 8;
const BREAK = 1 << 10;
const OVERRUN = 1 << 11;

const DEPTH = 32;
/** Bytes in a FIFO at which an interrupt comes, by the bits of IFLS. */
const LEVELS = [4, 8, 16, 24, 28];
/** Start, eight bits, stop. */
const FRAME_BITS = 10;
/** Number of silent bits after which bytes below the level are reported, too. */
const RX_TIMEOUT_BITS = 32;

/** A byte or an error on a wire. */
export type Signal = { readonly byte: number; readonly error?: "framing" | "break" };

/** The PL011 of the RP2040: two FIFOs with levels, a timeout, errors, and the time of each byte on the wire. */
export class Uart extends BasePeripheral {
  /** Called when a byte is transmitted. */
  onByte: (byte: number) => void = () => {};
  /** Bytes that found the FIFO full. */
  overruns = 0;

  private readonly txFifo: number[] = [];
  private readonly rxFifo: number[] = [];
  private shiftRegister: number | undefined;
  private isOverrun = false;
  private pending = 0;
  private mask = 0;
  private control = RECEIVER_ON | TRANSMITTER_ON;
  private lineControl = 0;
  private levels = 0b010_010;
  private divisor = 0;
  private fraction = 0;
  private readonly txAlarm;
  private readonly rxTimeoutAlarm;

  constructor(
    chip: RP2040,
    name: string,
    private readonly irq: number,
  ) {
    super(chip, name);
    this.txAlarm = chip.clock.createAlarm(() => this.onTransmitted());
    this.rxTimeoutAlarm = chip.clock.createAlarm(() => this.onRxTimeout());
  }

  /** Handles a signal at the RX pin. */
  receive({ byte, error }: Signal): void {
    const isOn = (this.control & RECEIVER_ON) !== 0 && (this.control & UART_ON) !== 0;
    if (!isOn) return;
    if (this.rxFifo.length >= this.depth) {
      this.overruns += 1;
      this.isOverrun = true;
      this.raise(OVERRUN >> 1);
      return;
    }
    // A break is a framing error, too.
    let errors = error === undefined ? 0 : FRAMING;
    if (error === "break") errors |= BREAK;
    this.rxFifo.push(byte | errors | (this.isOverrun ? OVERRUN : 0));
    this.isOverrun = false;
    this.rxTimeoutAlarm.schedule(this.bitTime * RX_TIMEOUT_BITS);
    this.raise((errors >> 1) | (this.rxFifo.length >= this.rxLevel ? RX : 0));
  }

  override readUint32(offset: number): number {
    switch (offset) {
      case DR:
        return this.readData();
      case RSR:
        return 0;
      case FR:
        return this.flags;
      case IBRD:
        return this.divisor;
      case FBRD:
        return this.fraction;
      case LCR_H:
        return this.lineControl;
      case CR:
        return this.control;
      case IFLS:
        return this.levels;
      case IMSC:
        return this.mask;
      case RIS:
        return this.pending;
      case MIS:
        return this.pending & this.mask;
      case DMACR:
        return 0;
      default:
        return super.readUint32(offset);
    }
  }

  override writeUint32(offset: number, value: number): void {
    switch (offset) {
      case DR:
        this.writeData(value & 0xff);
        break;
      case IBRD:
        this.divisor = value & 0xffff;
        break;
      case FBRD:
        this.fraction = value & 0x3f;
        break;
      case LCR_H:
        this.lineControl = value;
        break;
      case CR:
        this.control = value;
        break;
      case IFLS:
        this.levels = value;
        break;
      case IMSC:
        this.mask = value & 0x7ff;
        this.update();
        break;
      case ICR:
        this.pending &= ~value;
        this.update();
        break;
      case DMACR:
        if (value !== 0) unsupported(`DMA for ${this.name}`);
        break;
      default:
        super.writeUint32(offset, value);
    }
  }

  /** Nanoseconds of a bit. */
  get bitTime(): number {
    // The UART oversamples 16 times, and the fraction of its divisor has six bits.
    return (1e9 * 16 * (this.divisor + this.fraction / 64)) / this.rp2040.clkPeri;
  }

  private get depth(): number {
    return (this.lineControl & FIFOS_ON) !== 0 ? DEPTH : 1;
  }

  private get rxLevel(): number {
    return this.depth === 1 ? 1 : (LEVELS[(this.levels >> 3) & 7] ?? DEPTH);
  }

  private get txLevel(): number {
    return this.depth === 1 ? 0 : (LEVELS[this.levels & 7] ?? DEPTH);
  }

  private get flags(): number {
    let flags = 0;
    if (this.rxFifo.length === 0) flags |= RX_EMPTY;
    if (this.rxFifo.length >= this.depth) flags |= RX_FULL;
    if (this.txFifo.length === 0) flags |= TX_EMPTY;
    if (this.txFifo.length >= this.depth) flags |= TX_FULL;
    if (this.txFifo.length > 0 || this.shiftRegister !== undefined) flags |= BUSY;
    return flags;
  }

  private readData(): number {
    const value = this.rxFifo.shift() ?? 0;
    if (this.rxFifo.length < this.rxLevel) this.pending &= ~RX;
    if (this.rxFifo.length === 0) {
      this.pending &= ~TIMEOUT;
      this.rxTimeoutAlarm.cancel();
    }
    this.update();
    return value;
  }

  private writeData(byte: number): void {
    const isOn = (this.control & TRANSMITTER_ON) !== 0 && (this.control & UART_ON) !== 0;
    if (!isOn || this.txFifo.length >= this.depth) return;
    this.txFifo.push(byte);
    if (this.txFifo.length > this.txLevel) this.pending &= ~TX;
    this.shift();
  }

  /** Starts the next byte, if the shift register is empty. The interrupt fires when the FIFO drains to its level. */
  private shift(): void {
    if (this.shiftRegister !== undefined) return;
    this.shiftRegister = this.txFifo.shift();
    if (this.shiftRegister === undefined) return;
    this.txAlarm.schedule(this.bitTime * FRAME_BITS);
    if (this.txFifo.length === this.txLevel) this.raise(TX);
  }

  private onTransmitted(): void {
    const byte = this.shiftRegister;
    this.shiftRegister = undefined;
    if (byte !== undefined) this.onByte(byte);
    this.shift();
  }

  private onRxTimeout(): void {
    if (this.rxFifo.length > 0) this.raise(TIMEOUT);
  }

  private raise(interrupts: number): void {
    this.pending |= interrupts;
    this.update();
  }

  private update(): void {
    this.rp2040.setInterrupt(this.irq, (this.pending & this.mask) !== 0);
  }
}
