const RETRY_MS = 1_000;

let retry: ReturnType<typeof setTimeout> | undefined;

/**
 * Puts a fragment into the address bar. Retries until the browser accepts it: WebKit throws after 100 changes in
 * 10 seconds, which a held key exceeds, and Chromium ignores changes beyond its limit.
 */
function writeHash(hash: string, how: "pushState" | "replaceState"): void {
  cancelPendingHash();
  const before = location.hash;
  if (before.slice(1) === hash) return;
  try {
    history[how](null, "", `#${hash}`);
  } catch (error) {
    if (!(error instanceof DOMException && error.name === "SecurityError")) throw error;
  }
  if (location.hash !== before) return;
  retry = setTimeout(() => {
    // Otherwise, the user has opened another link.
    if (location.hash === before) writeHash(hash, how);
  }, RETRY_MS);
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
