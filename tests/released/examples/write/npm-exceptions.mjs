// Writes the stores of members whose logs have commands that an exception has rejected. Run it like `npm.mjs`.
import { Disk, ended, ids, start, stop, wait } from "./simulated.mjs";
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";

/** A list of tasks. Ticking a task that another node has just removed throws a `TypeError`. */
function apply(tasks, { type, text }) {
  if (type === "add") return [...tasks, { text, isDone: false }];
  if (type === "remove") return tasks.filter((task) => task.text !== text);
  const { isDone } = tasks.find((task) => task.text === text);
  return tasks.map((task) => (task.text === text ? { text, isDone: !isDone } : task));
}

/** Three nodes are killed after two such races, each of which is followed by a confirmed write. */
async function writeRaces(name, options) {
  const disks = ids.map(() => new Disk());
  const machine = { initial: [], apply, ...options };
  const { services } = await start({ machine, stores: disks.map((disk) => disk.store()) });
  for (const text of ["milk", "thé", "eggs"]) await ended(services[0].write({ type: "add", text }));
  for (const [text, next] of [
    ["milk", { type: "add", text: "rice" }],
    ["thé", { type: "tick", text: "eggs" }],
  ]) {
    await ended(wait(500));
    const leader = services.find(({ status }) => status.role === "leader");
    const follower = services.find((service) => service !== leader);
    const race = [leader.write({ type: "remove", text }), follower.write({ type: "tick", text })];
    const [removal, tick] = await ended(Promise.allSettled(race));
    assert.deepEqual([removal.status, tick.reason?.code], ["fulfilled", "invalid"]);
    assert.doesNotMatch(tick.reason.message, /not sent/);
    await ended(services[0].write(next));
  }
  await ended(wait(500));
  for (const id of ids) {
    const rows = [...disks[id - 1].rows].map(([key, row]) => [key, [...row]]);
    writeFileSync(join(process.argv[2], `${name}.${id}.json.gz`), gzipSync(JSON.stringify(rows)));
  }
  writeFileSync(join(process.argv[2], `${name}.txt`), `${JSON.stringify(services[0].state)}\n`);
  await stop(services);
}

await writeRaces("exceptions", {});
await writeRaces("exceptions-reject-on-error", { rejectOnError: true });
