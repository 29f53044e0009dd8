import type { Locator, Page } from "playwright-core";
import { expect } from "vitest";
import type { DrawerName } from "../src/view/drawer-state.js";
import { type Hand, chooseFromOpenMenu, passTime } from "./hands.js";

const CONTROLS = "button, input, select, textarea, summary, [role=button], .flight";

/** Runs in the page. Names each control by its section and label, with N for a number or a branch: `Network: Cut N to N`. */
function kindsOf(controls: Element[]): string[] {
  return controls.map((control) => {
    const section = control.parentElement!.closest("section, nav, aside")?.ariaLabel ?? "Header";
    const group = control.closest("div[role=group]")?.ariaLabel;
    const label = control.closest("label");
    const text = (label?.querySelector("b") ?? label?.querySelector("span") ?? control).textContent;
    const name = control.closest("[data-flight]") ? "a message" : (control.ariaLabel ?? `${group ?? ""} ${text}`);
    return `${section}: ${name.trim()}`.replaceAll(/(?<!×)\d+|\b[A-Z]\b/g, "N");
  });
}

/** Uses the controls of a playing page with one hand, and notes which kinds of controls it has seen and used. */
export class Visitor {
  readonly page: Page;
  readonly seen = new Set<string>();
  readonly used = new Set<string>();
  readonly #hand: Hand;

  constructor(page: Page, hand: Hand) {
    this.page = page;
    this.#hand = hand;
  }

  /** Plays a new cluster of five, in which node 5 leads, with only these drawers open. */
  async begin(...drawers: DrawerName[]): Promise<void> {
    await this.page.evaluate(async (drawers: string[]) => {
      history.replaceState(null, "", "#cluster=5");
      dispatchEvent(new Event("hashchange"));
      for (const tab of document.querySelectorAll<HTMLElement>(".drawer-tabs button")) {
        if (drawers.includes(tab.textContent) !== (tab.ariaExpanded === "true")) tab.click();
      }
      // The stage takes its new size when the browser next reports sizes.
      await new Promise((resolve) => new ResizeObserver(resolve).observe(document.body));
    }, drawers);
    await this.play();
  }

  /** Resumes the page if it is paused. */
  async play(): Promise<void> {
    await this.page.evaluate(() => {
      const button = document.querySelector<HTMLElement>(".play")!;
      if (button.textContent.includes("Play")) button.click();
    });
  }

  async lookAround(): Promise<void> {
    for (const kind of await this.page.locator(CONTROLS).evaluateAll(kindsOf)) this.seen.add(kind);
  }

  async #use(control: Locator): Promise<void> {
    await this.lookAround();
    for (const kind of await control.evaluateAll(kindsOf)) this.used.add(kind);
  }

  /** Presses a control, or the button with this name. `line` is what the press must add to the run's scenario. */
  async press(target: Locator | string, line?: RegExp): Promise<void> {
    const control = typeof target === "string" ? this.page.getByRole("button", { name: target, exact: true }) : target;
    await this.play();
    await this.#use(control);
    await this.#expectLine(line, () => this.#hand.press(control));
  }

  async slide(slider: Locator, to: "min" | "max", line?: RegExp): Promise<void> {
    await this.play();
    await this.#use(slider);
    await this.#expectLine(line, () => this.#hand.slide(slider, to));
  }

  async choose(menu: Locator, label: string, line?: RegExp): Promise<void> {
    await this.press(menu);
    await this.#expectLine(line, () => chooseFromOpenMenu(menu, label));
  }

  async #expectLine(line: RegExp | undefined, action: () => Promise<void>): Promise<void> {
    if (line === undefined) return action();
    const before = await this.scenario();
    await action();
    const added = (await this.scenario()).slice(before.length);
    expect(
      added.filter((text) => line.test(text)),
      `${line} among ${added.join("; ")}`,
    ).toHaveLength(1);
  }

  /** The lines of the run so far, without their times. Leaves the drawers as they were. */
  async scenario(): Promise<string[]> {
    const text = await this.page.evaluate(async () => {
      const click = async (name: string): Promise<void> => {
        const { scrollTop = 0 } = document.querySelector(".drawers") ?? {};
        [...document.querySelectorAll("button")].find(({ textContent }) => textContent === name)!.click();
        await Promise.resolve();
        document.querySelector(".drawers")?.scrollTo(0, scrollTop);
      };
      await click("Files");
      await click("Show");
      const { value } = document.querySelector("textarea")!;
      await click("Files");
      return value;
    });
    return text.split("\n").filter((line) => line !== "" && !line.startsWith("#: at "));
  }

  text(selector: string): Promise<string> {
    return this.page
      .locator(selector)
      .allTextContents()
      .then((texts) => texts.join("\n"));
  }

  /** Watches the page until these elements have this text. */
  async watchUntil(selector: string, text: RegExp, stepMs = 250): Promise<void> {
    for (let ms = 0; ms < 30_000 && !text.test(await this.text(selector)); ms += stepMs)
      await passTime(this.page, stepMs);
    expect(await this.text(selector)).toMatch(text);
  }
}
