import { readFileSync } from "node:fs";

export interface ElfSymbol {
  readonly name: string;
  readonly value: number;
}

const SYMBOL_TABLE = 2;

/** The symbols of a 32-bit ELF file. */
export function symbols(path: string): ElfSymbol[] {
  const elf = readFileSync(path);
  const field = (section: number, at: number): number => elf.readUInt32LE(elf.readUInt32LE(32) + 40 * section + at);
  let table = 0;
  while (field(table, 4) !== SYMBOL_TABLE) table += 1;
  const names = field(field(table, 24), 16);
  return Array.from({ length: field(table, 20) / 16 }, (_, index) => {
    const entry = field(table, 16) + 16 * index;
    const start = names + elf.readUInt32LE(entry);
    return { name: elf.toString("utf8", start, elf.indexOf(0, start)), value: elf.readUInt32LE(entry + 4) };
  });
}
