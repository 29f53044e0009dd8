import { type Failure, failureOf } from "../base/error.js";
import { Member } from "../members/member.js";
import { Journal, pendingOf } from "../members/journal.js";
import { openSplit } from "../members/split-store.js";
import type { Transport } from "../base/transport.js";
import type { CallResult, Call, ServiceView } from "./protocol.js";
import type { HostSession } from "./host-session.js";

const FULL = "The storage of this device is full. Free some space";
const REFUSED: Failure = { code: "busy", message: `${FULL}, then try again.`, detail: "storage-full" };
const STILL_PENDING: Failure = {
  code: "timed-out",
  message: `${FULL}: the change is kept, and is applied then.`,
  detail: "pending",
};
const UNKNOWN: Failure = {
  code: "timed-out",
  message: `${FULL}, and check whether the change was applied.`,
  detail: "unknown",
};

const NULL_TRANSPORT: Transport = { send() {}, listen: () => () => {} };

/** The contents of a store. */
interface Stored<State, Command> {
  readonly view: ServiceView<State, Command>;
  readonly applied: number;
  readonly journal: Journal<Command>;
  /** The IDs of the journal's commands that the state includes. */
  readonly inState: ReadonlySet<string>;
  /** Whether this node is the only voter, so that no confirmed command can be missing from the state. */
  readonly isOnlyVoter: boolean;
}

/** Shows the state of a store that is full, and refuses changes, until the controller is aborted. */
export async function runReadOnly<State, Command>({
  options,
  controller,
  send,
  onReady,
}: HostSession<State, Command>): Promise<void> {
  const { signal } = controller;
  const ended = new Promise((resolve) => {
    signal.addEventListener("abort", resolve);
  });
  const stored = await load(options);
  const informed = new Set<string>();
  if (signal.aborted) return;
  onReady({
    receive(guest, requests) {
      const answers = requests.flatMap((request) => (request.type === "poll" ? [] : respond(request, stored)));
      const isNew = !informed.has(guest);
      if (signal.aborted || (!isNew && answers.length === 0)) return;
      informed.add(guest);
      send(guest, { ...(isNew ? stored.view : {}), applied: stored.applied, answers });
    },
    removeGuest: (guest) => void informed.delete(guest),
    handOver: (_successor, onDrained) => onDrained(),
    stopWaitingFor() {},
  });
  await ended;
}

/** Loads the state with a node that stores nothing. That node must not reach any peer, because it forgets its votes. */
async function load<State, Command>(options: HostSession<State, Command>["options"]): Promise<Stored<State, Command>> {
  const split = await openSplit(options.store);
  const journal = new Journal<Command>(split);
  const store = { ...split.node, write: async () => {} };
  const member = await Member.start({
    ...options,
    store,
    transport: options.transport && NULL_TRANSPORT,
    onChange() {},
  });
  const { state, status, applied } = member;
  const inState = new Set<string>();
  // The journal can lag behind the log. These changes stay in memory.
  for (const entry of journal.entries.values()) {
    if (entry.failure !== undefined) continue;
    const result = member.resultOf({ writer: journal.writer, serial: entry.serial });
    if (result?.outcome === "done") inState.add(journal.put({ ...entry, status: "done" }).id);
    else if (result !== undefined) journal.put({ ...entry, status: result.outcome, failure: failureOf(result.error) });
  }
  await member.abort();
  const view: ServiceView<State, Command> = {
    state,
    status: {
      ...status,
      role: "follower",
      leader: undefined,
      condition: "storage-full",
      problems: [`${FULL} to make changes.`],
    },
    pending: [...journal.entries.values()].flatMap((entry) => pendingOf(entry) ?? []),
  };
  return { view, applied, journal, inState, isOnlyVoter: status.role === "leader" };
}

function respond<State, Command>(call: Call<Command>, stored: Stored<State, Command>): CallResult<State> {
  const { id } = call;
  const { state } = stored.view;
  if (call.type === "read" && stored.isOnlyVoter) return { id, state };
  if (call.type !== "write") return { id, failure: REFUSED };
  const entry = stored.journal.entries.get(id);
  // A full store cannot record a new epoch, so a frozen tab that has received the command can still store it later.
  if (entry === undefined) return { id, failure: call.wasStored || call.wasElsewhere ? UNKNOWN : REFUSED };
  if (entry.failure !== undefined) return { id, failure: entry.failure };
  return stored.inState.has(id) ? { id, state } : { id, failure: STILL_PENDING };
}
