import assert from "node:assert/strict";
import { FLASH_START, PAGE } from "../src/flash.js";
import type { Page } from "../src/uf2.js";

const MARKER_START = 0x7188ebf2;
const MARKER_END = 0xe71aa390;
/** The tag `RP`, and the type of an entry with an ID and an integer. */
const RP_INTEGER = 0x5052_0005;
const BINARY_END = 0x68f465de;

/** Checks that an image tells picotool where its program ends. The header must be in the page after the boot code. */
export function assertDeclaresItsEnd(pages: readonly Page[]): void {
  const flash = Buffer.concat(pages.map(({ bytes }) => bytes));
  const word = (address: number): number => flash.readUInt32LE(address - FLASH_START);
  const addresses = (start: number, end: number): number[] =>
    Array.from({ length: (end - start) / 4 }, (_, index) => start + 4 * index);

  const header = addresses(FLASH_START + PAGE, FLASH_START + 2 * PAGE - 16).find(
    (address) => word(address) === MARKER_START && word(address + 16) === MARKER_END,
  );
  assert.ok(header, "no binary info");
  const entries = addresses(word(header + 4), word(header + 8)).map(word);
  const entry = entries.find((address) => word(address) === RP_INTEGER && word(address + 4) === BINARY_END);
  assert.ok(entry, "no entry for the end");
  assert.equal(Math.ceil((word(entry + 8) - FLASH_START) / PAGE), pages.length);
}
