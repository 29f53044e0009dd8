// Random calls of all methods of `Cluster`.
import assert from "node:assert/strict";
import { Cluster, ClusterConfig } from "raftbare/simulator";
import { randomFrom } from "./random.mjs";

export const SECOND = 1_000_000;
const OPTIONS = [{}, { stableLeadership: { silentTimeouts: 8 } }, { asynchronousStorage: true }, { campaignDelay: 1 }];
export const COUNTER = { initial: 0, next: (count, { events }) => count + events.length };

/** The methods that each run calls for its comparisons, and not at random. */
const CHECKING = ["constructor", "snapshot", "subscribe", "fork", "toScript", "free", "asOneAct"];

export function methodsOf(object) {
  if (object === Object.prototype) return [];
  const own = Object.entries(Object.getOwnPropertyDescriptors(object));
  const names = own.filter(([, { value }]) => typeof value === "function").map(([name]) => name);
  return [...names.filter((name) => !CHECKING.includes(name)), ...methodsOf(Object.getPrototypeOf(object))];
}

/** Arguments for each method, some of which the cluster must refuse. */
function argumentsFor(cluster, random) {
  const pick = (list) => list[random(list.length)];
  const { nodes, messages, time } = cluster.snapshot();
  const ids = nodes.map(({ id }) => id);
  const node = pick(ids);
  const other = 1 + random(7);
  const leader = cluster.leader ?? node;
  const held = messages.find(({ isHeld }) => isHeld);
  const message = pick([held, pick(messages)])?.id ?? messages[0]?.id ?? 0;
  const voters = nodes.find(({ id }) => id === leader).voters.map(BigInt);
  const side = ids.filter(() => random(3) === 0);
  return {
    act: pick([[`heartbeat ${node}`], [`crash ${node},9`], ["crash 9", time + 5_000], [`timeout ${node}`, 5]]),
    addMember: [other],
    compactLog: [node],
    crash: [other, pick([undefined, { actions: 1 }, { actions: 1, entries: 0 }, { writes: 1 }])],
    cut: [node, other],
    delay: [message, random(50_000)],
    deliver: [message],
    duplicate: [message],
    fireTimer: [node],
    freezeDisk: [node, random(4) === 0],
    hold: [message],
    lose: [message],
    mend: pick([[], [], [node, other]]),
    partition: [side, ids.filter((id) => !side.includes(id))],
    play: [random(3)],
    propose: [pick(["", `x = ${random(100)}`, `${random(100)} %\n🦀`]), pick([undefined, undefined, node])],
    proposeConfig: [leader, new ClusterConfig({ voters, nonVoters: [BigInt(other)] })],
    release: [message],
    removeMember: [other],
    restart: [nodes.find(({ role }) => role === "down")?.id ?? node],
    runUntil: [time + random(pick([5_000, 30_000, 200_000]))],
    seek: [Math.max(0, time + 30_000 - random(100_000))],
    seekLine: [Math.max(12, cluster.history.length - random(20)), pick([undefined, time])],
    setNodeOptions: [pick(OPTIONS), pick([undefined, other])],
    setSettings: [{ loss: random(50), disk: random(6_000) }],
    start: [other],
    startWitness: [8],
    step: [],
    transfer: [leader, other],
  };
}

/** Returns a cluster, and a function that chooses its next call. */
export function randomRun(seed) {
  const random = randomFrom(Math.imul(seed, 0x9e3779b9));
  const options = { nodes: 3 + random(3), witnesses: Number(seed % 5 === 0), seed, nodeOptions: OPTIONS[seed % 4] };
  const cluster = new Cluster(options, COUNTER);
  const names = [...methodsOf(cluster), ...Array(10).fill("runUntil"), "propose", "propose", "hold", "restart", "mend"];
  const nextCall = () => {
    const name = names[random(names.length)];
    return [name, argumentsFor(cluster, random)[name] ?? assert.fail(`add arguments for ${name}`)];
  };
  return { cluster, nextCall };
}

/** Returns whether the cluster has accepted a call. */
export function attempt(call) {
  try {
    call();
    return true;
  } catch (error) {
    if (error instanceof RangeError || error instanceof SyntaxError) return false;
    throw error;
  }
}

/**
 * Encodes snapshots, and keeps the fields that are `undefined`.
 * @param {unknown} snapshots
 */
export const toJson = (snapshots) => JSON.stringify(snapshots, (_, value) => value ?? null);
