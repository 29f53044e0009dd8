import { existsSync, readFileSync, readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { describe, expect, test } from "vitest";
import { recordingOf } from "../src/engine/export.js";
import { fromHash } from "../src/engine/link.js";
import { Playback } from "../src/engine/playback.js";
import { formatEvent, parseRecording } from "../src/engine/recording.js";
import { playScenario } from "../src/engine/scenario.js";
import { notesBefore } from "../src/model/describe.js";

// `cargo xtask` runs a copy of these sources, so it passes the repository's root.
const folder = join(process.env.RAFTBARE_ROOT ?? "../..", "tests/released");
const versions = readdirSync(folder).filter((name) => /^\d/.test(name));

/** The names of the files of a kind with this ending, of all versions. */
function released(kind: string, ending: RegExp): string[] {
  // A version need not have files of every kind.
  const withKind = versions.filter((version) => existsSync(join(folder, version, kind)));
  return withKind.flatMap((version) => {
    const names = readdirSync(join(folder, version, kind)).filter((name) => ending.test(name));
    return names.map((name) => join(version, kind, name.replace(ending, "")));
  });
}

function read(name: string): string {
  return readFileSync(join(folder, name), "utf8");
}

describe("what released versions have saved", () => {
  test.each(released("recordings", /(?<!\.events)\.jsonl$/))("%s is read into the same events", async (name) => {
    const events = parseRecording(read(`${name}.jsonl`));
    // The tests of a release write this file.
    const file = resolve(folder, `${name}.events.jsonl`);
    await expect(`${events.map(formatEvent).join("\n")}\n`).toMatchFileSnapshot(file);
    const playback = new Playback(events, notesBefore);
    expect(playback.isAtEnd).toBe(true);
  });

  test.each(released("scenarios", /(?<!\.played)\.txt$/))("%s is played to the same end", (name) => {
    const run = playScenario(read(`${name}.txt`));
    expect(run.moment.broken).toEqual([]);
    const recording = [...recordingOf(run)].join("");
    expect(recording).toBe(read(`${name.replace("scenarios", "recordings")}.jsonl`));
    run.free();
  });

  test("a scenario keeps the requests of its client, and the last one still arrives", () => {
    const run = playScenario(read("0.1.13/scenarios/client.txt"));
    expect(run.moment.requests).toMatchObject([
      { node: 1, status: "committed" },
      { node: 1, status: "committed" },
      { node: 2, status: "refused", command: "x = 9" },
      { node: 2, status: "lost", command: "x = 10" },
    ]);
    expect(run.moment.outgoing).toMatchObject([{ verb: "propose", to: 1 }]);
    run.runTo(run.moment.now + 20_000);
    expect([...run.moment.commands.values()]).toEqual(["x = 7", "x = 8", "x = 11"]);
    run.free();
  });

  test.each(released("links", /\.txt$/))("%s holds its scenario", async (name) => {
    const scenario = read(`${name.replace("links", "scenarios")}.txt`);
    expect(await fromHash(read(`${name}.txt`).trimEnd())).toBe(scenario);
  });
});
