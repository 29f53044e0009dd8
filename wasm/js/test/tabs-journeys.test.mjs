// A user opens tabs, writes, leaves, goes back, reloads and closes, while the site is deployed without a new `version`.
// A seed selects the steps, but not their timing. `RAFTBARE_SEED` repeats one journey.
import assert from "node:assert/strict";
import { test } from "node:test";
import { TIMEOUT } from "./browser.mjs";
import { randomFrom } from "./random.mjs";
import { Browser, bundle, isHost, read } from "./tabs.mjs";
import { here, serve, until } from "./tools.mjs";

const { RAFTBARE_SEED, RAFTBARE_LONG } = process.env;
/** Both journeys have steps of each kind, and go back to a cached old page while a new page is open. */
const SHORT_RUN = [20, 288];
const SEEDS = RAFTBARE_SEED ? [Number(RAFTBARE_SEED)] : [...SHORT_RUN, ...(RAFTBARE_LONG ? [1, 2, 16, 19] : [])];
const STEPS = 30;
const MAX_TABS = 3;

const library = await bundle('import { Service } from "raftbare/service"; globalThis.Service = Service;');

/** Like a reducer, `apply` ignores the commands of later deployments. A command without `since` is as old as the site. */
const pageOf = (deployment) => `<!doctype html><body><script src="/library.js"></script><script>
  const apply = (items, { text, since }) => (since > ${deployment} ? items : [...items, text]);
  const add = (text) => list.write({ text, since: ${deployment} });
  Service.start({ name: "list", machine: { initial: [], apply } }).then((list) => Object.assign(globalThis, { list }));
</script>`;

/** Waits until the service of the page with this query runs. An evaluation can fail during a navigation. */
const arrive = (page, query) =>
  until(() => page.evaluate((search) => location.search === search && "list" in globalThis, query).catch(() => false));

class Journey {
  #pages = { "/index.html": pageOf(0), "/library.js": library, "/favicon.ico": "" };
  #browser;
  #address;
  #count = 0;
  /** The texts that must be in the list. */
  #expected = [];
  /** Each tab has its `page`, and the queries of its `history`. */
  tabs = [];

  static async begin(t) {
    const journey = new Journey();
    journey.#address = `${await serve(t, here, { pages: journey.#pages })}/index.html`;
    journey.#browser = await Browser.open(t, { address: journey.#address });
    return journey;
  }

  #unique(prefix) {
    this.#count += 1;
    return `${prefix}${this.#count}`;
  }

  /** Returns the text for a write that no page awaits. */
  #lastWords(mustBeKept = this.tabs.length > 1) {
    const text = this.#unique("unawaited ");
    if (mustBeKept) this.#expected.push(text);
    return text;
  }

  deploy() {
    this.#pages["/index.html"] = pageOf(this.#unique(""));
  }

  async open() {
    const page = await this.#browser.context.newPage();
    const query = this.#unique("?");
    await page.goto(this.#address + query);
    await arrive(page, query);
    this.tabs.push({ page, history: [query] });
  }

  async write({ page }) {
    const text = this.#unique("confirmed ");
    const items = await page.evaluate((item) => add(item), text);
    assert.ok(items.includes(text), `"${text}" has no effect`);
    this.#expected.push(text);
  }

  writeEverywhere() {
    return Promise.all(this.tabs.map((tab) => this.write(tab)));
  }

  /** Follows a link, right after a write of `text` if there is one. */
  async #leave({ page, history }, text) {
    const query = this.#unique("?");
    await page.evaluate(
      (click) => {
        setTimeout(() => {
          if (click.text) list.write({ text: click.text });
          location.href = click.query;
        });
      },
      { text, query },
    );
    await arrive(page, query);
    history.push(query);
  }

  writeAndLeave(tab) {
    return this.#leave(tab, this.#lastWords());
  }

  async writeInPagehide(tab, earlierText) {
    await tab.page.evaluate(
      (text) => addEventListener("pagehide", () => list.write({ text }), { once: true }),
      this.#lastWords(),
    );
    await this.#leave(tab, earlierText);
  }

  /** The second write meets the takeover for the first. */
  writeTwiceAndLeave(tab) {
    return this.writeInPagehide(tab, this.#lastWords());
  }

  async goBack({ page, history }) {
    history.pop();
    await page.goBack({ waitUntil: "commit" });
    await arrive(page, history.at(-1));
  }

  async reload({ page, history }) {
    await page.reload();
    await arrive(page, history.at(-1));
  }

  async writeAndClose(tab) {
    // Not every browser fires `pagehide` at closing, so a host can lose its write.
    await tab.page.evaluate((text) => void list.write({ text }), this.#lastWords(!(await isHost(tab.page))));
    await tab.page.close();
    this.tabs = this.tabs.filter((other) => other !== tab);
  }

  /** Returns the steps that are possible in a tab. Some are listed twice, to be more likely. */
  stepsOf(tab) {
    if (tab === undefined) return ["open"];
    return [
      ...["write", "writeEverywhere", "writeEverywhere", "deploy", "reload"],
      ...["writeAndLeave", "writeInPagehide", "writeTwiceAndLeave", "writeAndClose"],
      ...(this.tabs.length < MAX_TABS ? ["open", "open"] : []),
      ...(tab.history.length > 1 ? ["goBack", "goBack"] : []),
    ];
  }

  async check() {
    const missingFrom = (items) => this.#expected.filter((text) => !items.includes(text));
    for (const { page } of this.tabs) {
      await until(async () => missingFrom(await read(page)).length === 0).catch(() => {}); // The assertion says more.
      const items = await read(page);
      assert.deepEqual(missingFrom(items), []);
      assert.deepEqual(items, [...new Set(items)]);
    }
  }
}

for (const seed of SEEDS) {
  test(`each write of a journey is there once (RAFTBARE_SEED=${seed})`, { timeout: 5 * TIMEOUT }, async (t) => {
    const random = randomFrom(seed);
    const journey = await Journey.begin(t);
    const taken = [];
    try {
      while (taken.length < STEPS) {
        const at = random(journey.tabs.length);
        const steps = journey.stepsOf(journey.tabs[at]);
        const step = steps[random(steps.length)];
        taken.push(`${step} ${at}`);
        await journey[step](journey.tabs[at]);
        await journey.check();
      }
    } finally {
      t.diagnostic(`steps and tabs: ${taken.join(", ")}`);
    }
  });
}
