const RETRY_MS = 1_000;

/** What an entry of the browser's history holds besides its address. One that a link has just made holds nothing. */
interface EntryState {
  /** In a lesson, the steps of its entries before this one. */
  readonly earlierSteps?: readonly number[] | undefined;
  /** A run that the address does not contain. */
  readonly scenario?: string | undefined;
}

export function entryState(): EntryState {
  return history.state ?? {};
}

let retry: ReturnType<typeof setTimeout> | undefined;
/** The fragment that the page has written or opened last. After a link or Back, the address differs until its event. */
let known = "";

/** Calls a function when the user has gone to another address, or to another entry with the same address. */
export function onNavigation(open: () => void): void {
  addEventListener("hashchange", open);
  addEventListener("popstate", () => location.hash === known && history.state !== null && open());
}

/** Call this when the page opens what the address names. */
export function acceptHash(): void {
  cancelPendingHash();
  known = location.hash;
}

/**
 * Puts a fragment into the address bar. Retries until the browser accepts it: WebKit throws after 100 changes in
 * 10 seconds, which a held key exceeds, and Chromium ignores changes beyond its limit.
 */
function writeHash(hash: string, how: "pushState" | "replaceState", state: EntryState): void {
  cancelPendingHash();
  const isUserLeaving = location.hash !== known;
  const isSame = known.slice(1) === hash;
  const isWritten =
    isSame && how === "replaceState" && history.state !== null && entryState().scenario === state.scenario;
  if (isUserLeaving || isWritten) return;
  try {
    history[how](state, "", `#${hash}`);
  } catch (error) {
    if (!(error instanceof DOMException && error.name === "SecurityError")) throw error;
  }
  if (!isSame && location.hash === known) retry = setTimeout(() => writeHash(hash, how, state), RETRY_MS);
  known = location.hash;
}

/** Changes the fragment without a new entry in the history. */
export function replaceHash(hash: string, scenario?: string): void {
  writeHash(hash, "replaceState", { earlierSteps: entryState().earlierSteps, scenario });
}

/** Changes the fragment, so that the browser's Back button returns to the present one. */
export function pushHash(hash: string, earlierSteps?: readonly number[]): void {
  writeHash(hash, "pushState", { earlierSteps });
}

/** Stops the retries of {@link replaceHash} and {@link pushHash}. */
export function cancelPendingHash(): void {
  clearTimeout(retry);
}
