import { valueAt } from "../engine/client.js";
import type { Moment } from "../engine/moment.js";

type Role = "leader" | "candidate" | "follower";

/** The nodes that have this role, in any term. */
export function nodesWithRole(moment: Moment, role: Role): number[] {
  return [...moment.outline].filter(([, node]) => node?.role === role).map(([id]) => id);
}

/** The node `id` has this role. Without an ID, any node has it. */
export function has(role: Role, id?: number): (moment: Moment) => boolean {
  return (moment) =>
    id === undefined ? nodesWithRole(moment, role).length > 0 : nodesWithRole(moment, role).includes(id);
}

/** The state of a node in memory; `undefined` while it is down. */
export function node(moment: Moment, id: number) {
  return moment.world.server(BigInt(id))?.node;
}

/** All requests so far have this status. */
export function allAre(status: "committed" | "rejected"): (moment: Moment) => boolean {
  return ({ requests }) => requests.length > 0 && requests.every((request) => request.status === status);
}

/** A node knows that everything up to this index is committed. */
export function commits(id: number, index: number): (moment: Moment) => boolean {
  return ({ outline }) => Number(outline.get(id)?.commitIndex ?? 0n) >= index;
}

/** The event log contains this text. */
export function isNoted(words: RegExp): (moment: Moment) => boolean {
  return ({ notes }) => notes.some(({ text }) => words.test(text));
}

/** A node follows a leader of this term. */
export function follows(id: number, term: number): (moment: Moment) => boolean {
  return ({ outline }) => {
    const state = outline.get(id);
    return state?.role === "follower" && state.leaderId !== undefined && Number(state.currentTerm) === term;
  };
}

/** Entries are on their way from one node to another. */
export function isSending(from: number, to: number): (moment: Moment) => boolean {
  return ({ flights }) =>
    [...flights.values()].some(
      ({ payload, ...ends }) =>
        ends.from === from &&
        ends.to === to &&
        payload.type === "message" &&
        payload.message.type === "appendEntriesCall" &&
        !payload.message.entries.isEmpty,
    );
}

/** A leader knows that all followers have stored an index. */
export function isReplicated(leader: number, index: number): (moment: Moment) => boolean {
  return (moment) => [...node(moment, leader)!.matchIndexes.values()].every((match) => match >= index);
}

/** The logs of these nodes end at an index, or later. */
export function reach(index: number, ...ids: number[]): (moment: Moment) => boolean {
  return ({ outline }) => ids.every((id) => (outline.get(id)?.lastPosition.index ?? 0n) >= index);
}

/** The logs of these nodes end with an entry of this term. */
export function lastTerms(term: bigint, ...ids: number[]): (moment: Moment) => boolean {
  return ({ outline }) => ids.every((id) => outline.get(id)?.lastPosition.term === term);
}

/** All running nodes have applied this command last. */
export function allHave(value: string): (moment: Moment) => boolean {
  return (moment) => [...moment.outline.values()].every((state) => !state || valueAt(moment, state.applied) === value);
}
