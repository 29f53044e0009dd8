import type { Trace } from "./trace.js";

/** The time that a message may take before its receiver counts as silent. */
const GRACE_US = 500_000;

/** A time in which the recording does not tell the state of a node. */
export interface Silence {
  readonly node: number;
  readonly from: number;
  readonly until: number;
}

/**
 * A killed node records no crash. So its state is unknown once a message to it has vanished, if its next event is a
 * start, or if it has none.
 */
export function silencesOf(trace: Trace): Silence[] {
  const silences: Silence[] = [];
  const since = new Map<number, number>();
  for (let row = 0; row < trace.length; row += 1) {
    const [node, kind, to] = [trace.node(row), trace.kind(row), trace.to(row)];
    const from = since.get(node);
    since.delete(node);
    if (from !== undefined && kind === "start") silences.push({ node, from, until: trace.at(row) });
    const vanishes = kind === "send" && to !== undefined && trace.pair(row) === undefined;
    if (vanishes && !since.has(to)) since.set(to, trace.at(row) + GRACE_US);
  }
  return [...silences, ...[...since].map(([node, from]) => ({ node, from, until: Infinity }))];
}
