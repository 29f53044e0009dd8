import { readFileSync } from "node:fs";

export interface ElfSymbol {
  readonly name: string;
  readonly value: number;
}

// The names are those of the ELF specification.
const E_SHOFF = 32;
const SH_TYPE = 4;
const SH_OFFSET = 16;
const SH_SIZE = 20;
const SH_LINK = 24;
const ST_VALUE = 4;
const SHT_SYMTAB = 2;

const SECTION_HEADER_BYTES = 40;
const SYMBOL_BYTES = 16;

/** The symbols of a 32-bit ELF file. */
export function symbols(path: string): ElfSymbol[] {
  const elf = readFileSync(path);
  const field = (section: number, at: number): number =>
    elf.readUInt32LE(elf.readUInt32LE(E_SHOFF) + SECTION_HEADER_BYTES * section + at);
  let table = 0;
  while (field(table, SH_TYPE) !== SHT_SYMTAB) table += 1;
  const names = field(field(table, SH_LINK), SH_OFFSET);
  return Array.from({ length: field(table, SH_SIZE) / SYMBOL_BYTES }, (_, index) => {
    const entry = field(table, SH_OFFSET) + SYMBOL_BYTES * index;
    const start = names + elf.readUInt32LE(entry);
    return { name: elf.toString("utf8", start, elf.indexOf(0, start)), value: elf.readUInt32LE(entry + ST_VALUE) };
  });
}
