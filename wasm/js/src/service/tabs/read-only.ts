import type { Failure } from "../error.js";
import { Member } from "../member.js";
import { Journal, pendingOf } from "../pending/journal.js";
import { openSplit } from "../pending/split-store.js";
import type { Transport } from "../transport.js";
import type { Answer, Call, View } from "./protocol.js";
import type { Tenure } from "./host-session.js";

const FULL = "The storage of this device is full. Free some space";
const REFUSED: Failure = { code: "busy", message: `${FULL}, then try again.`, detail: "storage-full" };
const KEPT: Failure = {
  code: "timed-out",
  message: `${FULL}: the change is kept, and is applied then.`,
  detail: "pending",
};
const UNSURE: Failure = {
  code: "timed-out",
  message: `${FULL}, and check whether the change was applied.`,
  detail: "unknown",
};

const NOWHERE: Transport = { send() {}, listen: () => () => {} };

/** The contents of a store. */
interface Stored<State, Command> {
  readonly view: View<State, Command>;
  readonly applied: number;
  readonly journal: Journal<Command>;
  /** The serial of the last command of this browser that the state has. */
  readonly lastSerial: number;
  /** No other machine votes, so none can have confirmed a command that the state lacks. */
  readonly isNewest: boolean;
}

/** Shows the state of a store that is full, and refuses changes, until the controller is aborted. */
export async function runReadOnly<State, Command>({
  options,
  controller,
  send,
  onReady,
}: Tenure<State, Command>): Promise<void> {
  const { signal } = controller;
  const ended = new Promise((resolve) => {
    signal.addEventListener("abort", resolve);
  });
  const stored = await load(options);
  const informed = new Set<string>();
  if (signal.aborted) return;
  onReady({
    receive(guest, requests) {
      const answers = requests.flatMap((request) => (request.type === "poll" ? [] : answer(request, stored)));
      const isNew = !informed.has(guest);
      if (signal.aborted || (!isNew && answers.length === 0)) return;
      informed.add(guest);
      send(guest, { ...(isNew ? stored.view : {}), applied: stored.applied, answers });
    },
    dismiss: (guest) => void informed.delete(guest),
  });
  await ended;
}

/** Gets the state from a node that stores nothing. It must reach nobody, because it forgets its votes. */
async function load<State, Command>(options: Tenure<State, Command>["options"]): Promise<Stored<State, Command>> {
  const split = await openSplit(options.store);
  const journal = new Journal<Command>(split);
  const store = { ...split.node, write: async () => {} };
  const member = await Member.start({ ...options, store, transport: options.transport && NOWHERE, onChange() {} });
  const { state, status, applied } = member;
  const lastSerial = member.lastSerial(journal.writer);
  await member.abort();
  const open = [...journal.entries.values()].filter(
    ({ status, serial }) => status !== "waiting" || serial > lastSerial,
  );
  const view: View<State, Command> = {
    state,
    status: {
      ...status,
      role: "follower",
      leader: undefined,
      condition: "storage-full",
      problems: [`${FULL} to make changes.`],
    },
    pending: open.flatMap((entry) => pendingOf(entry) ?? []),
  };
  return { view, applied, journal, lastSerial, isNewest: status.role === "leader" };
}

function answer<State, Command>(call: Call<Command>, stored: Stored<State, Command>): Answer<State> {
  const { id } = call;
  const { state } = stored.view;
  if (call.type === "read" && stored.isNewest) return { id, state };
  if (call.type !== "write") return { id, failure: REFUSED };
  const entry = stored.journal.entries.get(id);
  // A full store cannot take a new epoch. So a frozen tab that has got the command can still store it when it wakes up.
  if (entry === undefined) return { id, failure: call.wasStored || call.wasElsewhere ? UNSURE : REFUSED };
  if (entry.failure !== undefined) return { id, failure: entry.failure };
  return entry.serial <= stored.lastSerial ? { id, state } : { id, failure: KEPT };
}
