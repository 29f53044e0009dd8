import { Cluster } from "raftbare/simulator";
import { Run } from "./run.js";
import { observe } from "./observer.js";
import { linesOf, withSpaces } from "./text.js";
import { Trace } from "./trace.js";

const HEAD = "# A scenario of the visualizer. Lines with #: are for the page alone.";

/** A run up to the shown moment as a text of `tests/scenarios`: `cargo test` plays it as this page does. */
export function scenarioText({ cluster }: Run): string {
  return `${HEAD}\n${cluster.toScript()}`;
}

/** Plays a text. Throws a `SyntaxError` with the number of the line if it is invalid. */
export function playScenario(text: string): Run {
  const lines = linesOf(text).map((line) => (/^#(?!:)/.test(line) ? line : withSpaces(line)));
  const trace = new Trace();
  return new Run(trace, Cluster.fromScript(lines.join("\n"), observe(trace)));
}
