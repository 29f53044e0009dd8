// Three static nodes under seeded faults, in simulated time. Whether `apply` throws depends on all earlier commands, the
// index, the time and the version. So a verdict from any other state or context changes an outcome.
import { Network, randomFrom } from "./simulated.mjs";
import assert from "node:assert/strict";
import { ids, rolling, wait } from "./deployments.mjs";
import { reject } from "./task-board.mjs";

const STEPS = 90;

function apply({ sum, done }, { number }, { index, timeMs, version }) {
  const next = (sum * 31 + number + index + timeMs + version) % 1_000_003;
  if (next % 4 === 0) throw new TypeError("a race");
  return next % 4 === 1 ? reject(`no ${number}`) : { sum: next, done: [...done, number] };
}

const machineOf = (version) => ({ ...rolling, version, rejectOnError: true, initial: { sum: 0, done: [] }, apply });

/**
 * Plays kills, graceful restarts into new versions, partitions, lost and doubled packets, and retries of clients. Each start
 * takes one of these classes of `Service`. With `fillsDisks`, stores also refuse each write for a while. Returns the number
 * of nodes that a full disk has stopped.
 */
export async function playFaults(site, seed, Classes, fillsDisks) {
  const random = randomFrom(seed);
  const network = new Network(random);
  const [nodes, versions, outcomes] = [new Map(), new Map(ids.map((id) => [id, 1])), new Map()];
  let [written, fullStops] = [0, 0];

  async function start(id) {
    // Unchanged code stops for no other reason.
    const error = nodes.get(id)?.status.error;
    if (error !== undefined) assert.equal(error.detail, "storage-full", error);
    fullStops += Number(error !== undefined);
    site.disk(id).capacity = Infinity;
    const [machine, store] = [machineOf(versions.get(id)), site.disk(id).store()];
    const options = { id, firstNodes: ids, machine, store, transport: network.transport(id) };
    nodes.set(id, await site.start(options, Classes[random(Classes.length)]));
  }

  function write(id) {
    const command = { number: ++written, padding: random(8) === 0 ? "x".repeat(5_000) : "" };
    const client = { session: written, number: 1, openFrom: 1 };
    const retry = (to) => nodes.get(to).writeForClient(command, client);
    for (const call of random(3) === 0 ? [id, id, (id % 3) + 1].map(retry) : [nodes.get(id).write(command)]) {
      const note = (outcome) => outcomes.set(command.number, [...(outcomes.get(command.number) ?? []), outcome]);
      call.then(
        () => note("applied"),
        ({ detail, message }) => detail === "rejected" && note(message),
      );
    }
  }

  for (const id of ids) await start(id);
  for (let step = 0; step < STEPS; step += 1) {
    const id = 1 + random(3);
    if (nodes.get(id).status.error !== undefined) await start(id);
    if (random(5) === 0) {
      versions.set(id, Math.min(versions.get(id), ...versions.values()) + 1);
      if (random(2) === 0)
        await nodes
          .get(id)
          .stop()
          .catch(() => {});
      await start(id);
    }
    if (random(10) === 0) network.cut = new Set(random(2) === 0 ? [id] : []);
    if (fillsDisks && random(8) === 0) site.disk(id).capacity = site.disk(id).bytes + random(1_000);
    for (let left = 1 + random(8); left > 0; left -= 1) write(id);
    await wait(random(4) === 0 ? random(1_000) : random(10));
  }
  network.heal();
  network.cut.clear();
  for (const id of ids) site.disk(id).capacity = Infinity;
  await wait(100);
  for (const id of ids) if (nodes.get(id).status.error !== undefined) await start(id);
  await wait(12_000);

  const states = await Promise.all(ids.map((id) => nodes.get(id).read()));
  assert.deepEqual(states, Array(3).fill(states[0]));
  for (const [number, told] of outcomes) {
    const expected = states[0].done.includes(number) ? /^applied$/ : new RegExp(`^no ${number}$|a race`);
    for (const outcome of told) assert.match(outcome, expected, `command ${number}`);
  }
  assert.ok(outcomes.size > STEPS / 2, `only ${outcomes.size} outcomes`);
  for (const node of nodes.values()) assert.doesNotMatch(node.status.problems.join(), /differ/);
  return fullStops;
}
