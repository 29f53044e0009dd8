import type { Action, ServerState, Write } from "raftbare/simulator";

function entries(first: bigint, last: bigint): string {
  return first === last ? `entry ${first}` : `entries ${first} to ${last}`;
}

/** Describes a pending write. */
export function writeText(write: Write): string {
  switch (write.type) {
    case "hardState": {
      const vote = write.votedFor === undefined ? "no vote" : `the vote for ${write.votedFor}`;
      return `term ${write.currentTerm}, ${vote}`;
    }
    case "entries": {
      const { prevPosition, lastPosition, isEmpty } = write.entries;
      const from = prevPosition.index + 1n;
      return isEmpty ? `nothing above ${prevPosition.index}` : entries(from, lastPosition.index);
    }
    case "snapshot":
      return `the snapshot up to ${write.position.index}`;
  }
}

/** Messages that a node holds back until its disk reports, because a crash could break their promises. */
export function withheld({ id, node, writes }: ServerState): string[] {
  if (node === undefined) return [];
  const { currentTerm, durableIndex, log } = node;
  const messages: string[] = [];
  if (writes.some(({ type }) => type === "hardState")) {
    if (node.votedFor === id) messages.push(`its vote request in term ${currentTerm}`);
    else if (node.votedFor !== undefined) messages.push(`its vote for ${node.votedFor} in term ${currentTerm}`);
    else messages.push(`all replies in term ${currentTerm}`);
  }
  const last = log.lastPosition.index;
  if (durableIndex < last) {
    const unstored = entries(durableIndex + 1n, last);
    messages.push(node.role === "leader" ? `its own part of a majority for ${unstored}` : `that it has ${unstored}`);
  }
  return messages;
}

/** The leader that has excluded a node because of lost data. */
export function refusedBy(servers: readonly ServerState[], id: bigint): bigint | undefined {
  return servers.find(({ node }) => node?.role === "leader" && node.lostTails.includes(id))?.id;
}

/** Whether an action must be durable before the next one. */
export function isStoring(action: Action): boolean {
  return action.type === "saveCurrentTerm" || action.type === "saveVotedFor" || action.type === "appendLogEntries";
}
