import assert from "node:assert/strict";
import { Ring } from "../src/ring.js";
import { ScriptRunner } from "../src/emulate/runner.js";
import { parse } from "../src/emulate/script.js";
import { Timeline } from "../src/emulate/timeline.js";
import { image } from "./image.js";

/** Runs a script on boards that begin with the image in this environment variable. */
export function play(variable: string, boards: number, script: string): void {
  playOn(new Ring(image(variable), boards, 1), script);
}

/** Runs a script on these boards. A failure shows the timeline. */
export function playOn(cluster: Ring, script: string): void {
  const lines: string[] = [];
  const timeline = new Timeline(cluster, (line) => void lines.push(line));
  cluster.onStep = () => timeline.update();
  try {
    new ScriptRunner(cluster, timeline).run(parse(script, "script", cluster.boards.length));
  } catch (error) {
    assert.fail(`${lines.join("\n")}\n${String(error)}`);
  }
}
