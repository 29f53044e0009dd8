// The protocol between tabs. The tab that holds the lock is the host, and runs the node. Every service is a guest of
// that host, including the service in the host's own tab. The field names are sent between tabs.
import type { Machine } from "../machine/application.js";
import type { ClusterOperation } from "../runtime/backend.js";
import { cloneExactly } from "../machine/difference.js";
import type { Acknowledgement, ClientWrite } from "../engine/engine.js";
import { type Failure, ServiceError, reason } from "../base/error.js";
import { freezeJson } from "../base/json.js";
import type { MemberStatus } from "../members/status.js";
import type { Submission } from "../members/command-queue.js";
import type { PendingData } from "../base/pending.js";

export type Write<Command> = { readonly type: "write" } & Submission<Command>;

/** A request that gets a {@link CallResult}. Its ID starts with the guest's ID and a colon. */
export type Call<Command> =
  | Write<Command>
  | { readonly type: "writeForClient"; readonly id: string; readonly command: Command; readonly client: ClientWrite }
  | { readonly type: "acknowledge"; readonly id: string; readonly received: Acknowledgement }
  | { readonly type: "discard"; readonly id: string; readonly target: string }
  | { readonly type: "read" | ClusterOperation; readonly id: string };

/** A guest polls again after each frame. This backpressure keeps frames from piling up for a frozen or closed tab. */
export type Request<Command> = Call<Command> | { readonly type: "poll"; readonly acknowledged: readonly string[] };

export interface CallResult<State> {
  readonly id: string;
  readonly state?: State;
  readonly isDiscarded?: boolean;
  readonly failure?: Failure;
}

/** Everything that a service shows. */
export interface ServiceView<State, Command> {
  readonly state: State;
  readonly status: MemberStatus;
  readonly pending: readonly PendingData<Command>[];
}

/** The parts of the view that have changed since the guest's last frame, and the results of its calls. */
export interface Frame<State, Command> extends Partial<ServiceView<State, Command>> {
  /** The host's applied index. */
  readonly applied: number;
  readonly answers: readonly CallResult<State>[];
  /** Between tabs: whether the states are structured clones instead of results of `save`. */
  readonly isCloned?: boolean;
}

export function guestOf(id: string): string {
  return id.slice(0, id.indexOf(":"));
}

/** Prepares a frame for another tab. If `save` throws, that tab gets a clone, where that is exact. */
export function saveFrame<State, Command>(
  frame: Frame<State, Command>,
  { save }: Machine<State, Command>,
): Frame<unknown, Command> {
  try {
    return save === undefined ? frame : mapStates(frame, save);
  } catch (error) {
    const checked = mapStates(frame, (state) => {
      if (cloneExactly(state) !== undefined) return state;
      const message = `the state cannot be saved for another tab: ${reason(error)}. Close the other tabs, and reload`;
      throw new ServiceError("stopped", message, error);
    });
    return { ...checked, isCloned: true };
  }
}

/** Reverses {@link saveFrame}. A state is frozen as it is in the tab of the node. */
export function loadFrame<State, Command>(
  frame: Frame<unknown, Command>,
  { load, version = 1 }: Machine<State, Command>,
): Frame<State, Command> {
  if (frame.isCloned) return frame as Frame<State, Command>;
  return mapStates(frame, (saved) => (load ? load(saved, version) : freezeJson(saved as State, "the state", "")));
}

/** Converts the states in a frame, each of them once. */
function mapStates<From, To, Command>(frame: Frame<From, Command>, convert: (state: From) => To): Frame<To, Command> {
  const converted = new Map<From, To>();
  const withState = <Rest>({ state, ...rest }: Rest & { readonly state?: From }) => {
    if (state === undefined) return rest;
    if (!converted.has(state)) converted.set(state, convert(state));
    return { ...rest, state: converted.get(state)! };
  };
  return { ...withState(frame), answers: frame.answers.map(withState) };
}
