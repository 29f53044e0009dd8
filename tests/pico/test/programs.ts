// Programs of a few machine instructions, which run as the first page of the flash.
import { FLASH_START, PAGE } from "../src/flash.js";
import { checksum } from "../src/rom.js";

/** Instructions, and the constants between them; always a whole number of words. */
type Code = readonly number[];

const NOP = 0xbf00;
const WFI = 0xbf30;
const BRANCH_TO_PREVIOUS = 0xe7fd;
const SKIP_A_WORD = 0xe001;

const LDR_PC = 0x4800;
const LDR_R1_R0 = 0x6801;
const STR_R1_R0 = 0x6001;

const AIRCR = 0xe000ed0c;
const GPIO_OUT = 0xd0000010;
const GPIO_OE = 0xd0000020;

const constant = (register: number, value: number): Code => [
  LDR_PC | (register << 8),
  SKIP_A_WORD,
  value & 0xffff,
  value >>> 16,
];
const store = (address: number): Code => [...constant(0, address), STR_R1_R0, NOP];
export const load = (address: number): Code => [...constant(0, address), LDR_R1_R0, NOP];
export const write = (address: number, value: number): Code => [...constant(1, value), ...store(address)];

/** `SCB::sys_reset`, which resets only the core. */
export const RESET: Code = [...load(AIRCR), ...write(AIRCR, 0x05fa0004)];
/** Counts r1 down for some 50 µs. */
export const DELAY: Code = [...constant(1, 2000), 0x3901, 0xd1fd];

/** Shows one bit of the word at an address, at the pin with the number of that bit. */
export function show(address: number, bit: number): Code {
  const control = 0x40014004 + 8 * bit;
  const software = 5;
  return [...write(control, software), ...write(GPIO_OE, 1 << bit), ...load(address), ...store(GPIO_OUT)];
}

/** An ELF file that runs this code, then sleeps. */
export function elf(...code: Code[]): Buffer {
  const page = Buffer.alloc(PAGE);
  [...code.flat(), WFI, BRANCH_TO_PREVIOUS].forEach((half, at) => page.writeUInt16LE(half, 2 * at));
  page.writeUInt32LE(checksum(page.subarray(0, PAGE - 4)), PAGE - 4);
  const head = Buffer.alloc(84);
  head.write("\x7fELF\x01");
  // One segment, which is described by the 32 bytes from 52 on.
  head[28] = 52;
  head[42] = 32;
  head[44] = 1;
  [1, head.length, 0, FLASH_START, PAGE].forEach((word, at) => head.writeUInt32LE(word, 52 + 4 * at));
  return Buffer.concat([head, page]);
}
