/** The longest delay that timers accept. */
const MAX_DELAY_MS = 2 ** 31 - 1;

/**
 * Calls `run` in a later task, once `performance.now()` has reached `dueMs()`. That time may move into the future
 * meanwhile. Returns a function that cancels the alarm.
 */
export function setAlarm(dueMs: () => number, run: () => void): () => void {
  let timer: ReturnType<typeof setTimeout>;
  const wait = (leftMs: number): void => {
    timer = setTimeout(check, Math.min(Math.max(leftMs, 0), MAX_DELAY_MS));
  };
  const check = (): void => {
    const leftMs = dueMs() - performance.now();
    if (leftMs > 0) wait(leftMs);
    else run();
  };
  wait(dueMs() - performance.now());
  return () => clearTimeout(timer);
}
