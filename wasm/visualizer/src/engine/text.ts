/** The size of the largest file or link that the page opens. A link counts with its inflated text. */
export const MAX_BYTES = 64_000_000;

/** Whether the page would open this text from a file or a link. */
export function isOpenable(text: string): boolean {
  return new Blob([text]).size <= MAX_BYTES;
}

/**
 * Decodes UTF-8 or UTF-16. Without a byte-order mark, the zero bytes of the first two ASCII characters reveal UTF-16.
 */
export function decode(bytes: Uint8Array): string {
  const [a, b, c, d] = bytes;
  const isLittle = (a === 0xff && b === 0xfe) || (a && b === 0 && c && d === 0);
  const isBig = (a === 0xfe && b === 0xff) || (a === 0 && b && c === 0 && d);
  const encoding = isLittle ? "utf-16le" : isBig ? "utf-16be" : "utf-8";
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    const before = new TextDecoder(encoding).decode(bytes).split("\uFFFD", 1)[0]!;
    throw new SyntaxError(
      `line ${linesOf(before).length}: this is not ${encoding.toUpperCase()}: save the file as UTF-8`,
    );
  }
}

/** The lines of a text without byte-order marks, which joined files have in the middle, and trailing whitespace. */
export function linesOf(text: string): string[] {
  // A lone \r ends a line only in files from classic Mac OS, which have no \n at all.
  return text.split(text.includes("\n") ? "\n" : "\r").map((line) => line.replace(/^\uFEFF+/, "").trimEnd());
}

/** Text that was copied from a page has no-break spaces in the place of spaces. */
export function withSpaces(text: string): string {
  return text.replace(/[\u00A0\u202F]/g, " ");
}
