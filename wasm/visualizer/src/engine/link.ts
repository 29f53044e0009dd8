import { decode } from "./text.js";

/** The prefixes of a URL fragment that holds a scenario: compressed, as the page writes it, or as plain text. */
const PACKED = "s=";
const READABLE = "text=";

async function pipe(bytes: Uint8Array, through: CompressionStream | DecompressionStream): Promise<Uint8Array> {
  // A `Response` could collect the chunks, but Firefox logs the failure of its stream even if the caller handles it.
  const reader = new Blob([bytes as BlobPart]).stream().pipeThrough(through).getReader();
  const chunks: BlobPart[] = [];
  for (let read = await reader.read(); !read.done; read = await reader.read()) chunks.push(read.value);
  return new Uint8Array(await new Blob(chunks).arrayBuffer());
}

/** Returns the URL fragment for a scenario: `s=` and the compressed text. */
export async function toHash(text: string): Promise<string> {
  const packed = await pipe(new TextEncoder().encode(text), new CompressionStream("deflate-raw"));
  let binary = "";
  for (const byte of packed) binary += String.fromCharCode(byte);
  return PACKED + btoa(binary).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

/** Returns the scenario in a URL fragment, or `undefined` if there is none. Throws if the fragment is corrupt. */
export async function fromHash(hash: string): Promise<string | undefined> {
  const part = hash.replace(/^#/, "");
  if (part.startsWith(READABLE)) return unescaped(part.slice(READABLE.length));
  if (!part.startsWith(PACKED)) return undefined;
  const binary = atob(part.slice(PACKED.length).replaceAll("-", "+").replaceAll("_", "/"));
  const bytes = Uint8Array.from(binary, (character) => character.charCodeAt(0));
  return decode(await pipe(bytes, new DecompressionStream("deflate-raw")));
}

function unescaped(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw new SyntaxError("its % signs are not those of UTF-8: write it with encodeURIComponent");
  }
}
