import type { Broken } from "raftbare/simulator";
import type { Findings } from "../engine/findings.js";

/** A property of figure 3. */
export interface Guarantee {
  readonly name: string;
  readonly text: string;
  readonly section: string;
  readonly broken: Broken | undefined;
}

export const FIGURE_3 = [
  { name: "Election Safety", text: "A term has at most one leader.", section: "§5.2" },
  { name: "Leader Append-Only", text: "A leader never overwrites or deletes entries of its log.", section: "§5.3" },
  { name: "Log Matching", text: "Two logs with one entry in common are the same up to it.", section: "§5.3" },
  { name: "Leader Completeness", text: "Committed entries are in the logs of all later leaders.", section: "§5.4" },
  { name: "State Machine Safety", text: "No two nodes apply different entries at one index.", section: "§5.4.3" },
] as const;

/** Returns the five guarantees with their status, and all other violations. */
export function guarantees(broken: readonly Broken[]): {
  readonly figure3: Guarantee[];
  readonly others: readonly Broken[];
} {
  return {
    figure3: FIGURE_3.map((guarantee) => ({
      ...guarantee,
      broken: broken.find(({ property }) => property === guarantee.name),
    })),
    others: broken.filter(({ property }) => FIGURE_3.every(({ name }) => name !== property)),
  };
}

/** The result of checking a recording, in one sentence. */
export function verdictText({ rules, broken }: Findings): string {
  const names = broken.map(({ property }) => property);
  if (names.length > 0) return `It breaks ${names.length > 2 ? `${names.length} rules` : names.join(" and ")}.`;
  const checked = rules.filter(({ isChecked }) => isChecked).length;
  if (checked === 0) return "No event shows a rule of Raft, so nothing is checked.";
  return `Its events show ${checked} of ${rules.length} rules of Raft, and break none.`;
}
