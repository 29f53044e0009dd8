// Reads the files of a user: programs and scripts.
import { readFileSync } from "node:fs";
import { FLASH_LENGTH, FLASH_START, PAGE } from "../flash.js";
import { canBoot } from "../rom.js";
import { declaredLength, type Page, pages } from "../uf2.js";

/** Reads UTF-8, or UTF-16 with a byte order mark, as PowerShell writes it. */
export function readText(path: string): string {
  const bytes = read(path);
  const text = new TextDecoder(encodingOf(bytes)).decode(bytes);
  if (text.includes("\0")) throw new Error(`${path} is not a text file: save the script as UTF-8`);
  return text;
}

/** Neither byte of a UTF-16 byte order mark occurs in UTF-8, so the first byte decides. */
function encodingOf(bytes: Buffer): string {
  if (bytes[0] === 0xff) return "utf-16le";
  if (bytes[0] === 0xfe) return "utf-16be";
  return "utf-8";
}

/** Reads a UF2 or ELF file. */
export function readProgram(path: string): Page[] {
  const file = read(path);
  try {
    const image = decode(file);
    for (const { address } of image) checkInFlash(address, PAGE);
    const isErasing = image.length > 0 && image.every(({ bytes }) => bytes.every((byte) => byte === 0xff));
    if (isErasing) return image;
    const first = image.find(({ address }) => address === FLASH_START);
    if (first === undefined || !canBoot(first.bytes)) throw new Error("it does not begin with boot code for an RP2040");
    return image;
  } catch (error) {
    const reason = error instanceof RangeError ? "the file is truncated" : messageOf(error);
    throw new Error(
      `cannot run ${path}: ${reason}. Build it for the Pico, with the target thumbv6m-none-eabi and the linker ` +
        "arguments in embedded-example/boards/pico-pump/build.rs, and pass the ELF file",
    );
  }
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

function read(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    throw new Error(`cannot read ${path}: ${messageOf(error).replace(/^\w+: ([^,]*),.*/, "$1")}`);
  }
}

function decode(file: Buffer): Page[] {
  const magic = file.toString("latin1", 0, 5);
  if (magic === "\x7fELF\x01") return elfPages(file);
  if (!magic.startsWith("UF2\n")) throw new Error("it is neither a UF2 file nor a 32-bit ELF file");
  if (file.length < declaredLength(file)) throw new RangeError();
  return pages(file);
}

/** The loaded segments, without gaps, as the boot loader needs them. */
function elfPages(elf: Buffer): Page[] {
  const PT_LOAD = 1;
  // The fields `e_phoff`, `e_phentsize` and `e_phnum` of the ELF header.
  const table = elf.readUInt32LE(28);
  const stride = elf.readUInt16LE(42);
  const count = elf.readUInt16LE(44);
  const flash = new Uint8Array(FLASH_LENGTH);
  let end = 0;
  for (let number = 0; number < count; number += 1) {
    const word = (at: number): number => elf.readUInt32LE(table + number * stride + at);
    // The fields `p_type`, `p_offset`, `p_paddr` and `p_filesz` of a program header.
    const kind = word(0);
    const offset = word(4);
    const address = word(12);
    const length = word(16);
    if (kind !== PT_LOAD || length === 0) continue;
    checkInFlash(address, length);
    if (offset + length > elf.length) throw new RangeError();
    flash.set(elf.subarray(offset, offset + length), address - FLASH_START);
    end = Math.max(end, address - FLASH_START + length);
  }
  return Array.from({ length: Math.ceil(end / PAGE) }, (_, number) => ({
    address: FLASH_START + number * PAGE,
    bytes: flash.subarray(number * PAGE, (number + 1) * PAGE),
  }));
}

function checkInFlash(address: number, length: number): void {
  if (address >= FLASH_START && address + length <= FLASH_START + FLASH_LENGTH) return;
  throw new Error(`its ${length} bytes at 0x${address.toString(16)} are outside of the flash`);
}
