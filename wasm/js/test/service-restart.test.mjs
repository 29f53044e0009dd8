// `raftbare/service` in simulated time: a node starts from whatever it has stored.
import { Disk, Network, ended, wait, work } from "./simulated.mjs";
import assert from "node:assert/strict";
import test from "node:test";
import { Service } from "raftbare/service";

const SNAPSHOT_KEY = -1;

/** Writes these commands, and then enough of `0` for a snapshot. Returns the node after a restart from that snapshot. */
async function restartedAfter(t, machine, commands) {
  const disk = new Disk();
  const options = { id: 1, firstNodes: [1], transport: new Network().transport(1), machine };
  const start = () => ended(Service.start({ ...options, store: disk.store() }));
  const first = await start();
  await ended(Promise.all([...commands, ...new Array(1_001).fill(0)].map((command) => first.write(command))));
  await ended(wait(500));
  await ended(first.stop());
  assert.ok(disk.rows.has(SNAPSHOT_KEY));
  const second = await start();
  t.after(() => ended(second.stop()));
  return second;
}

test("a state that has grown beyond 64 MiB is saved and loaded, and a command can shrink it", async (t) => {
  const [save, load] = [(size) => new Uint8Array(size), ({ length }) => length];
  const apply = (size, more) => {
    work(1); // With a fast `apply`, the snapshot of so large a state would wait for more commands.
    return size + more;
  };
  const machine = { initial: 0, apply, save, load };
  const node = await restartedAfter(t, machine, [2 ** 26 + 1]);
  assert.equal(await ended(node.write(-(2 ** 26))), 1);
});

test("a stored state that is far deeper than the limit is loaded", async (t) => {
  const nest = (inner, levels) => Array.from({ length: levels }).reduce((next) => ({ next }), inner);
  const depthOf = (state) => {
    let depth = 0;
    for (let part = state; part?.next !== undefined; part = part.next) depth += 1;
    return depth;
  };
  // Newer engines write JSON of any depth. For older ones, the test does that.
  const { stringify } = JSON;
  t.mock.method(JSON, "stringify", (value) => {
    const depth = depthOf(value);
    return depth === 0 ? stringify(value) : `${'{"next":'.repeat(depth)}null${"}".repeat(depth)}`;
  });
  const node = await restartedAfter(
    t,
    { initial: nest(null, 30_001), apply: (state, isCut) => (isCut ? state.next : state) },
    [1],
  );
  assert.equal(depthOf(await ended(node.read())), 30_000);
});

test("a state that contains itself is refused at the sender", async (t) => {
  const apply = (_state, isCircular) => {
    const next = { items: [] };
    if (isCircular) next.items.push(next);
    return next;
  };
  const node = await restartedAfter(t, { initial: null, apply }, []);
  await assert.rejects(ended(node.write(1)), {
    code: "invalid",
    message: /the new state\.items\[0\] is a circular reference/,
  });
});
