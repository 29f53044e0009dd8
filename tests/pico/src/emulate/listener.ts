import { MessageChannel, Worker, receiveMessageOnPort } from "node:worker_threads";
import type { Board } from "../board.js";
import { MS, type Ring } from "../ring.js";
import type { FromSockets, Setup, ToSockets } from "./sockets.js";

/** A host that has fallen further behind does not make up for it, because the boards' timers would then race. */
const MAX_LAG_MS = 200;
const FLUSH_MS = 100;
const START_TIMEOUT_MS = 30_000;

function sleep(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

/** Offers the console of each board on a TCP port of this machine, and holds the boards back to real time. */
export class Listener {
  /** The real time that the boards have lost, because the host is too slow. */
  lostMs = 0;
  private readonly worker: Worker;
  private readonly channel;
  /** The time of the host that stands for the emulated time 0, in milliseconds. */
  private origin: number;
  /** The emulated time of the last update. */
  private updated = 0;

  /** Throws if a port cannot be opened. */
  constructor(
    private readonly cluster: Ring,
    firstPort: number,
  ) {
    const { port1, port2 } = new MessageChannel();
    const setup: Setup = { firstPort, boards: cluster.boards.length, channel: port2 };
    this.channel = port1;
    this.worker = new Worker(new URL("./sockets.js", import.meta.url), { workerData: setup, transferList: [port2] });
    this.worker.unref();
    this.awaitPorts();
    const tellPower = ({ id }: Board, hasPower: boolean): void => this.send({ board: id, hasPower });
    const { onPower } = cluster;
    cluster.onPower = (board) => {
      onPower(board);
      if (!board.hasPower) tellPower(board, false);
    };
    for (const board of cluster.boards) {
      board.onBoot = () => tellPower(board, true);
      board.onConsoleBytes = (bytes) => this.send({ board: board.id, bytes: bytes.slice() });
    }
    this.origin = performance.now();
  }

  /** Call this after each step of time. */
  update(): void {
    const { now } = this.cluster;
    if (now - this.updated < MS) return;
    this.updated = now;
    const ahead = this.origin + now / MS - performance.now();
    if (ahead > 0) sleep(ahead);
    const lost = Math.max(0, -ahead - MAX_LAG_MS);
    this.origin += lost;
    this.lostMs += lost;
    for (let message = this.receive(); message !== undefined; message = this.receive()) {
      if ("bytes" in message) this.cluster.board(message.board).writeConsole(message.bytes);
    }
  }

  /** Lets the last output reach its readers, and closes the ports. */
  close(): void {
    sleep(FLUSH_MS);
    void this.worker.terminate();
  }

  private awaitPorts(): void {
    const deadline = performance.now() + START_TIMEOUT_MS;
    for (; performance.now() < deadline; sleep(5)) {
      const message = this.receive();
      if (message === undefined) continue;
      if ("bytes" in message) this.cluster.board(message.board).writeConsole(message.bytes);
      else if (message.error === undefined) return;
      else throw new Error(message.error);
    }
    throw new Error("the ports of --listen have not opened: try again");
  }

  private receive(): FromSockets | undefined {
    return receiveMessageOnPort(this.channel)?.message;
  }

  private send(message: ToSockets): void {
    this.channel.postMessage(message);
  }
}
