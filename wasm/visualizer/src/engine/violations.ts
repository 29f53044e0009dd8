// The simulator reports a violation in the notation of scenarios. The stage speaks of nodes, commands and indexes.

import type { Violation } from "raftbare/simulator";
import type { Commands } from "./commands.js";

/** Rewrites of the simulator's details. Log positions in the result are then replaced by the names of their entries. */
const REWRITES: readonly { readonly detail: RegExp; readonly text: string }[] = [
  { detail: /^(\d+ and \d+ lead term \d+)$/, text: "nodes $1" },
  { detail: /^(\S+) is gone from (\d+) .*/, text: "leader $2 has removed $1 from its own log" },
  {
    detail: /^(\d+\/(\d+)) was committed in term \d+, and (\d+)\b.*/,
    text: "node $3 leads without $1, which was committed at index $2",
  },
  {
    detail: /^(\d+\/(\d+)) and (\S+) are both committed, the latter on (\d+) .*/,
    text: "node $4 commits $3 at index $2, where $1 was committed",
  },
  { detail: /^the (?:own )?(.* not stored): (\d+) sends .*/, text: "node $2 sends a message although its $1" },
  { detail: /^(\d+ votes for \d+ and \d+ in term \d+)$/, text: "node $1" },
  {
    detail: /^(\d+) has \S+ and votes in term \d+ for (\d+), .*/,
    text: "node $1 votes for node $2, whose log is older than its own",
  },
];

/** What a violation of each property means, for details without a rewrite. */
const MEANINGS = new Map([
  ["Log Matching", "two logs have an entry with the same index and term, but differ up to that entry"],
  ["State Machine Safety", "the nodes disagree on which entries are committed"],
  ["Committed is final", "an entry was reported as committed, but is not"],
  ["Rejected is final", "a command was reported as failed, but is committed"],
  ["Reads are linearizable", "a read misses a command that was committed before the read began"],
  ["Commit index never goes back", "a node has taken back a commit"],
  ["Term never goes back", "a node has returned to an earlier term"],
  ["Stored term never goes back", "a node has stored an earlier term than before"],
  ["Disk equals memory after a drain", "a node has not stored all of its term, vote and log"],
]);

/** Explains a violation in a clause. Other failures, such as that of a scenario's `expect` line, keep their detail. */
export function explainViolation({ property, detail }: Violation, commands: Commands): string {
  const rewrite = REWRITES.find((rule) => rule.detail.test(detail));
  if (rewrite === undefined) return MEANINGS.get(property) ?? detail;
  return detail
    .replace(rewrite.detail, rewrite.text)
    .replace(/(\d+)\/\d+/g, (position, term) => commands.get(position) ?? `an entry of term ${term}`);
}

/** A sentence that names the broken property, and explains the violation. */
export function violationText(violation: Violation, commands: Commands): string {
  return `${violation.property} is broken: ${explainViolation(violation, commands)}.`;
}
