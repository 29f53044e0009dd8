/** Calls `listener` when this page enters or leaves the back-forward cache, until `signal` is aborted. */
export function onPageCache(type: "pagehide" | "pageshow", listener: () => void, signal: AbortSignal): void {
  globalThis.addEventListener?.(type, ({ persisted }) => persisted && listener(), { signal });
}
