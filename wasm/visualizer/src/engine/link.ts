import { MAX_BYTES, decode } from "./text.js";

/** The prefixes of a URL fragment that holds a scenario: compressed, as the page writes it, or as plain text. */
const PACKED = "s=";
const READABLE = "text=";

const CUT_OFF = "the link is cut off or damaged: copy all of it, and nothing after it";

/** A browser inflates a whole chunk at once, to as much as 1,000 times its size. */
const CHUNK_BYTES = 16_384;

function inChunks(bytes: Uint8Array<ArrayBuffer>): ReadableStream<BufferSource> {
  return new ReadableStream({
    start(stream) {
      for (let at = 0; at < bytes.length; at += CHUNK_BYTES) stream.enqueue(bytes.subarray(at, at + CHUNK_BYTES));
      stream.close();
    },
  });
}

/** Throws a `RangeError` as soon as the result exceeds {@link MAX_BYTES}. */
async function pipe(
  bytes: Uint8Array<ArrayBuffer>,
  through: CompressionStream | DecompressionStream,
): Promise<Uint8Array> {
  // A `Response` could collect the chunks, but Firefox logs the failure of its stream even if the caller handles it.
  const reader = inChunks(bytes).pipeThrough(through).getReader();
  const chunks: BlobPart[] = [];
  let size = 0;
  for (let read = await reader.read(); !read.done; read = await reader.read()) {
    size += read.value.length;
    if (size > MAX_BYTES) throw new RangeError(`it is larger than ${MAX_BYTES / 1e6} MB: ask for a shorter run`);
    chunks.push(read.value);
  }
  return new Uint8Array(await new Blob(chunks).arrayBuffer());
}

/** Returns the URL fragment for a scenario: `s=` and the compressed text. */
export async function toHash(text: string): Promise<string> {
  const packed = await pipe(new TextEncoder().encode(text), new CompressionStream("deflate-raw"));
  let binary = "";
  for (const byte of packed) binary += String.fromCharCode(byte);
  return PACKED + btoa(binary).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

/** Returns the scenario in a URL fragment, or `undefined` if there is none. Throws if it is corrupt or too large. */
export async function fromHash(hash: string): Promise<string | undefined> {
  const part = hash.replace(/^#/, "");
  if (part.startsWith(READABLE)) return unescaped(part.slice(READABLE.length));
  if (!part.startsWith(PACKED)) return undefined;
  return decode(await inflated(part.slice(PACKED.length)));
}

async function inflated(base64: string): Promise<Uint8Array> {
  const inflater = new DecompressionStream("deflate-raw");
  try {
    const binary = atob(base64.replaceAll("-", "+").replaceAll("_", "/"));
    const bytes = Uint8Array.from(binary, (character) => character.charCodeAt(0));
    return await pipe(bytes, inflater);
  } catch (error) {
    throw error instanceof RangeError ? error : new SyntaxError(CUT_OFF);
  }
}

function unescaped(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    if (/%\w?$/.test(text)) throw new SyntaxError(CUT_OFF);
    throw new SyntaxError("its % signs are not those of UTF-8: write it with encodeURIComponent");
  }
}
