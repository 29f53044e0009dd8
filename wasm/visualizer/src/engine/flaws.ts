/** The bugs that can be switched on, and their effects. */
export const FLAW_SWITCHES = [
  {
    name: "VoteNotStored",
    label: "Forget the vote",
    text: "The vote is never written: a node that crashes may vote twice.",
  },
  {
    name: "AppendNotSynced",
    label: "Skip fsync",
    text: "The last acknowledged entries are lost in a crash.",
  },
  { name: "OneVoteShort", label: "Win one vote short", text: "One vote less than a majority is enough to lead." },
  {
    name: "CommitsOldTerms",
    label: "Commit old terms",
    text: "Entries of older terms are committed by counting (figure 8).",
  },
  {
    name: "ComparesOnlyIndexes",
    label: "Vote for the longer log",
    text: "The last term is not compared, only the length.",
  },
] as const;

/** The label of a bug's switch. A scenario can plant other bugs, which keep the simulator's name. */
export function flawLabel(flaw: string): string {
  return FLAW_SWITCHES.find(({ name }) => name === flaw)?.label ?? flaw;
}
