import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import {
  DESKTOP,
  DEVICES,
  events,
  leader,
  options,
  roles,
  save,
  select,
  problems,
  stepUntil,
  visit,
  withBrowser,
} from "./tools.js";

withBrowser();

/** Switches an option on for all nodes. */
async function switchOn(page: Page, label: RegExp): Promise<void> {
  await options(page).getByLabel(label).check();
}

/** WebKit ends the text of a list with a line break. */
async function listText(page: Page, name: string): Promise<string> {
  return (await page.getByRole("list", { name }).innerText()).trimEnd();
}

const stick = (page: Page) => page.getByRole("button", { name: /^(Freeze|Thaw) the disk$/ });
const onTheWay = (page: Page) => listText(page, "Writes in progress");
const unsaid = (page: Page) => listText(page, "Held back until stored");
const eventsOf = (page: Page) => listText(page, "Events of this node");
const nodeOf = (page: Page, id: string) => page.locator(".stage .node").nth(Number(id) - 1);
const drum = (page: Page, id: string) => nodeOf(page, id).locator(".drum");
const matchOf = (page: Page, id: string) => page.locator(`.logs .match [data-node="${id}"]`);
const proposeAtLeader = (page: Page) => page.getByRole("button", { name: "Client: propose" }).click();

test.each(DEVICES)("on %s: one sees what is on its way to a disk, and what is not said before", (name, device) =>
  visit(device, async (page) => {
    const first = await leader(page);
    const other = first === "2" ? "3" : "2";
    expect(await page.locator(".drum").count()).toBe(0);
    await switchOn(page, /Asynchronous storage/);
    expect(await page.locator(".drum").count()).toBe(5);
    await select(page, other);
    await stick(page).click();
    expect(await stick(page).innerText()).toBe("Thaw the disk");
    await proposeAtLeader(page);
    await stepUntil(page, async () => (await drum(page, other).locator("text").first().innerHTML()) === "1");
    expect(await onTheWay(page)).toBe("entry 3 (x = 7)");
    expect(await unsaid(page)).toBe("that it has entry 3");
    expect(await drum(page, other).getAttribute("class")).toMatch(/busy stuck/);
    expect(await page.locator("svg.stage").getAttribute("aria-label")).toMatch(
      new RegExp(`${other} is follower in term 1, 1 pending write, its disk frozen`),
    );
    // The others have stored it: it is committed without the disk that is stuck.
    await stepUntil(page, async () => (await events(page)).includes(`${first} commits up to index 3`));
    expect(await unsaid(page)).toBe("that it has entry 3");
    expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(device.viewport.width);
    expect(await problems(page)).toEqual([]);
    await stick(page).click();
    await stepUntil(page, async () => (await onTheWay(page)) === "nothing");
    expect(await unsaid(page)).toBe("nothing");
    const text = await save(page, `asynchronous-storage-on-${name.replaceAll(" ", "-")}`);
    const [stuck, free] = [`#: stick ${other}`, `#: unstick ${other}`];
    expect(text).toMatch(new RegExp(`^${stuck}$[^]*^${free}$[^]*^write ${other} 1$[^]*^report ${other}$`, "m"));
  }),
);

test("a crash loses what was on its way to the disk, or a part of it", () =>
  visit(DESKTOP, async (page) => {
    const other = (await leader(page)) === "2" ? "3" : "2";
    await switchOn(page, /Asynchronous storage/);
    await select(page, other);
    await stick(page).click();
    await page.getByRole("button", { name: "×10" }).click();
    await stepUntil(page, async () => (await onTheWay(page)) === "entries 3 to 12 (x = 7 to x = 16)");
    await page.getByLabel(/stored by then/).selectOption({ label: "5 of 10 entries" });
    await page.getByRole("button", { name: "Crash", exact: true }).click();
    expect((await roles(page))[other]).toBe("down");
    expect(await events(page)).toContain(
      `${other} crashed: data that was not stored is lost, including a pending write`,
    );
    const row = page.locator(".state tr", { hasText: "last entry" });
    expect(await row.innerText()).toMatch(/–\s+1\/7/);
    await save(page, "a-crash-on-the-way-to-the-disk");
  }));

test.each(DEVICES)("on %s: a follower whose disk lost data is rejected, and the leader reports it", (name, device) =>
  visit(device, async (page) => {
    const first = await leader(page);
    const other = first === "2" ? "3" : "2";
    await switchOn(page, /Reject followers that lost data/);
    await switchOn(page, /Report events/);
    await proposeAtLeader(page);
    await stepUntil(page, async () => (await matchOf(page, other).innerText()) === "3");
    await select(page, other);
    await page.getByRole("button", { name: "Crash", exact: true }).click();
    await page.getByRole("button", { name: "… without its last entry" }).click();
    expect(await events(page)).toContain(`${other} came back from a disk whose log ends at 1/2`);
    const refusal = `${first} rejects ${other}, which has lost entries`;
    await stepUntil(page, async () => (await events(page)).includes(refusal));
    expect(await page.locator(".node-panel h2").innerText()).toContain(`${first} rejects it`);
    expect(await nodeOf(page, other).locator(".detail").innerHTML()).toBe("term 1, rejected");
    await select(page, first);
    expect(await eventsOf(page)).toMatch(new RegExp(`${other}.* lost`));
    expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(device.viewport.width);
    expect(await problems(page)).toEqual([]);
    await save(page, `a-lost-tail-on-${name.replaceAll(" ", "-")}`);
  }),
);

test("nodes report why they no longer lead, and the same happens again by the address", () =>
  visit(DESKTOP, async (page) => {
    const first = await leader(page);
    await switchOn(page, /Asynchronous storage/);
    await switchOn(page, /Stable leadership/);
    await switchOn(page, /Report events/);
    await select(page, first);
    expect(await eventsOf(page)).toBe("nothing yet");
    await stick(page).focus();
    await page.keyboard.press("Enter");
    await proposeAtLeader(page);
    await stepUntil(page, async () => (await roles(page))[first] !== "leader");
    expect(await events(page)).toContain(`${first} no longer leads: its own disk has not reported for too long`);
    expect(await eventsOf(page)).toContain("stepped down from t1: the storage does not report");
    const text = await save(page, "a-leader-whose-disk-is-stuck");
    const [roleNow, said] = [await roles(page), await events(page)];
    await visit(
      DESKTOP,
      async (again) => {
        expect(await roles(again)).toEqual(roleNow);
        expect(await events(again)).toBe(said);
        await select(again, first);
        expect(await stick(again).innerText()).toBe("Thaw the disk");
        expect(await eventsOf(again)).toContain("the storage does not report");
      },
      { hash: `#text=${encodeURIComponent(text)}` },
    );
  }));
