import type { Page } from "playwright-core";

/** Projectors, and a phone. */
export const SCREENS = [
  [1_920, 1_080],
  [1_280, 720],
  [1_024, 768],
  [390, 844],
] as const;

/**
 * Presses keys, and measures the page after each. Returns everything that is hidden or too small of the sentence, the
 * nodes, their logs and their values. Without keys, it measures once.
 */
export function hiddenAfter(page: Page, keys: readonly string[] = [""]): Promise<string[]> {
  return page.evaluate(async (keys) => {
    /** The least size of a node and of text on the stage, in pixels. */
    const [LEAST_NODE, LEAST_TEXT] = [20, 10];
    const all = (selector: string): Element[] => [...document.querySelectorAll(selector)];
    const frame = (): Promise<unknown> => new Promise(requestAnimationFrame);

    function flawsOf(part: Element, home: Element): string[] {
      const { left, top, right, bottom } = part.getBoundingClientRect();
      const room = home.getBoundingClientRect();
      const isInside =
        left >= Math.max(0, room.left) - 1 &&
        top >= Math.max(0, room.top) - 1 &&
        right <= Math.min(innerWidth, room.right) + 1 &&
        bottom <= Math.min(innerHeight, room.bottom) + 1;
      if (!isInside) return ["is outside"];
      const corners = [left + 2, right - 2].flatMap((x) => [top + 2, bottom - 2].map((y) => [x, y] as const));
      return corners.every(([x, y]) => home.contains(document.elementFromPoint(x, y))) ? [] : ["is covered"];
    }

    function measure(): string[] {
      const stage = document.querySelector<SVGSVGElement>(".stage")!;
      const says = document.querySelector(".says")!;
      const scale = stage.getScreenCTM()!.a;
      const found = flawsOf(says, says.closest(".prompter")!).map((flaw) => `the sentence ${flaw}`);
      for (const part of all(".node :is(.shape, .log, .role, .value-box), .client")) {
        found.push(...flawsOf(part, stage).map((flaw) => `${part.getAttribute("class")} ${flaw}`));
      }
      if (all(".node").length === 0 || all(".node .cell").length === 0) found.push("there is no log");
      if (all(".node .body").some((body) => body.getBoundingClientRect().height < LEAST_NODE))
        found.push("small nodes");
      const sizes = all(".node :is(.role, .text, .value-box text)").map((text) => getComputedStyle(text).fontSize);
      if (sizes.some((size) => Number.parseFloat(size) * scale < LEAST_TEXT)) found.push("small text");
      const { scrollWidth, scrollHeight } = document.documentElement;
      if (scrollWidth > innerWidth || scrollHeight > innerHeight) found.push("the page scrolls");
      return found.map((flaw) => `${location.hash}: ${flaw}`);
    }

    const found: string[] = [];
    for (const key of keys) {
      document.body.dispatchEvent(new KeyboardEvent("keydown", { key, bubbles: true }));
      // One frame shows the step, and the next one fits the stage into its new room.
      await frame();
      await frame();
      found.push(...measure());
    }
    return found;
  }, keys);
}
