const GRACE_MS = 2_000;

/** Waits until `work` has settled, but for at most two seconds. Never rejects. */
export function withGracePeriod(work: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      resolve();
    };
    const timer = setTimeout(end, GRACE_MS);
    work.then(end, end);
  });
}
