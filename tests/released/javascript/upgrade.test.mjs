// @ts-check
// A rolling upgrade of three members from the last release, under writes, in simulated time. See `bundle.mjs`.
import { Disk, ended, ids, randomFrom, seedNodes, until, wait } from "../simulated.mjs";
import assert from "node:assert/strict";
import test from "node:test";
import * as today from "raftbare/service";
import * as released from "./released-service.mjs";

/** @typedef {import("raftbare/service").Service<string[], string>} Service */
/** @typedef {keyof typeof RELEASES} Release */
/** @typedef {"name" | "firstNodes"} Kind */

const RELEASES = { released, today };
/** A node takes a snapshot after 16 MiB at the latest, and keeps 1 MiB of the log. So it drops some of these commands. */
const BEYOND_LOG = 1_200;
const PADDING = " ".repeat(15_000);

/** The store and the process of a member. */
class Member {
  disk = new Disk();
  /** @type {Release} */
  release = "released";
  /** @type {Service | undefined} */
  service;
  /** @type {((packet: Uint8Array) => void) | undefined} */
  receive;
  /** The commands that its process has applied. @type {Set<string>} */
  applied = new Set();

  /** @param {number} id */
  constructor(id) {
    this.id = id;
  }
}

class Cluster {
  members = ids.map((/** @type {number} */ id) => new Member(id));
  /** Each confirmed command, with its position in the state that `write` has returned. @type {Map<string, number>} */
  confirmed = new Map();
  #written = 0;
  #kind;
  #random;

  /**
   * @param {Kind} kind
   * @param {number} seed
   */
  constructor(kind, seed) {
    this.#kind = kind;
    this.#random = randomFrom(seed);
  }

  /** @returns {Member[]} */
  get running() {
    return this.members.filter((/** @type {Member} */ member) => member.service !== undefined);
  }

  get leader() {
    return this.running.find(({ service }) => service?.status.role === "leader");
  }

  /**
   * Like a relay, it passes a packet to all others while it does not know the addressee.
   * @param {Member} member
   * @returns {import("raftbare/service").Transport}
   */
  #transport(member) {
    return {
      send: (to, packet) => {
        const others = this.running.filter((other) => other !== member);
        const known = others.filter(({ id, service }) => (service?.status.id ?? id) === to);
        if (member.service === undefined) return;
        for (const other of known.length > 0 ? known : others)
          setTimeout(() => other.receive?.(packet), 1 + this.#random(5));
      },
      listen: (receive) => {
        member.receive = receive;
        return () => {};
      },
    };
  }

  /**
   * @param {Member} member
   * @param {Release} release
   */
  async start(member, release) {
    const identity = this.#kind === "name" ? { name: "list", voteAfter: 0 } : { id: member.id, firstNodes: ids };
    const applied = new Set();
    /** @type {(items: string[], command: string) => string[]} */
    const apply = (items, command) => {
      applied.add(command.trimEnd());
      return [...items, command.trimEnd()];
    };
    const machine = { initial: [], apply };
    const options = { ...identity, machine, store: member.disk.store(), transport: this.#transport(member) };
    member.release = release;
    member.applied = applied;
    member.service = await ended(RELEASES[release].Service.start(options));
  }

  /** Cuts the power amid writes. @param {Member} member */
  async kill(member) {
    const { service } = member;
    member.service = undefined;
    member.receive = undefined;
    member.disk.store();
    await ended(service?.stop().catch(() => {}) ?? Promise.resolve());
  }

  /** @param {Service} service */
  async write(service, padding = "") {
    this.#written += 1;
    const command = `${this.#written}`;
    const state = await service.write(command + padding);
    assert.ok(state.includes(command));
    this.confirmed.set(command, state.indexOf(command));
  }

  /**
   * Writes until the member stops.
   * @param {Member} member
   */
  async keepWriting(member) {
    const { service } = member;
    while (service !== undefined && member.service === service) {
      // The outcome of a write that fails is unknown, so it may be applied once or never.
      await this.write(service).catch((error) => assert.equal(error.name, "ServiceError", error));
      await wait(this.#random(100));
    }
  }

  /** Waits until each running member has had a new write confirmed. */
  async writeAtEach() {
    await until(() => this.running.every(({ service }) => service?.status.leader !== undefined));
    await ended(Promise.all(this.running.flatMap(({ service }) => (service ? [this.write(service)] : []))));
  }

  /**
   * Replaces the process of a member. The others commit `missed` commands meanwhile.
   * @param {Member} member
   * @param {Release} release
   */
  async restart(member, release, missed = 0) {
    await this.kill(member);
    await until(() => this.leader !== undefined);
    const leader = this.leader?.service ?? assert.fail();
    const firstMissed = `${this.#written + 1}`;
    for (let done = 0; done < missed; done += 100)
      await ended(Promise.all(Array.from({ length: 100 }, () => this.write(leader, PADDING))));
    await this.start(member, release);
    void this.keepWriting(member);
    await this.writeAtEach();
    if (missed > 0) assert.ok(!member.applied.has(firstMissed), "the member has caught up without a snapshot");
  }

  /** Restarts leaders until a member of this release leads. @param {Release} release */
  async elect(release) {
    for (let attempt = 0; this.leader?.release !== release; attempt += 1) {
      assert.ok(attempt < 20, `no member of the release "${release}" becomes the leader`);
      const leader = this.leader ?? assert.fail();
      await this.restart(leader, leader.release);
    }
    await this.writeAtEach();
  }
}

for (const kind of /** @type {Kind[]} */ (["name", "firstNodes"])) {
  test(`members with \`${kind}\` lose and repeat no write in a rolling upgrade with a rollback`, async (t) => {
    const seed = Number(process.env.RAFTBARE_SEED ?? 1);
    seedNodes(t, seed);
    t.mock.method(console, "error", () => {}); // A node reports that its store has lost power.
    const cluster = new Cluster(kind, seed);
    const [first, second, third] = cluster.members;
    t.after(async () => {
      for (const member of cluster.running) await cluster.kill(member);
    });
    for (const member of cluster.members) await cluster.start(member, "released");
    if (kind === "name") {
      const service = first.service ?? assert.fail();
      await ended(service.create());
      await until(() => service.status.peers?.filter((peer) => peer.votes).length === 3);
    }
    for (const member of cluster.members) void cluster.keepWriting(member);
    await cluster.writeAtEach();

    // A released leader sends its snapshot to today's member.
    await cluster.restart(first, "today", BEYOND_LOG);
    await cluster.elect("released");
    await cluster.restart(second, "today");
    // Today's leader sends its snapshot to a released member.
    await cluster.restart(third, "released", BEYOND_LOG);
    await cluster.elect("today");
    // The rollback opens a store in which today's member has written a snapshot and a log.
    await cluster.restart(second, "released");
    await cluster.elect("released");
    await cluster.restart(second, "today");
    await cluster.restart(third, "today");

    const confirmed = [...cluster.confirmed];
    for (const { service } of cluster.running) {
      /** @type {string[]} */
      const state = await ended(service?.read());
      assert.equal(new Set(state).size, state.length, "a command was applied twice");
      for (const [command, position] of confirmed) assert.equal(state[position], command);
    }
    // Nodes compare checksums of their states in the background.
    await ended(wait(5_000));
    for (const { service } of cluster.running) assert.deepEqual(service?.status.problems, []);
  });
}
