// Ordinary edits of a task board are deployed by rolling restarts, in simulated time. No earlier outcome changes.
import { ids, scenario, wait } from "./deployments.mjs";
import assert from "node:assert/strict";
import { describe } from "node:test";
import { FIRST_DAY, LONG_TITLE, add, board, firstCards, firstDay, rollUnderUse } from "./task-board.mjs";

const withLabels = (state, version) =>
  version < 2 ? { cards: state.cards.map((card) => ({ ...card, labels: [] })) } : state;

describe("no write fails, and the cards stay as they were, with", () => {
  for (const [name, edit] of Object.entries({
    "a new command": { version: 2, more: { clear: () => ({ cards: [] }) } },
    "a new field and `load`": { version: 2, card: { labels: [] }, load: withLabels },
    "a message for a race": { explainsRace: true },
    "a stricter limit behind `context.version`": { version: 2, limit: ({ version }) => (version < 2 ? 3 : 2) },
    "longer titles": { maxTitle: 80 },
    "longer titles in a new version": { maxTitle: 80, version: 2 },
    "a higher limit in a new version": { limit: () => 5, version: 2 },
  })) {
    scenario(name, async (site) => {
      const three = await firstDay(site);
      let last = 100;
      const writeAtEach = async () => {
        for (const id of ids) await three.at(id).write(add(++last));
      };
      for (let round = 0; round < 2; round += 1) await rollUnderUse(three, board(edit), {}, writeAtEach);
      assert.deepEqual(await firstCards(three), Array(3).fill(FIRST_DAY));
      for (const { cards } of await three.states()) assert.equal(cards.at(-1).id, last);
    });
  }
});

scenario("followers with a stricter rule take the state of a leader that has accepted a command", async (site) => {
  const three = await site.three(board(), []);
  await three.restart(1, board({ maxTitle: 80 }));
  for (await three.at(1).read(); three.at(1).status.role !== "leader"; await wait(1_000)) {
    site.relay.cut.add(three.at(1).status.leader);
    await wait(3_000);
    site.relay.cut.clear();
  }
  await three.at(1).write(add(1, LONG_TITLE));
  await wait(15_000);
  assert.deepEqual(await firstCards(three), Array(3).fill("1 todo"));
});

scenario("a follower sends a command that needs a write which another server has just confirmed", async (site) => {
  const three = await site.three(board(), []);
  const follower = three.followers[0];
  site.relay.delayOf = (_, to) => (to === follower ? 20 : 1);
  await three.at(three.leader).write(add(1));
  assert.deepEqual(three.at(follower).state.cards, []);
  const { cards } = await three.at(follower).write({ type: "comment", id: 1, text: "hello" });
  assert.deepEqual(cards[0].comments, ["hello"]);
});
