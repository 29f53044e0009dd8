import { type Flight, ScriptWorld, parseAction, parseMessage } from "raftbare/simulator";
import { describe, expect, test } from "vitest";
import { progress } from "../src/engine/flight.js";
import { guarantees } from "../src/model/guarantees.js";
import { logTable } from "../src/model/log.js";
import { tallies } from "../src/model/majorities.js";
import { membership, currentConfig } from "../src/model/membership.js";
import { crashPointsOfActions } from "../src/model/crash-points.js";
import { flightKind, payloadText } from "../src/model/words.js";

function played(script: string): ScriptWorld {
  const world = new ScriptWorld();
  expect(world.step(script).failure).toBeUndefined();
  return world;
}

const NONE: ReadonlyMap<string, number> = new Map();

describe("the log table", () => {
  const diverged = played(
    [
      "restart 1,2 t3 vote - snapshot {} log 0/0[config({1,2,3}) term(1) cmd*2 term(3)]",
      "restart 3 t2 vote - snapshot {} log 0/0[config({1,2,3}) term(1) cmd term(2) cmd*2]",
      "cut 3<->1,2",
      "timeout 1",
      "settle",
    ].join("\n"),
  );

  test("shows terms, what is committed, and what differs from the leader", () => {
    const { rows, from, to, last } = logTable(diverged.servers, NONE, 24);
    expect([from, to, last]).toEqual([1, 6, 6]);
    const [guarantee, two, three] = rows;
    expect([guarantee!.isLeader, two!.isLeader]).toEqual([true, false]);
    expect([two!.match, guarantee!.match]).toEqual([6, undefined]);
    expect([...three!.cells.values()].map(({ term }) => term)).toEqual([0, 1, 1, 2, 2, 2]);
    expect([...three!.cells.values()].map(({ isDivergent }) => isDivergent)).toEqual([
      false,
      false,
      false,
      true,
      true,
      true,
    ]);
    expect([...guarantee!.cells.values()].map(({ isCommitted }) => isCommitted)).toEqual(Array(6).fill(true));
    expect(guarantee!.cells.get(6)!.kind).toBe("term");
  });

  test("shows a window of indexes that ends at the given index", () => {
    expect(logTable(diverged.servers, NONE, 2)).toMatchObject({ from: 5, to: 6 });
    expect(logTable(diverged.servers, NONE, 2, 3)).toMatchObject({ from: 2, to: 3, last: 6 });
    expect(logTable([], NONE, 2)).toMatchObject({ rows: [], from: 1, to: 0, last: 0 });
  });

  test("distinguishes memory and disk, and takes the next index as given", () => {
    const world = played("manual 1,2\nstart 1,2\nfound 1 {1,2}\ntake 1\nsettle\ntake 2\ndeliver\ntake 1\npropose 1 2");
    const [leader, follower] = logTable(world.servers, new Map([["1>2", 7]]), 24).rows;
    expect([...leader!.cells.values()].map(({ isUnstored }) => isUnstored)).toEqual([false, false, true, true]);
    expect([leader!.next, follower!.next]).toEqual([undefined, 7]);
  });

  test("marks replaced entries as unstored until the append is written", () => {
    diverged.step("mend\nmanual 3\ntimeout 1\ndeliver 1->3");
    const cells = () => [...logTable(diverged.servers, NONE, 24).rows[2]!.cells.values()];
    for (let round = 0; round < 5 && !cells().some(({ isUnstored }) => isUnstored); round += 1) {
      diverged.step("take 3\ndeliver 3->1\ndeliver 1->3");
    }
    expect(
      cells()
        .filter(({ isUnstored }) => isUnstored)
        .map(({ index }) => index),
    ).toEqual([4, 5, 6]);
    expect(diverged.step("take 3").failure).toBeUndefined();
    expect(cells().some(({ isUnstored, isDivergent }) => isUnstored || isDivergent)).toBe(false);
  });

  test("shows only the entries after the snapshot", () => {
    const world = played("start 1\nfound 1 {1}\npropose 1 3\nsnapshot 1\npropose 1");
    const [row] = logTable(world.servers, NONE, 24).rows;
    expect([row!.snapshot, row!.last, [...row!.cells.keys()]]).toEqual([5, 6, [6]]);
  });
});

describe("majorities", () => {
  test("of a candidate are its votes", () => {
    const { servers } = played("restart 1,2,3 t0 vote - snapshot {} log 0/0[config({1,2,3})]\ntimeout 2");
    const [tally] = tallies(servers, new Map([[2, { term: 1n, from: [2] }]]));
    expect(tally).toMatchObject({ who: 2, text: "Votes for 2 in term 1" });
    expect(tally!.majorities).toEqual([{ name: "voters", voters: [1, 2, 3], have: [2], needed: 2 }]);
  });

  test("are two in joint consensus, where members are leaving, staying or joining", () => {
    const world = played("start 1,2,3,4\nfound 1 {1,2,3}\nsettle\nhold\nconfig 1 {1,2,3}->{2,3,4}");
    const { majorities } = tallies(world.servers, new Map()).at(-1)!;
    expect(majorities.map(({ name, voters, have, needed }) => [name, voters, have, needed])).toEqual([
      ["old voters", [1, 2, 3], [1], 2],
      ["new voters", [2, 3, 4], [], 2],
    ]);
    const config = currentConfig(world.servers);
    expect([1n, 2n, 4n, 5n].map((id) => membership(config, id))).toEqual(["leaving", "voter", "joining", "non-member"]);
    expect(membership(undefined, 1n)).toBe("non-member");
  });
});

describe("the labels", () => {
  test("distinguish the kinds of messages", () => {
    const kinds = [
      "1 t1 #1 RequestVoteCall last 0/1",
      "1 t1 #1 RequestVoteReply granted",
      "1 t1 #1 AppendEntriesCall commit 2 prev 1/2[]",
      "1 t1 #1 AppendEntriesCall commit 2 prev 1/2[cmd]",
      "1 t1 #1 AppendEntriesReply last 1/2",
    ].map((text) => ({ type: "message", message: parseMessage(text) }) as const);
    expect(kinds.map(flightKind)).toEqual(["vote-call", "vote-reply", "heartbeat", "append", "reply"]);
    expect(payloadText(kinds[3]!)).toBe("Take 1 entry after 1/2 in term 1; all up to 2 is committed.");
  });

  test("list each crash point that leaves a different state", () => {
    const actions = [
      "SetElectionTimeout",
      "SaveCurrentTerm",
      "SaveVotedFor",
      "AppendLogEntries 1/2[cmd*4]",
      "SendMessage 1 2 t1 #1 RequestVoteReply granted",
    ];
    const choices = crashPointsOfActions(actions.map(parseAction));
    expect(choices.map(({ label, point }) => [label, point.actions ?? 0, point.entries])).toEqual([
      ["nothing more", 0, undefined],
      ["up to the term", 2, undefined],
      ["up to the vote", 3, undefined],
      ["1 of 4 entries", 3, 1],
      ["2 of 4 entries", 3, 2],
      ["3 of 4 entries", 3, 3],
      ["all entries", 4, undefined],
      ["all, and the answers are sent", 5, undefined],
    ]);
    expect(crashPointsOfActions([])).toHaveLength(1);
  });

  test("separate violations of figure 3 from other violations", () => {
    const broken = (property: string, isFatal: boolean) => ({ property, detail: "so", line: 3, isFatal });
    const { figure3, others } = guarantees([broken("Persist before send", false), broken("Log Matching", true)]);
    expect(figure3.filter((guarantee) => guarantee.broken).map(({ name }) => name)).toEqual(["Log Matching"]);
    expect(others.map(({ property }) => property)).toEqual(["Persist before send"]);
  });
});

test("the progress of a message is clamped between 0 and 1", () => {
  const flight = { sentAt: 100, arrivesAt: 200 } as Flight;
  expect([50, 150, 900].map((now) => progress(flight, now))).toEqual([0, 0.5, 1]);
});
