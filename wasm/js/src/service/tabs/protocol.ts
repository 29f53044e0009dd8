// The messages between the host, which runs the node, and its guests. Each service is a guest, also that in the host's tab.
import type { Act } from "../backend.js";
import type { ClientWrite } from "../engine.js";
import type { Failure } from "../error.js";
import type { MemberStatus } from "../members/status.js";
import type { Submission } from "../pending/command-queue.js";
import type { PendingData } from "../pending/pending.js";

/** A request that gets an {@link Answer}. Its id begins with that of its guest, and a colon. */
export type Call<Command> =
  | ({ readonly type: "write" } & Submission<Command>)
  | { readonly type: "writeForClient"; readonly id: string; readonly command: Command; readonly client: ClientWrite }
  | { readonly type: "discard"; readonly id: string; readonly target: string }
  | { readonly type: "read" | Act; readonly id: string };

/** A guest polls again after each frame. So frames do not pile up for a tab that is frozen or closed. */
export type Request<Command> = Call<Command> | { readonly type: "poll"; readonly acknowledged: readonly string[] };

export interface Answer<State> {
  readonly id: string;
  readonly state?: State;
  readonly isDiscarded?: boolean;
  readonly failure?: Failure;
}

/** Everything that a service shows. */
export interface View<State, Command> {
  readonly state: State;
  readonly status: MemberStatus;
  readonly pending: readonly PendingData<Command>[];
}

/** The parts of the view that have changed since the last frame for this guest, and answers. */
export interface Frame<State, Command> extends Partial<View<State, Command>> {
  /** The log index that the host's state has reached. */
  readonly applied: number;
  readonly answers: readonly Answer<State>[];
}

export function guestOf(id: string): string {
  return id.slice(0, id.indexOf(":"));
}

/** Converts the states in a frame, each of them once. */
export function mapStates<From, To, Command>(
  frame: Frame<From, Command>,
  convert: (state: From) => To,
): Frame<To, Command> {
  const converted = new Map<From, To>();
  const withState = <Rest>({ state, ...rest }: Rest & { readonly state?: From }) => {
    if (state === undefined) return rest;
    if (!converted.has(state)) converted.set(state, convert(state));
    return { ...rest, state: converted.get(state)! };
  };
  return { ...withState(frame), answers: frame.answers.map(withState) };
}
