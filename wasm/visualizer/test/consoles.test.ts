import { parseLog } from "raftbare/simulator";
import { expect, test } from "vitest";
import { BoardConsole } from "../src/engine/consoles.js";
import { Playback } from "../src/engine/playback.js";
import { notesBefore } from "../src/model/describe.js";
import { situation } from "../src/model/situation.js";
import { stageTable } from "../src/model/stage.js";

const REST = "settings 1/28 frames in 1 out 1";

test("a board is shown as its console describes it", () => {
  const board = new BoardConsole();
  expect(board.push("* leader of term 2\r\n* nod", 1)).toEqual([]);
  const [start] = board.push("e 2 starts in term 1 at 1/3\r\n", 5);
  expect(start).toMatchObject({
    at: 5,
    node: 2,
    did: "start",
    now: expect.stringMatching(/^2 follower t1 vote - commit 0 /),
  });
  const text = "* leader of term 2\n* 0/1 {1,2,3}\n* 1/3 put colour green\n* 2/5 put colour blue\n";
  const events = board.push(text, 9);
  expect(events.map(({ did, text }) => [did, text])).toEqual([
    ["note", ""],
    ["note", ""],
    ["note", "put colour green"],
    ["note", "put colour blue"],
  ]);
  const log = "snapshot {} log 0/0[config({1,2,3}) term(1) cmd term(2) cmd]";
  expect(events.at(-1)!.now).toBe(`2 leader t2 vote - commit 5 ${log}`);
  expect(parseLog(log).lastPosition).toMatchObject({ term: 2n, index: 5n });
});

test("a status line sets the state of a board, and events carry the state only when it changes", () => {
  const board = new BoardConsole();
  const status = `ok node 3 follower term 4 commit 9 applied 9 last 4/10 snapshot 2/7 ${REST}\n`;
  const [first] = board.push(status, 1);
  expect(first).toMatchObject({
    did: "start",
    now: "3 follower t4 vote - commit 9 snapshot {} log 2/7[term(4) cmd cmd]",
  });
  expect(board.push(status, 2)).toMatchObject([{ did: "note", text: "", now: undefined }]);
  expect(board.end(3)).toMatchObject([{ at: 3, node: 3, did: "crash" }]);
  expect(board.end(4)).toEqual([]);
  // The next status line shows that the board has restarted.
  expect(board.push(status, 5)).toMatchObject([{ did: "start" }]);
});

test("a board without a store says so", () => {
  const board = new BoardConsole();
  const [event] = board.push("ok node 1 frames in 0 out 0 up 5 ms: there is no store yet: `format`\n", 1);
  expect(event).toMatchObject({ node: 1, text: "has no store: type `format`" });
});

/** The response of a service to `status`, after an alarm about another board. */
const serviceStatus = (term: string, last: string): string =>
  `* node 3 is absent: check its power\r\n* this is node 2\r\n${term}* start power stack 9000\r\nok ${last}\r\n`;
const FOLLOWER = "follower applied 7 erases 0 state 1/4096 heap 1/9 members 1 2 3 degraded";

function shownRow(...responses: string[]): string {
  const board = new BoardConsole();
  const { servers, moment } = new Playback(
    responses.flatMap((text, at) => board.push(text, at)),
    notesBefore,
  );
  return stageTable(servers, moment, true)
    .rows.map(({ id, name, detail, value }) => `${id} ${name}; ${detail}; ${value}`)
    .join("\n");
}

test("a service is shown with its role, term and leader, and with nothing that it does not tell", () => {
  const follows = serviceStatus("* term 4 follows 1\r\n", FOLLOWER);
  expect(shownRow(follows, follows)).toBe("2 follower; term 4, follows 1; ?");
  expect(shownRow(follows, serviceStatus("* term 5\r\n", FOLLOWER))).toBe("2 follower; term 5, log unknown; ?");
  expect(shownRow(follows, serviceStatus("", "opening its store"))).toMatch(/^2 unknown/);
  expect(shownRow(follows, serviceStatus("", "stopped"))).toMatch(/^2 down/);
});

test("a follower alone names its leader, and loses its role when it no longer answers", () => {
  const playback = new Playback(
    new BoardConsole().push(serviceStatus("* term 4 follows 1\r\n", FOLLOWER), 0),
    notesBefore,
  );
  expect(situation(playback.servers, playback.moment).headline).toMatch(/^No leader is known.*follows node 1/);
  playback.append([{ at: 3_000_000, node: 3, did: "start", to: undefined, text: "", now: undefined }]);
  playback.seek(playback.length);
  expect(playback.moment.unknown!.roles).toContain(2);
});
