import { readdirSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { playScenario } from "../src/engine/scenario.js";
import { viewStateOf } from "../src/view/view-state.js";
import { logTable } from "../src/model/log.js";
import { tallies } from "../src/model/majorities.js";
import { situation } from "../src/model/situation.js";
import { stageTable } from "../src/model/stage.js";
import { fileText, TESTS } from "./tools.js";

describe("the scenarios of the Rust crate", () => {
  const files = readdirSync(join(TESTS, "scenarios")).filter((name) => name.endsWith(".txt"));

  test("are found", () => expect(files.length).toBeGreaterThan(40));

  test.each(files)("%s replays, can be rendered throughout, and continues without a violation", (name) => {
    const run = playScenario(fileText(`scenarios/${name}`));
    expect(run.moment.broken).toEqual([]);
    const { lines } = run.moment;
    for (let line = 0; line <= lines; line += Math.ceil(lines / 10)) {
      run.seek(line);
      const { servers, moment } = viewStateOf(run);
      expect(logTable(servers, moment.next, 24).rows).toHaveLength(servers.length);
      expect(stageTable(servers, moment, false).rows).toHaveLength(servers.length);
      expect(situation(servers, moment).headline).not.toMatch(/undefined|NaN/);
      tallies(servers, moment.receivedVotes);
    }
    run.seek(lines);
    run.runTo(run.moment.now + 1_000_000);
    expect(run.moment.broken).toEqual([]);
    run.free();
  });
});
