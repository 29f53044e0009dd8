// The page of `core/server/examples/shop`, on three processes of that example.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { TIMEOUT, newContext } from "./browser.mjs";
import { here, reservePorts, serve, until } from "./tools.mjs";

test("two pages buy the last lamps, and go on without a node", { timeout: TIMEOUT }, async (t) => {
  const html = readFileSync(join(process.env.RAFTBARE_ROOT, "core/server/examples/shop/shop.html"), "utf8");
  const website = await serve(t, here, { pages: { "/shop.html": html, "/favicon.ico": "" } });
  const [first] = await reservePorts(6);
  const folder = mkdtempSync(join(here, "shop-"));
  const env = { ...process.env, SHOP_PORT: `${first}`, SHOP_WEBSITE: website };
  const nodes = ["1", "2", "3"].map((id) =>
    spawn(process.env.RAFTBARE_SHOP, [id], { cwd: folder, env, stdio: ["ignore", "pipe", "inherit"] }),
  );
  t.after(() => nodes.forEach((node) => node.kill("SIGKILL")));
  await Promise.all(nodes.map((node) => once(node.stdout, "data")));

  const context = await newContext(t);
  const [ada, bob] = [await context.newPage(), await context.newPage()];
  for (const page of [ada, bob]) await page.goto(`${website}/shop.html#${first}`);
  await bob.getByLabel("Your name").fill("Bob");
  const press = (page, name) => page.getByRole("row", { name: "Lamp" }).getByRole("button", { name }).click();
  const shows = (page, text) => until(async () => text.test(await page.locator("body").innerText()));

  await press(ada, "Buy");
  await shows(bob, /Lamp\s+€24.50\s+1 in stock/);
  nodes[0].kill("SIGKILL");
  await press(bob, "Buy");
  await shows(ada, /0 in stock.*Ada\s+1 ordered\s+€24\.50\s+Bob\s+1 ordered/s);
  await press(ada, "Buy");
  await shows(ada, /Sold out/);
  await press(ada, "Restock");
  await shows(bob, /5 in stock/);
});
