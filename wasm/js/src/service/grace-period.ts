const PATIENCE_MS = 2_000;

/** Waits until some work has ended in any way, but at most for two seconds. */
export function briefly(work: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      resolve();
    };
    const timer = setTimeout(end, PATIENCE_MS);
    work.then(end, end);
  });
}
