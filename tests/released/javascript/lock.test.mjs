// A process with the lock of the last release, beside today's `folder`. See `bundle.mjs`.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { folder } from "raftbare/service/node";
import { here } from "../tools.mjs";

const RELEASED = 'await (await import("./mixed/released-lock.mjs")).lock(process.argv[1])';
const TODAY = 'await (await import("raftbare/service/node")).folder(process.argv[1]).open()';

/** Starts a process that tries to lock a directory. Returns `ok` or the error, and a function that kills the process. */
async function start(t, lock, path) {
  const script = `try { ${lock}; console.log("ok"); } catch (error) { console.log(error.message); } process.stdin.resume();`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", script, path], { cwd: here });
  const closed = once(child, "close");
  const kill = () => {
    child.kill("SIGKILL");
    return closed;
  };
  t.after(kill);
  return { response: `${await once(child.stdout, "data")}`.trim(), kill };
}

test("the released lock and today's exclude each other, and each takes over after a kill", {
  timeout: 120_000,
}, async (t) => {
  const path = mkdtempSync(join(here, "lock-"));
  for (const [first, second] of [
    [RELEASED, TODAY],
    [TODAY, RELEASED],
    [RELEASED, TODAY],
  ]) {
    const holder = await start(t, first, path);
    assert.equal(holder.response, "ok");
    assert.match((await start(t, second, path)).response, /in use by process/);
    await holder.kill();
  }
  const store = folder(path);
  await store.open();
  await store.close();
});
