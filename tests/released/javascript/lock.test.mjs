// A process with the lock of a release, beside today's `folder`. `cargo xtask released-npm` runs this among the tests of
// that release.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { folder } from "raftbare/service/node";
import { here, tool } from "./tools.mjs";

const { build } = await tool("esbuild");
await build({
  entryPoints: [join(process.env.RAFTBARE_JS, "src/service/lock.ts")],
  bundle: true,
  format: "esm",
  platform: "node",
  outfile: join(here, "released-lock.mjs"),
});

// Up to version 0.1.4, `lock` takes the PID file and a description. Later versions take the directory.
const RELEASED = `const { lock } = await import("./released-lock.mjs");
  await (lock.length === 2 ? lock(process.argv[1] + "/lock", "it") : lock(process.argv[1]))`;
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
