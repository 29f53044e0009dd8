import { expect, test } from "vitest";
import { ALL_DRAWERS, DESKTOP, withPage, withBrowser } from "./harness.js";

withBrowser();

/** Presses keys, and returns the text of the whole page after each. */
async function textsAfter(hash: string, keys: string[], isTranslated: boolean): Promise<string[]> {
  let texts: string[] = [];
  await withPage(
    { ...DESKTOP, reducedMotion: "reduce" },
    async (page) => {
      texts = await page.evaluate(pressKeys, { keys, isTranslated });
    },
    { hash, drawers: ALL_DRAWERS },
  );
  return texts;
}

/** Runs in the page. */
async function pressKeys({ keys, isTranslated }: { keys: string[]; isTranslated: boolean }): Promise<string[]> {
  const app = document.getElementById("app")!;

  /** Joins and replaces text nodes as Chrome's translation does, but keeps the words. */
  function translate(element: Element): void {
    if (element.matches('font, [translate="no"]')) return;
    let font: Element | undefined;
    for (const child of [...element.childNodes]) {
      if (child instanceof Element) {
        font = undefined;
        translate(child);
      } else {
        font ??= element.insertBefore(document.createElement("font"), child);
        font.append(child.textContent!);
        child.remove();
      }
    }
  }

  const texts: string[] = [];
  for (const key of keys) {
    if (isTranslated) translate(app);
    document.body.dispatchEvent(new KeyboardEvent("keydown", { key, bubbles: true }));
    // The first frame renders the step, and the second resizes the stage to the space that is left.
    for (const _ of [1, 2]) await new Promise(requestAnimationFrame);
    texts.push(app.textContent!);
  }
  return texts;
}

test.each([
  ["#lesson=figure-8", [..."nnnnnnbb"]],
  ["#cluster=3", [..."P1c2t", ...Array<string>(6).fill("ArrowRight"), "ArrowLeft", ..."1c"]],
])("a translated page at %s changes its texts like the original, in all drawers", async (hash, keys) => {
  const original = await textsAfter(hash, keys, false);
  expect(new Set(original).size).toBeGreaterThan(keys.length / 2);
  expect(await textsAfter(hash, keys, true)).toEqual(original);
});
