// A benchmark, which `cargo xtask npm --measure` runs: the times of writes with several tabs, and of a takeover.
import { test } from "node:test";
import { browser } from "./browser.mjs";
import { Browser, write } from "./tabs.mjs";

/** The sizes of the state in items, each of which has 100 bytes as JSON. */
const SIZES = [5, 1_000, 10_000, 110_000];
const ROUNDS = 15;

const median = (times) => Math.round(times.toSorted((a, b) => a - b)[times.length >> 1]);

/** Runs in a tab. Its commands replace the first item, so that the state keeps its size. */
async function startWith(size) {
  const initial = Array.from({ length: size }, (_, index) => `${index}`.padStart(97));
  const machine = { initial, apply: (items, text) => items.with(0, text) };
  globalThis.list = await Service.start({ name: "list", machine });
}

/** Runs in a tab. */
async function timeWrite(text) {
  const start = performance.now();
  await list.write(text);
  return performance.now() - start;
}

async function openTabs(t, count, size) {
  const site = await Browser.open(t);
  const tabs = [];
  while (tabs.length < count) {
    tabs.push(await site.blankTab());
    await tabs.at(-1).evaluate(startWith, size);
  }
  await write(tabs.at(-1), "first");
  return tabs;
}

for (const size of SIZES) {
  for (const count of [1, 2, 5]) {
    test(`${size / 10} kB in ${count} tabs`, async (t) => {
      const [tab] = await openTabs(t, count, size);
      const times = [];
      while (times.length < ROUNDS) times.push(await tab.evaluate(timeWrite, `${times.length}`));
      t.diagnostic(`a write in the first tab takes ${median(times)} ms`);
    });
  }
}

/** Runs in a tab. Writes in turn to a standalone service, and to the only member of a cluster, which stores commands. */
async function compareWithMember(size) {
  const initial = Array.from({ length: size }, (_, index) => `${index}`.padStart(97));
  const machine = { initial, apply: (items, text) => items.with(0, text) };
  const services = {
    standalone: await Service.start({ name: "standalone", machine }),
    member: await Service.start({ name: "member", machine, transport: messagePort({}) }),
  };
  await services.member.create();
  const times = { standalone: [], member: [] };
  for (let round = 0; round < 101; round += 1) {
    for (const [name, service] of Object.entries(services)) {
      const start = performance.now();
      await service.write(`${round}`);
      times[name].push(performance.now() - start);
      await service.read(); // This waits for the store.
    }
  }
  return times.standalone.map((time, round) => (100 * time) / times.member[round]);
}

for (const size of [5, 100, 600, 1_000]) {
  test(`storing a state of ${size / 10} kB`, async (t) => {
    const tab = await (await Browser.open(t)).blankTab();
    t.diagnostic(`a write takes ${median(await tab.evaluate(compareWithMember, size))} % of a member's time`);
  });
}

test("the tab with the node closes", async (t) => {
  const tabs = await openTabs(t, 6, SIZES[0]);
  const times = [];
  while (tabs.length > 1) {
    const start = performance.now();
    await tabs.pop().close();
    await write(tabs.at(-1), "next");
    times.push(performance.now() - start);
  }
  t.diagnostic(`the next write ends after ${median(times)} ms, in version ${browser.version()} of the browser`);
});
