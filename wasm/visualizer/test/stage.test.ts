import { describe, expect, test } from "vitest";
import type { Run } from "../src/engine/run.js";
import { type Coordinates, arc, polygon, termColour } from "../src/model/geometry.js";
import { cellColumns, indexLabels, layOut, rowY } from "../src/model/layout.js";
import { partitionLabel } from "../src/model/partition.js";
import { situation } from "../src/model/situation.js";
import { stageTable, stageText } from "../src/model/stage.js";
import { type Token, type Trip, placeTokens, route } from "../src/model/traffic.js";
import { runningCluster } from "./tools.js";

function values(run: Run): (string | undefined)[] {
  return stageTable(run.servers, run.moment, false).rows.map(({ value }) => value);
}

function runFor(run: Run, ms: number): void {
  run.runTo(run.moment.now + ms * 1_000);
}

describe("the layout", () => {
  const stageSizes = [
    [1_800, 760],
    [1_140, 480],
    [560, 470],
    [374, 490],
    [374, 230],
  ] as const;

  test.each(stageSizes)(
    "has room for up to nine nodes and their links in %i by %i pixels",
    (pixelWidth, pixelHeight) => {
      for (let count = 1; count <= 9; count += 1) {
        const layout = layOut(pixelWidth, pixelHeight, count);
        const { width, height, radius, rowHeight, nodeX, log, value, powerX, network } = layout;
        expect([width * layout.scale, height * layout.scale]).toEqual([
          expect.closeTo(pixelWidth),
          expect.closeTo(pixelHeight),
        ]);
        expect(rowY(layout, count - 1) + rowHeight / 2).toBeLessThanOrEqual(height);
        expect(2 * radius).toBeLessThan(rowHeight);
        const edges = [0, network.x, nodeX - radius, nodeX + radius, log.x, log.x + log.width, value.x, powerX, width];
        expect(edges).toEqual(edges.toSorted((one, other) => one - other));
        const corners = route(layout, { caller: 0, callee: count - 1, isResponse: false }, count);
        expect(Math.min(...corners.map(({ x }) => x))).toBeGreaterThanOrEqual(network.x);
      }
    },
  );

  test("shows the newest entries that fit, and gives commands more room", () => {
    const layout = layOut(374, 490, 5);
    const bare = { command: 0, caption: 0 };
    const named = { command: 5, caption: 0 };
    const [plain, command] = cellColumns(layout, [bare, named]);
    expect(command!.width).toBeGreaterThan(plain!.width);
    expect(cellColumns(layout, Array(12).fill(bare))).toHaveLength(12);
    const columns = cellColumns(layout, Array(12).fill(named));
    expect(columns).toHaveLength(4);
    expect(columns.at(-1)!.x + columns.at(-1)!.width).toBeCloseTo(layout.log.x + layout.log.width);
  });

  test("leaves out the indexes that would touch each other or a title", () => {
    const labelled = (width: number, first: number): number[] => {
      const layout = layOut(width, 490, 3);
      const columns = cellColumns(layout, Array(13).fill({ command: 0, caption: 0 }));
      return indexLabels(layout, new Map(columns.map((column, at) => [first + at, column]))).map(([index]) => index);
    };
    expect(labelled(1_140, 101)).toHaveLength(13);
    expect(labelled(374, 11)).toEqual([12, 14, 16, 18, 20, 22]);
    expect(labelled(374, 10_001)).toEqual([10_006, 10_011]);
  });

  /** The messages of a broadcast, or the responses to it. */
  function broadcast(caller: number, count: number, share: number, isResponse: boolean): Trip[] {
    const callees = [...Array(count).keys()].filter((row) => row !== caller);
    return callees.map((callee) => ({
      caller,
      callerId: caller + 1,
      callee,
      isResponse,
      share,
      word: isResponse ? "yes" : "vote?",
    }));
  }

  function overlap(one: Token, other: Token): boolean {
    return Math.abs(one.x - other.x) < (one.width + other.width) / 2 && Math.abs(one.y - other.y) < one.height;
  }

  test.each(stageSizes)(
    "keeps messages apart, and out of the rows of other nodes, in %i by %i pixels",
    (width, height) => {
      for (const count of [3, 5, 7, 9]) {
        const layout = layOut(width, height, count);
        for (let caller = 0; caller < count; caller += 1) {
          for (let share = 0; share <= 1; share += 0.25) {
            // Two rival candidates, with their requests and the responses.
            const trips = [false, true].flatMap((isResponse) => [
              ...broadcast(caller, count, share, isResponse),
              ...broadcast((caller + 1) % count, count, 0.5, isResponse),
            ]);
            const tokens = placeTokens(layout, trips);
            const misplaced = tokens.filter((token, at) => {
              const isInRow =
                Math.abs(token.y - rowY(layout, trips[at]!.callee)) + token.height / 2 <= layout.rowHeight / 2;
              const isInFront = token.x >= token.width / 2 && token.x + token.width / 2 < layout.nodeX - layout.radius;
              return !isInRow || !isInFront || tokens.some((other) => other !== token && overlap(token, other));
            });
            expect(misplaced).toEqual([]);
          }
        }
      }
    },
  );

  test.each(stageSizes)(
    "moves a word along an arrow from its sender to its receiver in %i by %i pixels",
    (width, height) => {
      const layout = layOut(width, height, 7);
      const rowAt = ({ y }: Coordinates): number => Math.floor((y - layout.top) / layout.rowHeight);
      for (const isResponse of [false, true]) {
        const trips = broadcast(2, 7, 0.2, isResponse);
        const early = placeTokens(layout, trips);
        const late = placeTokens(layout, broadcast(2, 7, 0.8, isResponse));
        for (const [at, trip] of trips.entries()) {
          const corners = route(layout, trip, 7);
          const [start, end] = [corners[0]!, corners.at(-1)!];
          expect([rowAt(start), rowAt(end)]).toEqual(isResponse ? [trip.callee, 2] : [2, trip.callee]);
          expect(early[at]).toMatchObject({ text: isResponse ? "yes to 3" : "vote?", y: (isResponse ? start : end).y });
          expect(Math.sign(late[at]!.x - early[at]!.x)).toBe(isResponse ? -1 : 1);
        }
      }
    },
  );

  test("keeps messages on their lane if they are too many to separate", () => {
    const layout = layOut(1_140, 480, 5);
    const trips = Array.from({ length: 60 }, () => broadcast(0, 2, 0.5, false)[0]!);
    for (const { x, text } of placeTokens(layout, trips)) {
      expect(text).toBeUndefined();
      expect(x).toBeGreaterThan(layout.network.x);
      expect(x).toBeLessThan(layout.network.x + layout.network.width);
    }
  });

  test("keeps a burst of the client's commands apart, and the foremost command readable", () => {
    const command = { caller: undefined, callerId: undefined, callee: 0, isResponse: false };
    const trips = [1, 2, 3, 4, 5, 6].map((at) => ({ ...command, share: 1 - at / 10, word: `x = 1${at}` }));
    const tokens = placeTokens(layOut(1_140, 480, 5), trips);
    expect(tokens[0]!.text).toBe("x = 11");
    expect(tokens.slice(1).filter((token, at) => overlap(token, tokens[at]!))).toEqual([]);
  });

  test.each(["snapshot", "11 entries", "‖ x = 17"])("has room for %s on a phone", (word) => {
    const trip = { ...broadcast(0, 2, 0.5, false)[0]!, word };
    expect(placeTokens(layOut(374, 490, 3), [trip])[0]!.text).toBe(word.replace(" = ", "="));
  });

  test("keeps a word readable among many heartbeats", () => {
    const [word] = broadcast(0, 2, 0.5, false);
    const hearts = Array.from({ length: 20 }, (_, at) => ({ ...word!, share: at / 20, word: undefined }));
    expect(placeTokens(layOut(374, 490, 3), [word!, ...hearts])[0]!.text).toBe("vote?");
  });

  test("gives each of the first twelve terms its own colour", () => {
    const colours = Array.from({ length: 12 }, (_, term) => termColour(term));
    expect(new Set(colours).size).toBe(12);
  });

  test("draws arcs and polygons", () => {
    expect(arc({ x: 0, y: 0 }, 10, 0)).toBe("");
    expect(arc({ x: 0, y: 0 }, 10, 0.25)).toBe("M 0 -10 A 10 10 0 0 1 10 0");
    expect(arc({ x: 0, y: 0 }, 10, 0.75)).toBe("M 0 -10 A 10 10 0 1 1 -10 0");
    expect(polygon({ x: 0, y: 0 }, 10, 4)).toBe("0,-10 10,0 0,10 -10,0");
  });
});

describe("the value of a node", () => {
  test("is set at once in a cluster of one", () => {
    const run = runningCluster(1, 500_000);
    run.propose(1, ["x = 7", "x = 8"]);
    runFor(run, 10);
    expect(values(run)).toEqual(["x = 8"]);
  });

  test("is never an overwritten command, not even when a snapshot hides its index", () => {
    const run = runningCluster(3, 500_000);
    const stale = run.cluster.leader!;
    const others = [1, 2, 3].filter((id) => id !== stale);
    run.propose(stale, ["x = 7"]);
    runFor(run, 100);
    run.cluster.partition([stale], others);
    run.propose(stale, ["x = 8"]);
    runFor(run, 1_000);
    run.act([`propose ${run.cluster.leader}`]);
    runFor(run, 100);
    for (const id of others) run.cluster.compactLog(id);
    run.cluster.mend();
    runFor(run, 500);
    expect(run.servers.map(({ node }) => node!.log.snapshotPosition.index)).toEqual([5n, 5n, 5n]);
    expect(values(run)).toEqual(["x = 7", "x = 7", "x = 7"]);
  });

  test("is lost in a crash, and returns with the leader's next heartbeats", () => {
    const run = runningCluster(3, 500_000);
    const follower = (run.cluster.leader! % 3) + 1;
    run.propose(run.cluster.leader!, ["x = 7"]);
    runFor(run, 100);
    run.cluster.crash(follower);
    expect(stageText(stageTable(run.servers, run.moment, false).rows, false)).toContain(`${follower} is down`);
    run.cluster.restart(follower);
    expect(values(run)[follower - 1]).toBeUndefined();
    runFor(run, 100);
    expect(stageText(stageTable(run.servers, run.moment, false).rows, false)).toContain(
      `${follower} is follower in term 1, has x = 7`,
    );
  });
});

test("the headline leads a newcomer from the first value through a crash to the loss of the majority", () => {
  const run = runningCluster(5, 500_000, { seed: 11 });
  /** The sentences of the next simulated second, each with its suggestion. */
  const headlines = (): string[] => {
    const all = Array.from({ length: 1_000 }, () => {
      const { headline, suggests = "" } = situation(run.servers, run.moment);
      runFor(run, 1);
      return `${headline} ${suggests}`.trimEnd();
    });
    return [...new Set(all)];
  };
  run.send(5, "x = 7");
  expect(headlines()).toEqual([
    "The client sends x = 7 to node 5, the leader.",
    "The leader copies x = 7, and waits for a majority.",
    "A majority has x = 7, so the client gets its answer.",
    "All 5 nodes agree on x = 7. What if the leader crashes? crash",
  ]);
  run.cluster.crash(5);
  const after = headlines();
  const next = run.cluster.leader!;
  expect(after).toEqual([
    "There is no leader. The first node whose timer runs out will ask for votes.",
    `Node ${next} asks for votes. A leader needs a majority of the whole cluster.`,
    `Node ${next} is elected, and first commits an entry of its own term.`,
    `Node ${next} leads now, and x = 7 is still there. Send a new value! send`,
  ]);
  run.send(next, "x = 8");
  expect(headlines().at(-1)).toBe("The others agree on x = 8, without node 5. restart");
  for (const id of [1, 2, 3, 4].filter((id) => id !== next).slice(2)) run.cluster.crash(id);
  run.cluster.crash(next);
  expect(headlines()).toEqual(["With 2 of 5 nodes there is no majority: nothing changes until more are back. restart"]);
});

test.each<[string, string[], (run: Run) => void]>([
  ["its leader crashes", [], (run) => run.cluster.crash(5)],
  ["the leader's own disk is frozen", ["options * asynchronous", "#: stick 5"], () => {}],
  ["only a deposed leader is left", ["cut 5<->*"], (run) => run.act([`crash ${run.cluster.leader}`, "mend"])],
])("no headline names an older value than a confirmed write, when %s", (_, before, afterCommit) => {
  const run = runningCluster(5, 500_000, { seed: 11 });
  run.propose(5, ["x = 7"]);
  runFor(run, 200);
  run.act(before);
  runFor(run, 1_000);
  run.propose(run.cluster.leader!, ["x = 8"]);
  while (run.moment.requests.at(-1)!.status !== "committed") run.step();
  afterCommit(run);
  for (let steps = 0; steps < 300; steps += 1) {
    expect(situation(run.servers, run.moment).headline).not.toContain("x = 7");
    run.step();
  }
});

test("the headline says at once that the leader is cut off from the majority", () => {
  const run = runningCluster(5, 500_000, { seed: 11 });
  const headline = () => situation(run.servers, run.moment, (from, to) => run.isCut(from, to)).headline;
  run.cluster.partition([1, 2], [3, 4, 5]);
  expect(headline()).not.toContain("cut off");
  run.cluster.partition([1, 2, 3], [4, 5]);
  expect(headline()).toMatch(/^Node 5 .*cut off/);
});

test.each([
  ["crash 1", "restart 1"],
  ["cut 1<->*", "mend"],
])("after `%s` and `%s`, the headline says that the node catches up, and not that a client waits", (fault, repair) => {
  const run = runningCluster(5, 500_000, { seed: 11 });
  run.act([fault]);
  run.propose(5, ["x = 7"]);
  runFor(run, 100);
  run.act([repair]);
  expect(situation(run.servers, run.moment).headline).toBe("Node 1 must catch up with the leader, which has x = 7.");
});

test("a message has no sender's badge beside a number", () => {
  const request = { caller: 3, callerId: 4, callee: 0, isResponse: false, share: 0.5 };
  const badgeOf = (word: string) => placeTokens(layOut(1_140, 480, 5), [{ ...request, word }])[0]!.badge;
  expect(["x = 7", "2 entries", "vote?"].map(badgeOf)).toEqual([undefined, undefined, 4]);
});

test("a narrow stage distinguishes a node in a minority from an isolated node", () => {
  expect(partitionLabel([1, 3, 5], 5, true)).toBe("cut: 1,3,5");
  expect(partitionLabel([1, 2, 3, 5], 5, true)).toBe("cut off");
  expect(partitionLabel([1, 2, 3, 4, 5], 9, true)).toBe("5 links cut");
});
