/** The engine's `snapshot_after`, as `wasm/src/service/options.rs` sets it. */
const MIN_COMMANDS = 1_000;
const MAX_REPLAY_MS = 1_000;

/**
 * Keeps the replay at a member's next start short.
 *
 * The engine takes a snapshot when the log is as large as the state. If `apply` copies the state, the time to replay
 * such a log would grow with the square of the state's size.
 */
export class ReplayDuration {
  /** The commands since the last snapshot, and the time that they took. */
  #commands = 0;
  #spentMs = 0;

  onCommand(spentMs: number): void {
    this.#commands += 1;
    this.#spentMs += spentMs;
  }

  /** Called when a snapshot is saved or loaded. */
  reset(): void {
    this.#commands = 0;
    this.#spentMs = 0;
  }

  get isSnapshotDue(): boolean {
    return this.#commands >= MIN_COMMANDS && this.#spentMs >= MAX_REPLAY_MS;
  }
}
