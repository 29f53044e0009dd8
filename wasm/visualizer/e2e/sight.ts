import type { Page } from "playwright-core";

/** Projectors, and a phone held both ways. */
export const SCREENS = [
  [1_920, 1_080],
  [1_280, 720],
  [1_024, 768],
  [390, 844],
  [844, 390],
] as const;

/**
 * Presses keys, and measures the page after each. Returns everything that is hidden or too small of the sentence, the
 * nodes, their logs, their values and the messages. Without keys, it measures once.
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

    /** The box of a shape on the screen. Firefox's `getBoundingClientRect` adds room for a stroke, and others do not. */
    function boxOf(part: SVGGraphicsElement): DOMRect {
      const { x, y, width, height } = part.getBBox();
      const matrix = part.getScreenCTM()!;
      const corner = new DOMPoint(x, y).matrixTransform(matrix);
      return new DOMRect(corner.x, corner.y, width * matrix.a, height * matrix.d);
    }

    /** Whether any two parts overlap, or are less than `gap` pixels apart sideways. */
    function collide(selector: string, gap: number): boolean {
      const boxes = (all(selector) as SVGGraphicsElement[]).map(boxOf);
      const touch = (a: DOMRect, b: DOMRect): boolean =>
        a.left < b.right + gap && b.left < a.right + gap && a.top < b.bottom - 1 && b.top < a.bottom - 1;
      return boxes.some((box, at) => boxes.slice(0, at).some((other) => touch(box, other)));
    }

    /** A message must be in the row of its sender or its receiver, and an arrow must lead from one to the other. */
    function straysOf(flight: Element): string[] {
      const [name, from, to] = /^(\d+) to (\d+)/.exec(flight.querySelector("title")!.textContent!)!;
      const nodeAt = (y: number): string | undefined =>
        all(".node .band")
          .find((band) => Math.abs(y - middleOf(band)) <= band.getBoundingClientRect().height / 2 + 2)
          ?.parentElement?.querySelector(".id")?.textContent;
      const hasArrow = (all(".route") as SVGPathElement[]).some((path) => {
        const [start, end] = [0, path.getTotalLength() - 11].map((length) =>
          nodeAt(path.getPointAtLength(length).matrixTransform(path.getScreenCTM()!).y),
        );
        return start === from && end === to;
      });
      const isHome = [from, to].includes(nodeAt(middleOf(flight.querySelector(".tag")!)));
      return [...(isHome ? [] : [`${name} is beside another node`]), ...(hasArrow ? [] : [`${name} has no arrow`])];
    }

    function middleOf(part: Element): number {
      const { top, bottom } = part.getBoundingClientRect();
      return (top + bottom) / 2;
    }

    function measure(): string[] {
      const stage = document.querySelector<SVGSVGElement>(".stage")!;
      const says = document.querySelector(".says")!;
      const scale = stage.getScreenCTM()!.a;
      const found = flawsOf(says, says.closest(".prompter")!).map((flaw) => `the sentence ${flaw}`);
      for (const part of all(".node :is(.shape, .log, .title, .value-box), .client")) {
        found.push(...flawsOf(part, stage).map((flaw) => `${part.getAttribute("class")} ${flaw}`));
      }
      for (const part of all(".majorities, .handles button, .prompter .row")) {
        found.push(...flawsOf(part, part.parentElement!).map((flaw) => `"${part.textContent}" ${flaw}`));
      }
      if (collide(".token .tag", -2)) found.push("messages cover each other");
      found.push(...all(".flight").flatMap(straysOf));
      if (collide(".heads-of-stage text", 4)) found.push("indexes run together");
      if (all(".node").length === 0 || all(".node .shelf").length === 0) found.push("there is no log");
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

/** The size of the smallest text on the stage as it is rendered, in pixels. */
export function smallestText(page: Page): Promise<number> {
  return page.locator(".stage").evaluate(async (stage: SVGSVGElement) => {
    for (const _ of [1, 2]) await new Promise(requestAnimationFrame);
    const texts = [...stage.querySelectorAll("text:not(.title), tspan")];
    const sizes = texts.map((text) => Number.parseFloat(getComputedStyle(text).fontSize));
    return Math.min(...sizes) * stage.getScreenCTM()!.a;
  });
}
