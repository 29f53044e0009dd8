// Members of the last release, which give no verdicts and ignore them, beside today's. See `bundle.mjs`.
import { copyOf, ids, priced, scenario, wait } from "../deployments.mjs";
import assert from "node:assert/strict";
import { Service } from "raftbare/service";
import { FIRST_DAY, LONG_TITLE, add, board, firstCards, firstDay, race, rollUnderUse } from "../task-board.mjs";
import { playFaults } from "../verdict-runs.mjs";
import * as released from "./released-service.mjs";

const OLD = { Class: released.Service };

for (const seed of [3, 4]) {
  scenario(`nodes change their release under faults, and no outcome changes, seed ${seed}`, (site) =>
    playFaults(site, seed, [Service, released.Service], false),
  );
}

scenario("servers roll forth, back and forth, with races and rejections after each restart", async (site) => {
  const three = await firstDay(site, OLD);
  let last = 100;
  const use = async () => {
    for (const id of ids) {
      await three.at(id).write(add(++last));
      await race(three, id, (id % 3) + 1, last);
      await assert.rejects(three.at(id).write(add(8, LONG_TITLE)), /too long/);
    }
    await wait(1_000);
  };
  for (const options of [{}, {}, OLD, OLD, {}]) await rollUnderUse(three, board(), options, use);
  assert.deepEqual(await firstCards(three), Array(3).fill(FIRST_DAY));
  assert.deepEqual([(await three.at(1).read()).cards.length, three.problems], [5, []]);
});

for (let delayMs = 0; delayMs < 8; delayMs += 1) {
  scenario(`a follower is upgraded ${delayMs} ms after a race has begun`, async (site) => {
    const three = await site.three(board(), [add(1)], OLD);
    const [writer, follower] = three.followers;
    await wait(1_000);
    const comment = { type: "comment", id: 1, text: "late" };
    const raced = [three.writeOrReject(three.leader, { type: "remove", id: 1 }), three.writeOrReject(writer, comment)];
    await wait(delayMs);
    await three.restart(follower, board({ version: 2 }));
    await Promise.all([...raced, wait(12_000)]);
    assert.deepEqual(await three.at(follower).read(), { cards: [] });
  });
}

scenario("a typo that comes with the upgrade erases no write that the release has confirmed", async (site) => {
  const machine = { initial: ["x".repeat(200_000)], apply: (items, { text }) => [...items, text] };
  const page = await site.standalone(machine, OLD);
  await page.write({ text: "a" });
  await wait(2_000);
  await page.write({ text: "b" });
  const disk = copyOf(site.disk("standalone"));
  const typo = { ...machine, apply: (items, { title }) => [...items, title.trim()] };
  const started = site.standalone(typo, { disk }).then((next) => next.read());
  await assert.rejects(started, /may have been confirmed before.*`rejectOnError: true`/);
  assert.deepEqual((await (await site.standalone(machine, { disk })).read()).slice(1), ["a", "b"]);
});

scenario("a page of the release is compared with today's server", async (site) => {
  const [server, page] = [await site.server(priced(3)), await site.page(priced(2), OLD)];
  await server.write(1);
  await wait(2_000);
  assert.deepEqual(await page.read(), [3]);
});

scenario("the release continues from the record of a standalone server with many visitors", async (site) => {
  const server = await site.standalone(priced(2));
  const visit = (service, session) => service.writeForClient(1, { session, number: 1, openFrom: 1 });
  for (let session = 1; session <= 300; session += 1) await visit(server, session);
  const old = await site.standalone(priced(3), { ...OLD, disk: copyOf(site.disk("standalone")) });
  assert.deepEqual(await visit(old, 300), Array(300).fill(2));
});
