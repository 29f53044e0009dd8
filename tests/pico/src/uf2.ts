import { FLASH_START, PAGE, SECTOR } from "./flash.js";

/** UF2, the format of a Pico's boot loader: blocks of 512 bytes, each with a page of the flash. */
const BLOCK = 512;
const MAGIC = [0x0a324655, 0x9e5d5157, 0x0ab16f30];
const HAS_FAMILY = 0x2000;
const RP2040 = 0xe48bff56;
/** The offsets of a block's fields. */
const FIELD = {
  magicStart0: 0,
  magicStart1: 4,
  flags: 8,
  targetAddr: 12,
  payloadSize: 16,
  blockNo: 20,
  numBlocks: 24,
  familyId: 28,
  data: 32,
  magicEnd: 508,
};

/** A part of the flash. */
export interface Page {
  readonly address: number;
  readonly bytes: Uint8Array;
}

/** The length of a file according to its first block. */
export function declaredLength(file: Buffer): number {
  return BLOCK * file.readUInt32LE(FIELD.numBlocks);
}

/** Decodes a file. Like the chip's boot loader, this accepts only aligned, whole pages for an RP2040. */
export function pages(file: Uint8Array): Page[] {
  const view = new DataView(file.buffer, file.byteOffset, file.byteLength);
  const count = file.length / BLOCK;
  return Array.from({ length: count }, (_, number) => {
    const at = number * BLOCK;
    const word = (offset: number): number => view.getUint32(at + offset, true);
    const address = word(FIELD.targetAddr);
    const length = word(FIELD.payloadSize);
    const isBlock =
      word(FIELD.magicStart0) === MAGIC[0] && word(FIELD.magicStart1) === MAGIC[1] && word(FIELD.magicEnd) === MAGIC[2];
    const isForChip = word(FIELD.flags) === HAS_FAMILY && word(FIELD.familyId) === RP2040;
    const isInOrder = word(FIELD.blockNo) === number && word(FIELD.numBlocks) === count;
    if (!isBlock || !isForChip || !isInOrder || length !== PAGE || address % PAGE !== 0) {
      throw new Error(`block ${number} of the UF2 file is not for an RP2040`);
    }
    return { address, bytes: file.subarray(at + FIELD.data, at + FIELD.data + length) };
  });
}

/**
 * Writes the pages of a file to a flash as the boot ROM of the chip does: with each 16th block it erases the sector
 * that this block belongs to, whatever the addresses of the others are.
 */
export function write(pages: readonly Page[], flash: Uint8Array): void {
  pages.forEach(({ address, bytes }, number) => {
    const start = address - FLASH_START;
    const sector = start - (start % SECTOR);
    if (number % (SECTOR / PAGE) === 0) flash.fill(0xff, sector, sector + SECTOR);
    bytes.forEach((byte, at) => (flash[start + at] = (flash[start + at] ?? 0) & byte));
  });
}
