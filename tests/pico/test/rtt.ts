// A defmt log, read from the RAM as a debug probe reads it.
import type { Chip } from "../src/chip.js";
import { type ElfSymbol, symbols } from "./elf.js";

// Offsets in the control block of RTT.
const BUFFER = 28;
const WRITTEN = 36;
const READ = 40;
const MODE = 44;

/** The mode by which the firmware knows that a probe reads the log. */
const BLOCK_IF_FULL = 2;

export interface LogLine {
  readonly format: string;
  /** The bytes of the timestamp and the arguments, in which strings are legible. */
  readonly values: string;
}

export class Rtt {
  readonly symbols: ElfSymbol[];
  private readonly block: number;

  constructor(elf: string) {
    this.symbols = symbols(elf);
    this.block = this.symbols.find(({ name }) => name === "_SEGGER_RTT")?.value ?? 0;
  }

  /** All lines since the boot of the chip. */
  lines({ rp }: Chip): LogLine[] {
    const start = rp.readUint32(this.block + BUFFER);
    const bytes = Array.from({ length: rp.readUint32(this.block + WRITTEN) }, (_, at) => rp.readUint8(start + at));
    const frames = String.fromCharCode(...bytes).split("\0");
    return frames.filter((frame) => frame !== "").map((frame) => this.decode(frame));
  }

  /** Tells the firmware that a probe is attached, and has read all lines so far. */
  acknowledge({ rp }: Chip): void {
    rp.writeUint32(this.block + MODE, BLOCK_IF_FULL);
    rp.writeUint32(this.block + READ, rp.readUint32(this.block + WRITTEN));
  }

  /** A frame begins with the index of its format string. Its encoding, rzCOBS, is read from the end. */
  private decode(frame: string): LogLine {
    const encoded = [...Buffer.from(frame, "latin1")];
    const bytes: number[] = [];
    for (let code = encoded.pop(); code !== undefined; code = encoded.pop()) {
      if (code >= 0x80) {
        // A run of at least seven literal bytes. A zero follows, except after the longest run.
        if (code !== 0xff) bytes.unshift(0);
        const length = code - 0x80 + 7;
        bytes.unshift(...encoded.splice(-length));
      } else {
        // A mask for seven bytes, in which a set bit stands for a zero.
        for (let bit = 0x40; bit > 0; bit >>= 1) bytes.unshift(code & bit ? 0 : (encoded.pop() ?? 0));
      }
    }
    const index = Buffer.from(bytes).readUInt16LE();
    const symbol = this.symbols.find(({ name, value }) => value === index && name.startsWith("{"));
    return { format: JSON.parse(symbol?.name ?? "{}").data, values: String.fromCharCode(...bytes.slice(2)) };
  }
}
