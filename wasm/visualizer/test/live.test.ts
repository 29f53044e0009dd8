import { expect, test } from "vitest";
import { Incoming, Live, lastLeaderChange } from "../src/engine/live.js";
import { notesBefore } from "../src/model/describe.js";

const start = (node: number, at: number): string =>
  `{"at":${at},"node":${node},"did":"start","now":"${node} follower t1 vote - commit 0 snapshot {} log 0/0[config({1,2})]"}\n`;
const VOTE = "1 t2 #1 RequestVoteCall last 0/1";

test("chunked events are sorted by time, and a late event does not move the time back", () => {
  const incoming = new Incoming();
  const text = start(1, 2_000_000) + start(2, 1_000_000);
  incoming.push(text.slice(0, 30), 0);
  expect(incoming.take(1_000)).toEqual([]);
  incoming.push(text.slice(30), 1_000);
  expect(incoming.take(1_100)).toEqual([]);
  expect(incoming.take(1_200).map(({ node, at }) => [node, at])).toEqual([
    [2, 0],
    [1, 1_000_000],
  ]);
  incoming.push(`{"at":1500000,"node":2,"did":"crash"}\n{"cut":[1]}\n`, 1_200);
  expect(incoming.take(1_400).map(({ did, at }) => [did, at])).toEqual([["crash", 1_000_000]]);
  expect(incoming.cut).toEqual(new Set([1]));
});

test("the explanation of the last leader change is only replaced by a newer or more complete one", () => {
  const after = (known: string, ...texts: string[]): string => {
    const incoming = new Incoming();
    for (const text of texts) incoming.push(`${JSON.stringify({ at: 1, node: 2, did: "note", text })}\n`, 0);
    return lastLeaderChange(known, incoming.take(1_000));
  };
  const first = "node 1 leads in term 1: the cluster is new";
  const causeUnknown = "node 2 took over in term 10: node 1 has not said why, so the cause is unknown so far";
  const causeKnown = "node 2 took over in term 10: node 1 handed over, because it was shut down";
  expect(after("", "cut off from the others")).toBe("");
  expect(after("", first, causeUnknown, "connected again")).toBe(causeUnknown);
  expect(after(causeUnknown, causeKnown, causeUnknown, first)).toBe(causeKnown);
});

test("new events do not move a rewound view, and each message is shown for 0.3 s", () => {
  const incoming = new Incoming();
  const read = (text: string) => {
    incoming.push(text, 0);
    return incoming.take(1_000);
  };
  const live = new Live(read(start(1, 0) + start(2, 0)), notesBefore);
  live.seekTime(0);
  live.append(
    read(
      `{"at":100000,"node":1,"did":"send","to":2,"message":"${VOTE}"}\n` +
        `{"at":100100,"node":2,"did":"receive","message":"${VOTE}"}\n` +
        `{"at":900000,"node":2,"did":"crash"}\n`,
    ),
  );
  expect(live.moment.now).toBe(0);
  expect([live.isAtEnd, live.isOver]).toEqual([false, false]);
  live.runTo(250_000);
  const [flight] = live.moment.flights.values();
  expect(flight).toMatchObject({ from: 1, to: 2, sentAt: 100_000, arrivesAt: 400_000, isLost: false });
  live.runTo(1_000_000);
  expect(live.moment.flights.size).toBe(0);
  expect([...live.moment.outline].map(([id, node]) => [id, node?.role])).toEqual([
    [1, "follower"],
    [2, undefined],
  ]);
  live.cut = new Set([2]);
  expect([live.isCut(1, 2), live.isCut(1, 1)]).toEqual([true, false]);
});

test("entries that are not on the disk yet are shown", () => {
  const incoming = new Incoming();
  incoming.push(
    `${start(1, 0)}{"at":5,"node":1,"did":"note","durable":0}\n{"at":9,"node":1,"did":"note","durable":1}\n`,
    0,
  );
  const live = new Live(incoming.take(1_000), notesBefore);
  const stored = (time: number): bigint => {
    live.seekTime(time);
    return live.servers[0]!.disk.log.lastPosition.index;
  };
  expect([stored(0), stored(5), stored(9)]).toEqual([1n, 0n, 1n]);
});
