import { ServiceError, reason } from "../error.js";
import { Member } from "../member.js";
import type { NamedOptions } from "../options.js";
import { briefly } from "../grace-period.js";
import { Journal } from "../pending/journal.js";
import { openSplit } from "../pending/split-store.js";
import type { Store } from "../store.js";
import { Host, type HostEvents } from "./host.js";

/** The reason with which to abort a tenure, so that the node hands over to the others first. */
export const STOP = "stop";

/** A host, as its tab uses it. */
export type Reception<State, Command> = Pick<Host<State, Command>, "receive" | "dismiss">;

export interface Tenure<State, Command> extends Pick<HostEvents<State, Command>, "send"> {
  readonly options: NamedOptions<State, Command> & { readonly store: Store };
  /** Ends the tenure. */
  readonly controller: AbortController;
  /** Rejects if another tab has taken the store. */
  readonly fence?: () => Promise<void>;
  onReady(host: Reception<State, Command>): void;
}

/** Runs a node with its host until the controller is aborted, and closes the store. Rejects if the node fails before that. */
export async function runTenure<State, Command>(tenure: Tenure<State, Command>): Promise<void> {
  const { signal } = tenure.controller;
  try {
    await run(tenure);
  } catch (error) {
    fail(tenure.controller, error);
  }
  if (signal.reason instanceof ServiceError) throw signal.reason;
}

/** Only the first reason counts: so a node that has lost its store to another tab has not failed. */
function fail(controller: AbortController, error: unknown): void {
  controller.abort(error instanceof ServiceError ? error : new ServiceError("stopped", reason(error), error));
}

async function run<State, Command>({
  options,
  controller,
  fence,
  send,
  onReady,
}: Tenure<State, Command>): Promise<void> {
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
    host = new Host(member, journal, { send, onFailure });
    onReady(host);
    await ended;
    if (signal.reason === STOP) await Promise.all([journal.save(), briefly(member.stop())]);
  } finally {
    abort();
    await store.close();
  }
}
