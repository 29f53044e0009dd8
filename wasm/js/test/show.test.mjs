// What JSON.stringify, console.log and frameworks see of nodes, logs and messages.
import assert from "node:assert/strict";
import test from "node:test";
import { inspect } from "node:util";
import * as api from "raftbare/simulator";
import { cluster } from "./tools.mjs";

const { ClusterConfig, LogEntries, LogPosition, jsonReplacer } = api;

const { leader } = cluster(api.Node, [1n, 2n]);
leader.proposeCommand();
const [{ message }] = leader.drainActions().filter((action) => action.type === "broadcastMessage");
const call = {
  type: "appendEntriesCall",
  from: "1",
  term: "1",
  seqno: `${message.seqno}`,
  commitIndex: "2",
  entries: "1/2[cmd]",
};

test("JSON.stringify writes nodes, logs and configurations", () => {
  const members = { voters: ["1", "2"], newVoters: [], nonVoters: [] };
  const node = {
    id: "1",
    role: "leader",
    currentTerm: "1",
    votedFor: "1",
    leaderId: "1",
    commitIndex: "2",
    isPreCandidate: false,
    durableIndex: "3",
    config: members,
    log: "snapshot {} log 0/0[config({1,2}) term(1) cmd]",
  };
  const { actions, config, log } = leader;
  const written = JSON.parse(JSON.stringify({ leader, actions, config, log, entries: log.entries }));
  assert.deepEqual(written, { leader: node, actions: [], config: members, log: node.log, entries: node.log.slice(16) });
  assert.deepEqual(leader.toJSON(), node);
});

test("JSON.stringify writes messages and actions with the replacer", () => {
  assert.deepEqual(JSON.parse(JSON.stringify(message, jsonReplacer)), call);
  assert.equal(
    JSON.stringify({ type: "installSnapshot", to: 2n }, jsonReplacer),
    '{"type":"installSnapshot","to":"2"}',
  );
});

test("console.log shows what is inside", () => {
  assert.match(inspect(message), /commitIndex: 2n,\s+entries: LogEntries 1\/2\[cmd\]/);
  assert.match(inspect(leader), /^Node \{\s+id: 1n,\s+role: 'leader',.* log: Log snapshot \{\} log 0\/0\[config/s);
  assert.equal(inspect(leader.actions), "Actions []");
  assert.equal(inspect(leader.readIndex()), "ReadToken {}");
  const world = new api.Simulation(1n);
  assert.match(inspect(world), /^Simulation \{\s+nowUs: 0n,\s+violation: undefined,\s+counts: \{/);
  assert.equal(JSON.parse(JSON.stringify(world)).counts.steps, "0");
  assert.match(inspect(new api.ScriptWorld()), /^ScriptWorld \{ servers: \[\]/);
  assert.equal(inspect(new api.Checker()), "Checker {}");
});

test("console.log takes freed nodes, prototypes and proxies", () => {
  const node = api.Node.start(1n);
  const proxy = new Proxy(node, {});
  assert.match(inspect(proxy), /^Node \(.+\)$/);
  node.free();
  assert.equal(inspect(node), "Node (this node was freed)");
  for (const type of [api.Node, LogEntries, api.Log, api.Actions])
    assert.equal(typeof inspect(type.prototype), "string");
});

test("Vue leaves the objects as they are", () => {
  // Its proxies are for objects that can be extended and have one of these tags; private fields do not survive them.
  const wrapped = new Set(["Object", "Array", "Map", "Set", "WeakMap", "WeakSet"]);
  const isWrapped = (value) =>
    Object.isExtensible(value) && wrapped.has(Object.prototype.toString.call(value).slice(8, -1));
  const { actions, config, log } = leader;
  const all = [
    leader,
    actions,
    config,
    log,
    log.entries,
    leader.readIndex(),
    new api.Simulation(1n),
    new api.Checker(),
  ];
  assert.deepEqual(all.filter(isWrapped), []);
  assert.ok(isWrapped(message) && isWrapped(LogPosition.INVALID) === false && isWrapped(new ClusterConfig()) === false);
});
