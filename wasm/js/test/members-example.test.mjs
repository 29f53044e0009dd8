// The example `members.mjs`, and the options for membership.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { fileURLToPath } from "node:url";
import { Service, memory } from "raftbare/service";

test("the program with two members prints what its comments say", () => {
  const input = readFileSync(join(process.env.RAFTBARE_JS, "examples/members.mjs"), "utf8");
  const cwd = fileURLToPath(new URL(".", import.meta.url));
  const printed = execFileSync(process.execPath, ["--input-type=module"], {
    cwd,
    input,
    encoding: "utf8",
    timeout: 60_000,
  });
  const promised = [...input.matchAll(/^console\.log.* \/\/ (.*)$/gm)].map(([, line]) => line);
  assert.deepEqual([printed.trimEnd().split("\n"), promised.length], [promised, 4]);
});

test("wrong options for members are named", async () => {
  for (const [options, message] of [
    [{ label: 5 }, /label must be a string/],
    [{ label: "x".repeat(101) }, /label must have 1 to 100 characters, got 101/],
    [{ ticket: "" }, /ticket must have 1 to 4096 characters/],
    [{ admit: true }, /admit must be a function/],
    [{ voters: "server" }, /voters must be a list of labels/],
    [{ voters: [] }, /voters is empty/],
    [{ voters: [1] }, /voters\[0\] must be a string/],
    [{ voteAfter: Number.NaN }, /voteAfter must be a number of milliseconds/],
    [{ forgetAfter: "1w" }, /forgetAfter must be a number of milliseconds/],
  ]) {
    const machine = { initial: 0, apply: (sum) => sum };
    await assert.rejects(Service.start({ name: "list", machine, store: memory(), ...options }), message);
  }
});
