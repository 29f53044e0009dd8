// What the page claims after any input, checked against its run. These checks share no code with the page's verdicts.

import type { Page } from "playwright-core";
import { Cluster, type ClusterSnapshot } from "raftbare/simulator";
import { expect } from "vitest";
import { toHash } from "../src/engine/link.js";
import { goToHash } from "./harness.js";

type Nodes = ClusterSnapshot["nodes"];

const withRole = (nodes: Nodes, wanted: string) => nodes.filter(({ role }) => role === wanted);
const node = (nodes: Nodes, wanted: number) => nodes.find(({ id }) => id === wanted)!;
const majorityHas = (command: string) => (nodes: Nodes) =>
  2 * nodes.filter(({ log }) => log.some((entry) => entry.command === command)).length > nodes.length ||
  nodes.some(({ snapshotIndex }) => snapshotIndex !== undefined);

/** What must be true of the nodes under "Done!", by the name of the lesson. */
const GOALS: Record<string, (nodes: Nodes, script: string) => boolean> = {
  agreement: majorityHas("x = 9"),
  election: (nodes) => node(nodes, 3).role === "leader",
  replication: majorityHas("x = 9"),
  "split-vote": (nodes) => {
    const terms = withRole(nodes, "candidate").map(({ term }) => term);
    return new Set(terms).size < terms.length;
  },
  partition: (nodes) => withRole(nodes, "leader").length > 1,
  reads: (_, script) => /^read [23]$/m.test(script),
  "log-repair": (nodes) => withRole(nodes, "leader").some(({ log }) => log.length === node(nodes, 7).log.length),
  "election-restriction": (nodes) => ["candidate", "leader"].includes(node(nodes, 5).role) && node(nodes, 5).term > 3,
  "figure-8": (nodes) => nodes.some(({ commitIndex }) => commitIndex >= 4),
  "joint-consensus": (_, script) => script.match(/^config /gm)!.length > 1,
  snapshots: (nodes) => node(nodes, 2).snapshotIndex !== undefined,
  "stable-leadership": (_, script) => /^cut /m.test(script.slice(script.lastIndexOf("\nmend"))),
  "asynchronous-storage": majorityHas("x = 10"),
  witness: (nodes) => node(nodes, 1).role === "down",
};

interface Claims {
  readonly lesson: string | null;
  readonly isDone: boolean;
  readonly stage: string;
  /** The newest calls at the client, such as `x = 7 ✓`. */
  readonly calls: string[];
  /** The commands under "Client requests". */
  readonly requests: string[];
  readonly time: number;
  readonly script: string;
}

/** Reads the page and, from its drawers, its run. Leaves the drawers as they were. A lecture has none. */
export function claimsOf(page: Page): Promise<Claims | undefined> {
  return page.evaluate(async () => {
    const all = (selector: string) => [...document.querySelectorAll<HTMLElement>(selector)];
    const texts = (selector: string) => all(selector).map(({ textContent }) => textContent);
    if (all(".drawer-tabs").length === 0) return undefined;
    const clicked: string[] = [];
    const find = (name: string) => all("button").find((each) => (each.ariaLabel ?? each.textContent) === name);
    const click = async (name: string, undo = name): Promise<void> => {
      if (find(name) === undefined || find(name)!.ariaExpanded === "true") return;
      find(name)!.click();
      clicked.unshift(undo);
      await new Promise((resolve) => setTimeout(resolve));
    };
    await click("More controls", "Fewer controls");
    for (const name of ["Events", "Files", "Show"]) await click(name);
    const script = document.querySelector("textarea")!.value;
    const claims = {
      lesson: new URLSearchParams(location.hash.slice(1)).get("lesson"),
      isDone: texts(".headline")[0]!.includes("Done!"),
      stage: all(".stage")[0]!.ariaLabel!,
      calls: texts(".stage .call text"),
      requests: texts(".requests li").flatMap((text) => /x = \d+/.exec(text) ?? []),
      time: Number([...script.matchAll(/^#: at (\d+)/gm)].at(-1)![1]),
      script,
    };
    for (const name of clicked) {
      find(name)!.click();
      await new Promise((resolve) => setTimeout(resolve));
    }
    return claims;
  });
}

export function expectGoalUnderDone({ isDone, lesson, script }: Claims, after: string): void {
  if (!isDone) return;
  const cluster = Cluster.fromScript(script);
  expect(GOALS[lesson!]!(cluster.snapshot().nodes, script), `the goal under “Done!” ${after}`).toBe(true);
  cluster.free();
}

/** While a run only goes on, each command that the client has shown stays among the requests. */
export function expectNoCommandToVanish(before: Claims, now: Claims, after: string): void {
  const lines = ({ script }: Claims) => script.replaceAll(/^#: at .*\n/gm, "");
  if (now.time < before.time || !lines(now).startsWith(lines(before))) return;
  const sent = before.calls.flatMap((call) => /^x = \d+/.exec(call) ?? []);
  expect(now.requests, `the requests ${after}`).toEqual(expect.arrayContaining(sent));
}

/** Opens the link to the shown moment in another page. */
export async function expectSameRunFromLink(claims: Claims, other: Page, after: string): Promise<void> {
  await goToHash(other, "#cluster=1");
  await goToHash(other, `#${await toHash(claims.script)}`);
  const shown = async () => {
    const { stage, calls } = (await claimsOf(other))!;
    return { stage, calls };
  };
  await expect
    .poll(shown, { message: `the link ${after}`, timeout: 10_000 })
    .toEqual({ stage: claims.stage, calls: claims.calls });
}
