const MIN_COMMANDS = 1_000;
/** What a command takes besides its bytes, in memory and in the store. The engine counts alike. */
const ENTRY_BYTES = 64;
const MAX_APPLY_MS = 100;

/**
 * Decides when the log is long enough for a snapshot. At the latest, the engine takes one after 5,000 entries.
 *
 * Each snapshot writes the whole state, so a member waits until the log is as large. But each start replays the log, so
 * it does not wait if `apply` is slow, as one that copies a large state is.
 */
export class SnapshotSchedule {
  /** The commands since the last snapshot, their size, and the time that they took. */
  #commands = 0;
  #bytes = 0;
  #applyMs = 0;

  onCommand(command: Uint8Array, applyMs: number): void {
    this.#commands += 1;
    this.#bytes += command.length + ENTRY_BYTES;
    this.#applyMs += applyMs;
  }

  /** Called when a snapshot is loaded, saved or declined. */
  reset(): void {
    this.#commands = 0;
    this.#bytes = 0;
    this.#applyMs = 0;
  }

  isDue(stateBytes: number): boolean {
    return this.#commands >= MIN_COMMANDS && (this.#bytes >= stateBytes || this.#applyMs >= MAX_APPLY_MS);
  }
}
