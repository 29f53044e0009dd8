const RETRY_MS = 1_000;

let retry: ReturnType<typeof setTimeout> | undefined;
/** The fragment that the page has written or opened last. After a link or Back, the address differs until its event. */
let known = "";

/** Call this when the page opens what the address names. */
export function acceptHash(): void {
  cancelPendingHash();
  known = location.hash;
}

/**
 * Puts a fragment into the address bar. Retries until the browser accepts it: WebKit throws after 100 changes in
 * 10 seconds, which a held key exceeds, and Chromium ignores changes beyond its limit.
 */
function writeHash(hash: string, how: "pushState" | "replaceState"): void {
  cancelPendingHash();
  const isUserLeaving = location.hash !== known;
  if (isUserLeaving || known.slice(1) === hash) return;
  try {
    history[how](null, "", `#${hash}`);
  } catch (error) {
    if (!(error instanceof DOMException && error.name === "SecurityError")) throw error;
  }
  if (location.hash === known) retry = setTimeout(() => writeHash(hash, how), RETRY_MS);
  known = location.hash;
}

/** Changes the fragment without a new entry in the history. */
export function replaceHash(hash: string): void {
  writeHash(hash, "replaceState");
}

/** Changes the fragment, so that the browser's Back button returns to the present one. */
export function pushHash(hash: string): void {
  writeHash(hash, "pushState");
}

/** Stops the retries of {@link replaceHash} and {@link pushHash}. */
export function cancelPendingHash(): void {
  clearTimeout(retry);
}
