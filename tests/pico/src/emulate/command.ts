import { Cluster } from "../cluster.js";
import { Desk } from "./desk.js";
import { messageOf, readProgram, readText } from "./files.js";
import { parse } from "./script.js";
import { Timeline } from "./timeline.js";

const [SUCCESS, FAILURE, BAD_INPUT] = [0, 1, 2];
const DEFAULT_SCRIPT = "wait 10 s";
/** Milliseconds of the host between two reports of progress. */
const PROGRESS = 10_000;

export interface Options {
  readonly program: string;
  readonly script: string | undefined;
  readonly boards: number;
  readonly seed: number;
}

/** Takes the time line, the progress, and the errors. */
export type Output = Record<"log" | "warn" | "error", (line: string) => void>;

/** Runs a program with a script; returns the exit code. */
export function emulate({ program, script, boards, seed }: Options, output: Output): number {
  let desk: Desk | undefined;
  const place = (): string => (script === undefined || desk?.place === undefined ? "" : `${desk.place}: `);
  try {
    const image = readProgram(program);
    const steps = parse(script === undefined ? DEFAULT_SCRIPT : readText(script), script ?? "", boards);
    const cluster = new Cluster(image, boards, seed);
    const timeline = new Timeline(cluster, output.log);
    const start = Date.now();
    let reported = start;
    cluster.onStep = () => {
      timeline.update();
      if (Date.now() - reported < PROGRESS) return;
      reported = Date.now();
      output.warn(
        `note: ${place()}${(cluster.now / 1e9).toFixed(1)} s emulated in ${Math.round((reported - start) / 1e3)} s`,
      );
    };
    desk = new Desk(cluster, timeline);
    desk.run(steps);
    timeline.say("ok");
    return SUCCESS;
  } catch (error) {
    for (const line of messageOf(error).split("\n")) output.error(`error: ${place()}${line}`);
    return desk === undefined ? BAD_INPUT : FAILURE;
  }
}
