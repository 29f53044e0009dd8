// The cases of `tests/bootstrap.txt`, which explains its words, against both kinds of membership.
import { World, pass } from "./members.mjs";
import { Disk, ended, list, stop } from "./simulated.mjs";
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { Service } from "raftbare/service";

/** Returns all cases, with the outcomes that this runtime must have. */
function casesOf(runtime) {
  const lines = readFileSync(join(process.env.RAFTBARE_ROOT, "tests/bootstrap.txt"), "utf8").split(/\r?\n/);
  const pairs = (column) => new Map(column.match(/\S+/g)?.map((word) => word.split("=")));
  return lines
    .filter((line) => line !== "" && !line.startsWith("#"))
    .map((row) => {
      const [id, store, peers, rule, exceptions] = row.split("|").map((column) => column.trim());
      const outcome = pairs(exceptions).get(runtime) ?? rule;
      return { row, id: Number(id), hasData: store === "data", peers: pairs(peers), outcome };
    });
}

const bytesOf = (numbers) => new Uint8Array(BigUint64Array.from(numbers, BigInt).buffer);

/** Returns a transport to peers that respond to each hello as the case says. See `wasm/src/service/packet.rs`. */
function scripted(id, peers, firstNodes) {
  const [KIND_AT, HELLO, REQUEST, NEW, REFUSED] = [25, 1, 2, 4, 8];
  let receive;
  const send = (to, packet) => {
    const store = new DataView(packet.buffer, packet.byteOffset).getBigUint64(KIND_AT - 8, true);
    const response = {
      new: [HELLO | NEW, firstNodes],
      blank: [HELLO | NEW, firstNodes],
      other: [HELLO | NEW, [...firstNodes, 9]],
      member: [HELLO, []],
      knows: [REFUSED, [store, 7]],
    }[peers.get(`${to}`)];
    if (response === undefined || (packet[KIND_AT] & REQUEST) === 0) return;
    const [kind, numbers] = response;
    setTimeout(() => receive(Uint8Array.of(packet[0], ...bytesOf([id, to, to]), kind, ...bytesOf(numbers))), 1);
  };
  const listen = (listener) => {
    receive = listener;
    return () => {};
  };
  return { send, listen };
}

for (const { row, id, hasData, peers, outcome } of casesOf("npm")) {
  test(`firstNodes: ${row}`, async () => {
    const disk = new Disk();
    const start = (firstNodes) => {
      const transport = scripted(id, peers, firstNodes);
      return ended(Service.start({ id, firstNodes, store: disk.store(), transport, machine: list }));
    };
    if (hasData) {
      const earlier = await start([id]);
      await ended(earlier.write("old"));
      await stop([earlier]);
    }
    const service = await start([id, ...peers.keys()].map(Number).sort());
    await pass(5_000);
    const { role, members, error } = service.status;
    const isUnchanged = hasData ? members.length === 1 && service.state[0] === "old" : members.length === 0;
    if (role === "stopped") assert.match(error.message, /forgotten its votes/);
    assert.equal(role === "stopped" ? "refuse" : isUnchanged ? "wait" : "bootstrap", outcome);
    await stop([service]);
  });
}

for (const { row, hasData, peers, outcome } of casesOf("create")) {
  test(`create(): ${row}`, async (t) => {
    const world = new World(t);
    const device = world.device("own");
    if (hasData) {
      await device.open();
      await ended(device.member.create());
      await device.close();
    }
    const labelsOf = (...words) => [...peers.keys()].filter((peer) => words.includes(peers.get(peer)));
    const members = labelsOf("member", "knows");
    if (members.length > 0) await world.begin(...members);
    for (const label of labelsOf("new", "blank", "other")) await world.device(label).open();
    await device.open();
    await pass(5_000);
    const { cluster } = device.status;
    assert.equal(cluster !== undefined, hasData || members.length > 0, "only the order creates a cluster");
    await ended(device.member.create());
    assert.equal(device.status.cluster === cluster ? "wait" : "bootstrap", outcome);
  });
}
