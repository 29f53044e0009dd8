const RETRY_MS = 1_000;

let retry: ReturnType<typeof setTimeout> | undefined;

/**
 * Puts a fragment into the address bar, without a new entry in the history. Retries until the browser accepts it:
 * WebKit throws after 100 changes in 10 seconds, which a held key exceeds, and Chromium ignores changes beyond its limit.
 */
export function replaceHash(hash: string): void {
  cancelPendingHash();
  const before = location.hash;
  if (before === `#${hash}`) return;
  try {
    history.replaceState(null, "", `#${hash}`);
  } catch (error) {
    if (!(error instanceof DOMException && error.name === "SecurityError")) throw error;
  }
  if (location.hash !== before) return;
  retry = setTimeout(() => {
    // Otherwise, the user has opened another link.
    if (location.hash === before) replaceHash(hash);
  }, RETRY_MS);
}

/** Stops the retries of {@link replaceHash}. */
export function cancelPendingHash(): void {
  clearTimeout(retry);
}
