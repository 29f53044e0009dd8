import type { LogEntries } from "./entries.js";
import type { Message } from "./message.js";

/**
 * An action that you must execute for a node. Execute actions in order, and finish each one that saves before you start
 * the next: then no message leaves before the data that it depends on is stored. {@link RaftNode.drainActions} has the
 * loop around this function, and its rules.
 *
 * ```ts
 * import { assertNever, type Action, type RaftNode } from "raftbare";
 *
 * function execute(node: RaftNode, action: Action): void {
 *   switch (action.type) {
 *     case "setElectionTimeout": return restartTimer(node.role);
 *     case "saveCurrentTerm": return saveTerm(node.currentTerm);
 *     case "saveVotedFor": return saveVote(node.votedFor);
 *     case "broadcastMessage": return node.peers.forEach((to) => queue(() => send(to, action.message)));
 *     case "appendLogEntries": return append(action.entries);
 *     case "sendMessage": return queue(() => send(action.to, action.message));
 *     case "installSnapshot": return queue(() => sendSnapshot(action.to));
 *     default: return assertNever(action);
 *   }
 * }
 *
 * // Sends after the loop has ended. A send that fails is a lost message.
 * function queue(transmit: () => unknown): void {
 *   Promise.resolve().then(transmit).catch(console.warn);
 * }
 * ```
 */
export type Action =
  | SetElectionTimeout
  | SaveCurrentTerm
  | SaveVotedFor
  | BroadcastMessage
  | AppendLogEntries
  | SendMessage
  | InstallSnapshot;

/**
 * Restart the timer. When it fires, call {@link RaftNode.handleElectionTimeout}.
 *
 * The duration depends on the role at the moment when you execute the action. For a leader it is the heartbeat
 * interval, such as 50 ms; for a follower several times that, 300 to 600 ms; for a candidate a random time, 150 to 300
 * ms.
 */
export interface SetElectionTimeout {
  readonly type: "setElectionTimeout";
}

/** Store {@link RaftNode.currentTerm} durably before the next action. */
export interface SaveCurrentTerm {
  readonly type: "saveCurrentTerm";
}

/** Store {@link RaftNode.votedFor} durably before the next action. */
export interface SaveVotedFor {
  readonly type: "saveVotedFor";
}

/** Send the message to every node of {@link RaftNode.peers}. */
export interface BroadcastMessage {
  readonly type: "broadcastMessage";
  readonly message: Message;
}

/**
 * Store the entries durably before the next action: first remove all stored entries after `entries.prevPosition`, then
 * append these. There is never a gap. If there are no entries, only remove the old ones.
 */
export interface AppendLogEntries {
  readonly type: "appendLogEntries";
  readonly entries: LogEntries;
}

/** Send the message to this node. You may shorten the entries of a call with {@link LogEntries.truncate}. */
export interface SendMessage {
  readonly type: "sendMessage";
  readonly to: bigint;
  readonly message: Message;
}

/**
 * Send a snapshot to this node, because the entries that it needs are no longer in the log (§7). When the other node
 * has stored the snapshot, call {@link RaftNode.handleSnapshotInstalled} there. The action is repeated as long as
 * needed.
 */
export interface InstallSnapshot {
  readonly type: "installSnapshot";
  readonly to: bigint;
}
