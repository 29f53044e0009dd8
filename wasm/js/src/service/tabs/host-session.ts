import { ServiceError, reason } from "../base/error.js";
import { Member } from "../members/member.js";
import type { NamedOptions } from "../runtime/options.js";
import { withGracePeriod } from "../base/grace-period.js";
import { Journal } from "../members/journal.js";
import { openSplit } from "../members/split-store.js";
import type { Store } from "../base/store.js";
import { Host, type HostEvents, type Sharing } from "./host.js";

/** The abort reason for a graceful stop of a session, in which the node first transfers its leadership. */
export const STOP = "stop";

/** The part of a host that its tab uses. */
export type HostHandle<State, Command> = Pick<
  Host<State, Command>,
  "receive" | "removeGuest" | "handOver" | "stopWaitingFor"
>;

/** One run of a node and its host, from opening the store to closing it. */
export interface HostSession<State, Command> extends Pick<HostEvents<State, Command>, "send"> {
  readonly options: NamedOptions<State, Command> & { readonly store: Store };
  /** Aborting this controller ends the session. */
  readonly controller: AbortController;
  /** Rejects if another tab has taken the store. */
  readonly fence?: () => Promise<void>;
  readonly sharing?: Sharing;
  onReady(host: HostHandle<State, Command>): void;
}

/** Runs a node with its host until the controller is aborted, and closes the store. Rejects if the node fails before that. */
export async function runHostSession<State, Command>(session: HostSession<State, Command>): Promise<void> {
  const { signal } = session.controller;
  try {
    await run(session);
  } catch (error) {
    fail(session.controller, error);
  }
  if (signal.reason instanceof ServiceError) throw signal.reason;
}

/** Only the first abort reason counts, so a node whose store was taken over by another tab has not failed. */
function fail(controller: AbortController, error: unknown): void {
  controller.abort(error instanceof ServiceError ? error : new ServiceError("stopped", reason(error), error));
}

async function run<State, Command>({
  options,
  controller,
  fence,
  sharing,
  send,
  onReady,
}: HostSession<State, Command>): Promise<void> {
  const { signal } = controller;
  let member: Member<State, Command> | undefined;
  let host: Host<State, Command> | undefined;
  const abort = (): void => void member?.abort().catch(() => {}); // Its part of the store needs no closing.
  const ended = new Promise<void>((resolve) => {
    signal.addEventListener("abort", () => {
      host?.end();
      if (signal.reason !== STOP) abort();
      resolve();
    });
  });
  const onFailure = (error: unknown): void => fail(controller, error);
  const onChange = (): void => {
    if (member?.status.error === undefined) host?.wake();
    else onFailure(member.status.error);
  };
  const store = await openSplit(options.store);
  try {
    const journal = new Journal<Command>(store);
    if (signal.aborted) return;
    member = await Member.start({ ...options, store: store.node, onChange, fence });
    onChange();
    if (signal.aborted) return;
    host = new Host(member, journal, { send, onFailure }, sharing);
    onReady(host);
    await ended;
    if (signal.reason === STOP) await Promise.all([journal.save(), withGracePeriod(member.stop())]);
  } finally {
    abort();
    await store.close();
  }
}
