import type { Random } from "./random.js";

/** Address of the flash for the processor. */
export const FLASH_START = 0x10000000;
/** Bytes of the flash of a Pico. */
export const FLASH_LENGTH = 2 * 1024 * 1024;
export const SECTOR = 4096;
export const PAGE = 256;

/** Time to write a page, in nanoseconds: the typical value of the data sheet. */
const PROGRAM_TIME = 0.4e6;

/** How a flash chip erases. */
export interface EraseModel {
  /** Nanoseconds for a sector. */
  readonly time: number;
  /** Whether a torn erase leaves zeros. Many chips program the whole sector before they erase it. */
  readonly leavesZeros: boolean;
}

/** The typical and the longest erase time of the data sheet. */
export const TYPICAL_ERASE: EraseModel = { time: 45e6, leavesZeros: false };
export const SLOWEST_ERASE: EraseModel = { ...TYPICAL_ERASE, time: 400e6 };

export type OperationKind = "erase" | "program";

/** An operation in progress: at the time `end`, the bytes from offset `start` on become `after`. */
export interface Operation {
  readonly kind: OperationKind;
  readonly start: number;
  readonly after: Uint8Array;
  readonly end: number;
}

/** The flash chip: NOR, erased to ones by the sector, programmed to zeros by the page, and both take time. */
export class Flash {
  private operation: Operation | undefined;
  readonly counts: Record<OperationKind, number> = { erase: 0, program: 0 };
  eraseModel = TYPICAL_ERASE;
  onBegin: (operation: Operation) => void = () => {};

  constructor(private readonly bytes: Uint8Array) {}

  erase(start: number, length: number, now: number): void {
    check(start, length, SECTOR);
    const time = (this.eraseModel.time * length) / SECTOR;
    this.begin({ kind: "erase", start, after: new Uint8Array(length).fill(0xff), end: now + time });
  }

  program(start: number, data: Uint8Array, now: number): void {
    check(start, data.length, PAGE);
    const after = data.map((byte, at) => byte & (this.bytes[start + at] ?? 0));
    this.begin({ kind: "program", start, after, end: now + (PROGRAM_TIME * data.length) / PAGE });
  }

  /** Until when it is busy, if it is. */
  get busyUntil(): number | undefined {
    return this.operation?.end;
  }

  /** The current operation, if there is one. */
  get busyWith(): OperationKind | undefined {
    return this.operation?.kind;
  }

  /** Completes the current operation. */
  finish(): void {
    if (this.operation !== undefined) this.bytes.set(this.operation.after, this.operation.start);
    this.operation = undefined;
  }

  /** Simulates a power failure: the current operation changes a random subset of its bits. */
  tear(random: Random): void {
    if (this.operation === undefined) return;
    const { kind, start, after } = this.operation;
    this.operation = undefined;
    if (kind === "erase" && this.eraseModel.leavesZeros) {
      this.bytes.fill(0, start, start + 1 + random.below(after.length));
      return;
    }
    // The probability that a bit has changed, in 256ths.
    const progress = random.below(256);
    after.forEach((byte, at) => {
      const before = this.bytes[start + at] ?? 0;
      let changed = 0;
      for (let bit = 0; bit < 8; bit += 1) if (random.below(256) < progress) changed |= 1 << bit;
      this.bytes[start + at] = (before & ~changed) | (byte & changed);
    });
  }

  private begin(operation: Operation): void {
    if (this.operation !== undefined) throw new Error("the flash is busy already");
    this.counts[operation.kind] += 1;
    this.operation = operation;
    this.onBegin(operation);
  }
}

function check(start: number, length: number, unit: number): void {
  if (start % unit !== 0 || length % unit !== 0 || length === 0 || start + length > FLASH_LENGTH) {
    throw new Error(`the flash cannot do this: ${length} bytes at ${start}, in units of ${unit}`);
  }
}
