/** A command that is stored on this machine, and that the cluster has not confirmed. */
export interface Pending<Command> {
  /** Identifies the command, in all tabs and after a reload. */
  readonly id: string;
  readonly command: Command;
  /** The time of the call of `write`, as `Date.now()` has returned it. */
  readonly writtenAt: number;
  /** The milliseconds since `writtenAt`. The value grows without notifying the listeners. */
  readonly ageMs: number;
  /**
   * | Status | Meaning |
   * |---|---|
   * | `waiting` | the command is applied once, as soon as a majority is reachable |
   * | `refused` | the command was rejected and will not be retried, and the page that has written it was gone before the response came |
   * | `unknown` | the command can no longer be sent, and perhaps it was applied before: look at the state |
   *
   * A command that is `refused` or `unknown` stays until you call `discard`.
   */
  readonly status: "waiting" | "refused" | "unknown";
  /** Why the command is `refused` or `unknown`. */
  readonly problem: string | undefined;
}

/** A pending command as plain data. */
export type PendingData<Command> = Omit<Pending<Command>, "ageMs">;

export function withAge<Command>(data: PendingData<Command>): Pending<Command> {
  return {
    ...data,
    get ageMs() {
      return Math.max(0, Date.now() - data.writtenAt);
    },
  };
}
