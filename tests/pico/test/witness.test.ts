// The image of the witness. The test plays the servers, with frames as `core/service/src/witness/frame.rs` describes them.
import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32 } from "node:zlib";
import type { Port } from "../src/board.js";
import { Cluster } from "../src/cluster.js";
import { MS } from "../src/ring.js";
import { image } from "./image.js";

const CLUSTER = 2 ** 52;
const ID = 3;
const STORE = 2 ** 52 + 1;

const OFFER = 1;
const CALL = 3;
const REPLY = 5;

// The tags of `core/src/codec.rs`.
const REQUEST = 0x20;
const GRANTED = 0x22;
const APPEND = 0x23;
const APPENDED = 0x24;

/** Nanoseconds of a byte at 115,200 baud. */
const BYTE = 86_806;

const leb128 = (number: number): number[] =>
  number < 128 ? [number] : [128 + (number % 128), ...leb128(Math.floor(number / 128))];

/** The bytes on the serial link, in COBS. The checksum also covers the key. */
function frame(key: number[], content: number[]): number[] {
  const crc = Buffer.alloc(4);
  crc.writeUInt32LE(crc32(Uint8Array.from([...key.flatMap(leb128), ...content])));
  const runs = Buffer.from([...content, ...crc])
    .toString("latin1")
    .split("\0");
  return [0, ...runs.flatMap((run) => [run.length + 1, ...Buffer.from(run, "latin1")]), 0];
}

function message(kind: number, server: number, numbers: number[]): number[] {
  const bytes = numbers.flatMap(leb128);
  return frame([STORE, server], [kind, bytes.length, ...bytes]);
}

test("a witness keeps its vote and its position through power cuts, and answers fast", (t) => {
  const cluster = new Cluster(image("RAFTBARE_WITNESS_UF2"), 1, 31);
  const board = cluster.board(1);
  const received: [number[], number[]] = [[], []];
  board.onByte = (port, byte) => received[port].push(byte);
  const send = (port: Port, bytes: number[]): void =>
    bytes.forEach((byte, at) => board.receive(port, { byte }, cluster.now + (at + 1) * BYTE));
  const exchange = (port: Port, bytes: number[]): number[] => {
    send(port, bytes);
    cluster.until("a reply", () => received[port].length > 1 && received[port].at(-1) === 0);
    return received[port].splice(0);
  };
  const call = (port: Port, request: number[], reply: number[]): void =>
    assert.deepEqual(exchange(port, message(CALL, 0, request)), message(REPLY, port + 1, reply));
  const append = (index: number): void =>
    call(0, [APPEND, 1, 1, index, index, 0, 2 * index - 1, 0], [APPENDED, ID, 1, index, index, 0]);

  assert.match(cluster.ask(board, "status"), /^ok witness stopped /, "another program has left data");
  assert.equal(cluster.ask(board, "format yes"), "ok formatted");
  exchange(1, frame([0, 0], [OFFER, ...[CLUSTER, ID, STORE].flatMap(leb128)]));
  call(0, [REQUEST, 1, 1, 1, 0, 1], [GRANTED, ID, 1, 1]);
  cluster.powerOff(board);
  cluster.powerOn(board);
  assert.match(cluster.ask(board, "status"), / term 1 vote 1 /);
  send(1, message(CALL, 0, [REQUEST, 2, 1, 1, 0, 1]));
  cluster.run(100);
  assert.deepEqual(received[1], [], "there is no second vote");

  // More than a pair of sectors holds.
  const start = cluster.now;
  const count = 520;
  for (let index = 1; index <= count; index += 1) append(index);
  const rate = count / ((cluster.now - start) / MS / 1000);
  t.diagnostic(`${rate.toFixed(0)} positions a second`);
  assert.ok(rate > 150);

  cluster.powerOff(board);
  cluster.powerOn(board);
  cluster.tear(board, "erase");
  cluster.powerOn(board);
  assert.match(cluster.ask(board, "status"), /^ok witness 3 .* term 1 vote 1 last 1\/520 /);
});
