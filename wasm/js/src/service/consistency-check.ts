import type { MachineState } from "./machine.js";
import type { Status } from "./status.js";
import type { Transport } from "./transport.js";
import type { NodeView } from "./view.js";

/** The checksum of a state after a log entry, in a version of the application. */
interface Point {
  readonly index: number;
  readonly version: number;
  readonly value: number;
}

/**
 * The header is that of `wasm/src/service/packet.rs`, with the cluster ID, and a kind that the engine ignores.
 */
const [FORMAT, CHECKSUM] = [0x72, 20];
const [TO, FROM, CLUSTER, KIND, INDEX, VERSION, VALUE, PACKET_BYTES] = [1, 9, 17, 25, 26, 34, 38, 42];

/** Writes have paused if no entry was applied for this long. */
const STEP_MS = 250;
/** While writes never pause, nodes meet at the multiples of this index. */
const CHECKPOINT_ENTRIES = 1_000;
/** Packets can be lost, so the newest checksum is sent again after this time. */
const REPEAT_MS = 5_000;
/** After a checksum, the next one waits 10 seconds for each megabyte of the state. */
const BYTES_PER_MS = 100;
/** How many checksums a node keeps for the peers that lag. */
const MAX_POINTS = 8;

const DETERMINISM = "`apply` must use no clock, no random numbers and no outside variables";
const REPLAY_DIFFERS = `a replay gives another state, and so can a restart: ${DETERMINISM}, and \`load\` must restore the whole state`;

/**
 * Finds out whether this node's state differs from that of other nodes, or from a replay. It only reports.
 *
 * The leader exchanges checksums with each member. They are comparable only at the same index and in the same version.
 */
export class ConsistencyCheck<State, Command> {
  readonly #machine: MachineState<State, Command>;
  readonly #transport: Transport;
  readonly #view: () => NodeView;
  /** The newest checksums of this node, the oldest first. */
  #own: Point[] = [];
  /** The last checksum of each peer. */
  readonly #received = new Map<number, Point>();
  /** The peers whose last comparable checksum has differed. */
  readonly #differing = new Set<number>();
  #hasReplayDiffered = false;
  #peers: readonly number[] = [];
  /** The applied index at the last step. */
  #applied = 0;
  /** The applied index at the last checksum. */
  #measured = 0;
  #nextStepMs = 0;
  #nextChecksumMs = 0;
  #nextSendMs = 0;
  /** For the status. */
  problems: readonly string[] = [];

  constructor(machine: MachineState<State, Command>, transport: Transport, view: () => NodeView) {
    this.#machine = machine;
    this.#transport = transport;
    this.#view = view;
  }

  /** Called after each command. */
  onCommand(index: number, nowMs: number): void {
    if (index % CHECKPOINT_ENTRIES === 0) this.#measure(index, nowMs);
  }

  /** Called after each run of the event loop. */
  step(applied: number, { leader, isOutdated }: Status, nowMs: number): void {
    if (nowMs < this.#nextStepMs || isOutdated) return;
    this.#nextStepMs = nowMs + STEP_MS;
    const view = this.#view();
    const others = view.members.map(({ id }) => id).filter((id) => id !== view.id);
    if (leader !== undefined) this.#peers = leader === view.id ? others : [leader];
    if (applied === this.#applied) {
      this.#hasReplayDiffered ||= this.#machine.replayDiffers();
      this.#measure(applied, nowMs);
    }
    this.#applied = applied;
    this.#send(view, nowMs);
    this.#compare();
    this.#report();
  }

  #measure(index: number, nowMs: number): void {
    const { own: version, current } = this.#machine.versions;
    // Until a version takes effect, `load` may have converted the state on only some of the nodes.
    if (this.#peers.length === 0 || index === this.#measured || nowMs < this.#nextChecksumMs || current !== version)
      return;
    const { value, length } = this.#machine.checksum();
    this.#measured = index;
    this.#nextChecksumMs = nowMs + length / BYTES_PER_MS;
    if (value === undefined) return;
    this.#own = [...this.#own.slice(1 - MAX_POINTS), { index, version, value }];
    this.#nextSendMs = 0;
  }

  #send({ id, cluster }: NodeView, nowMs: number): void {
    const point = this.#own.at(-1);
    if (point === undefined || nowMs < this.#nextSendMs) return;
    this.#nextSendMs = nowMs + REPEAT_MS;
    for (const peer of this.#peers) {
      const packet = new DataView(new ArrayBuffer(PACKET_BYTES));
      packet.setUint8(0, FORMAT);
      packet.setBigUint64(TO, BigInt(peer), true);
      packet.setBigUint64(FROM, BigInt(id), true);
      packet.setBigUint64(CLUSTER, BigInt(cluster), true);
      packet.setUint8(KIND, CHECKSUM);
      packet.setBigUint64(INDEX, BigInt(point.index), true);
      packet.setUint32(VERSION, point.version, true);
      packet.setUint32(VALUE, point.value, true);
      this.#transport.send(peer, new Uint8Array(packet.buffer));
    }
  }

  /** Takes the checksum from a packet, and ignores all other packets. */
  receive(bytes: Uint8Array): void {
    if (bytes[0] !== FORMAT || bytes[KIND] !== CHECKSUM || bytes.length < PACKET_BYTES) return;
    const packet = new DataView(bytes.buffer, bytes.byteOffset);
    const number = (at: number): number => Number(packet.getBigUint64(at, true));
    const { id, cluster } = this.#view();
    if (number(TO) !== id || number(CLUSTER) !== cluster || !this.#peers.includes(number(FROM))) return;
    const [version, value] = [packet.getUint32(VERSION, true), packet.getUint32(VALUE, true)];
    this.#received.set(number(FROM), { index: number(INDEX), version, value });
  }

  #compare(): void {
    for (const [peer, { index, version, value }] of this.#received) {
      const own = this.#own.find((point) => point.index === index && point.version === version);
      if (!this.#peers.includes(peer)) {
        this.#received.delete(peer);
        this.#differing.delete(peer);
      } else if (own?.value === value) {
        this.#differing.delete(peer);
      } else if (own !== undefined) {
        this.#differing.add(peer);
      }
    }
  }

  #report(): void {
    const problems = [...this.#differing].map(
      (id) => `the state differs from that of node ${id}: all nodes need the same \`apply\`, and ${DETERMINISM}`,
    );
    if (this.#hasReplayDiffered) problems.push(REPLAY_DIFFERS);
    for (const problem of problems) {
      if (!this.problems.includes(problem)) console.warn(`raftbare: ${problem}`);
    }
    this.problems = problems;
  }
}
