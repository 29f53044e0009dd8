// The booking example: several browsers want the same seat while its server is down.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { ENGINE, TIMEOUT, launch, newContext } from "./browser.mjs";
import { here, installed, linkTool, reservePorts, serve, until } from "./tools.mjs";

const NAMES = ["Ann", "Bob", "Cem"];
const timeout = 3 * TIMEOUT;
const example = (name) => readFileSync(join(installed, "examples", name), "utf8");

/** Returns the URL of the page, and a function that starts the server. */
async function deploy(t) {
  const cwd = mkdtempSync(join(here, "booking-"));
  const [port] = await reservePorts(1);
  writeFileSync(join(cwd, "booking.mjs"), example("booking.mjs").replace("port: 8080", `port: ${port}`));
  writeFileSync(join(cwd, "seats.js"), example("seats.js"));
  linkTool("ws");
  const pages = { "/booking.html": example("booking.html"), "/seats.js": example("seats.js") };
  return {
    url: `${await serve(t, here, { pages })}/booking.html#${port}`,
    startServer(...args) {
      const server = spawn(process.execPath, ["booking.mjs", ...args], { cwd, stdio: ["ignore", "ignore", "inherit"] });
      t.after(() => server.kill());
      return server;
    },
  };
}

const book = (page, name) => page.getByRole("button", { name }).click();
const lines = (page) => page.getByRole("listitem").allTextContents();
const show = (pages, expected) =>
  Promise.all(pages.map((page) => until(async () => `${await lines(page)}` === `${expected}`)));

async function compete(t, contexts) {
  const { url, startServer } = await deploy(t);
  const server = startServer("--create");
  const [pages, errors] = [[], []];
  for (const [at, context] of contexts.entries()) {
    const page = await context.newPage();
    page.on("pageerror", (error) => errors.push(`${error}`));
    await page.goto(url);
    await until(() => page.evaluate(() => document.forms[0].onsubmit !== null));
    await page.getByLabel("Name").fill(NAMES[at]);
    pages.push(page);
  }
  await book(pages[0], "A1");
  const booked = ["A1: Ann"];
  await show(pages, booked);

  server.kill("SIGKILL");
  await once(server, "exit");
  for (const [at, page] of pages.entries()) {
    await book(page, "A2");
    await show([page], [...booked, `A2: ${NAMES[at]} (waiting)`]);
  }

  startServer();
  await until(async () => /^A2: \w+$/.test((await lines(pages[0]))[1]));
  booked.push((await lines(pages[0]))[1]);
  await show(pages, booked);
  const winner = NAMES.findIndex((name) => booked[1] === `A2: ${name}`);
  for (const [at, page] of pages.entries()) {
    const reason = at === winner ? "" : `A2 is taken by ${NAMES[winner]}`;
    await until(async () => (await page.locator("[role=alert]").textContent()) === reason);
  }

  const loser = (winner + 1) % pages.length;
  for (const [seat, at] of Object.entries({ A3: loser, A4: winner })) {
    await book(pages[at], seat);
    booked.push(`${seat}: ${NAMES[at]}`);
    await show(pages, booked);
  }
  assert.deepEqual(errors, []);
}

test("of two browsers, one gets the seat, the other sees why not, and both go on", { timeout }, async (t) => {
  await compete(t, [await newContext(t), await newContext(t)]);
});

const skip = ENGINE !== "firefox" && "runs once, with the tests in Firefox";
test("Chromium, Firefox and WebKit do the same in one cluster", { timeout, skip }, async (t) => {
  const contexts = [await newContext(t)];
  for (const engine of ["chromium", "webkit"]) {
    const browser = await launch(engine);
    t.after(() => browser.close());
    contexts.push(await browser.newContext());
  }
  await compete(t, contexts);
});
