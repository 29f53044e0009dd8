import { Cluster, ScriptWorld, type Step } from "raftbare/simulator";
import { checkLines, checkStep } from "./limits.js";
import { Run } from "./run.js";
import { observe } from "./observer.js";
import { isOpenable, linesOf, withSpaces } from "./text.js";
import { Trace } from "./trace.js";

const HEAD = "# A scenario of the visualizer. Lines with #: are for the page alone.";

/** `ScriptWorld.play` takes at most 16 MiB. */
const MAX_BYTES_WITH_OUTPUT = 16_000_000;

/** A run up to the shown moment as a text of `tests/scenarios`: `cargo test` plays it as this page does. */
export function scenarioText({ cluster }: Run): string {
  return `${HEAD}\n${cluster.toScript()}`;
}

/**
 * Like {@link scenarioText}, with the output under each line: a file for `tests/scenarios`. A large run has no output,
 * so that the page can open the file again.
 */
export function scenarioFile(run: Run): string {
  const scenario = scenarioText(run);
  if (new Blob([scenario]).size > MAX_BYTES_WITH_OUTPUT) return scenario;
  const { text, failure } = ScriptWorld.play(scenario);
  const withOutput = failure === undefined ? text : `${text}# broken: ${failure.violation.property}\n`;
  return isOpenable(withOutput) ? withOutput : scenario;
}

/** Plays a text. Throws a `SyntaxError` with the number of the line if it is invalid, or exceeds a limit. */
export function playScenario(text: string): Run {
  const lines = linesOf(text).map((line) => (/^#(?!:)/.test(line) ? line : withSpaces(line)));
  const isSavedByPage = lines.includes(HEAD);
  checkLines(lines, isSavedByPage);
  const trace = new Trace();
  const observer = observe(trace);
  // The cluster keeps its observer, but what the user does next has no limit.
  let isOpening = true;
  const record = (step: Step): void => {
    if (isOpening) checkStep(step, isSavedByPage);
    observer.record?.(step);
  };
  const cluster = Cluster.fromScript(lines.join("\n"), { ...observer, record });
  isOpening = false;
  return new Run(trace, cluster);
}
