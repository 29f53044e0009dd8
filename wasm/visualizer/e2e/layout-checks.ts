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
 * Presses each key, and checks the layout afterwards. Returns a description of each headline, node, log, value or
 * message that is hidden, misplaced or too small. Without keys, it checks the layout once.
 */
export function layoutProblems(page: Page, keys: readonly string[] = [""]): Promise<string[]> {
  return page.evaluate(async (keys) => {
    /** The minimum sizes on the stage. */
    const MIN_NODE_PX = 20;
    const MIN_FONT_PX = 10;
    const queryAll = (selector: string): Element[] => [...document.querySelectorAll(selector)];
    const nextFrame = (): Promise<unknown> => new Promise(requestAnimationFrame);

    function visibilityProblems(element: Element, container: Element): string[] {
      const { left, top, right, bottom } = element.getBoundingClientRect();
      const bounds = container.getBoundingClientRect();
      const isInside =
        left >= Math.max(0, bounds.left) - 1 &&
        top >= Math.max(0, bounds.top) - 1 &&
        right <= Math.min(innerWidth, bounds.right) + 1 &&
        bottom <= Math.min(innerHeight, bounds.bottom) + 1;
      if (!isInside) return ["is outside"];
      const corners = [left + 2, right - 2].flatMap((x) => [top + 2, bottom - 2].map((y) => [x, y] as const));
      return corners.every(([x, y]) => container.contains(document.elementFromPoint(x, y))) ? [] : ["is covered"];
    }

    /**
     * The box of a shape on the screen. Firefox's `getBoundingClientRect` adds room for a stroke, and others do not.
     */
    function boxOf(element: SVGGraphicsElement): DOMRect {
      const { x, y, width, height } = element.getBBox();
      const matrix = element.getScreenCTM()!;
      const corner = new DOMPoint(x, y).matrixTransform(matrix);
      return new DOMRect(corner.x, corner.y, width * matrix.a, height * matrix.d);
    }

    const boxesOf = (selector: string): DOMRect[] => (queryAll(selector) as SVGGraphicsElement[]).map(boxOf);

    /** Whether two boxes overlap, or are less than `gap` pixels apart sideways. */
    function overlap(a: DOMRect, b: DOMRect, gap: number): boolean {
      return a.left < b.right + gap && b.left < a.right + gap && a.top < b.bottom - 1 && b.top < a.bottom - 1;
    }

    function anyOverlap(selector: string, gap: number): boolean {
      const boxes = boxesOf(selector);
      return boxes.some((box, at) => boxes.slice(0, at).some((other) => overlap(box, other, gap)));
    }

    /** A message must be in the row of its sender or its receiver, and an arrow must lead from one to the other. */
    function messageProblems(message: Element): string[] {
      const [name, from, to] = /^(\d+) to (\d+)/.exec(message.querySelector("title")!.textContent!)!;
      const nodeAt = (y: number): string | undefined =>
        queryAll(".node .row-background")
          .find((background) => Math.abs(y - centreY(background)) <= background.getBoundingClientRect().height / 2 + 2)
          ?.parentElement?.querySelector(".id")?.textContent;
      const hasArrow = (queryAll(".route") as SVGPathElement[]).some((path) => {
        const [start, end] = [0, path.getTotalLength() - 11].map((length) =>
          nodeAt(path.getPointAtLength(length).matrixTransform(path.getScreenCTM()!).y),
        );
        return start === from && end === to;
      });
      const isInOwnRow = [from, to].includes(nodeAt(centreY(message.querySelector(".tag")!)));
      return [...(isInOwnRow ? [] : [`${name} is beside another node`]), ...(hasArrow ? [] : [`${name} has no arrow`])];
    }

    function centreY(element: Element): number {
      const { top, bottom } = element.getBoundingClientRect();
      return (top + bottom) / 2;
    }

    function measure(): string[] {
      const stage = document.querySelector<SVGSVGElement>(".stage")!;
      const headline = document.querySelector(".headline")!;
      const scale = stage.getScreenCTM()!.a;
      const problems = visibilityProblems(headline, headline.closest(".narration")!).map(
        (problem) => `the headline ${problem}`,
      );
      for (const element of queryAll(".node :is(.shape, .log, .title, .value-box), .client")) {
        problems.push(
          ...visibilityProblems(element, stage).map((problem) => `${element.getAttribute("class")} ${problem}`),
        );
      }
      for (const element of queryAll(".majorities, .drawer-tabs button, .narration .row")) {
        problems.push(
          ...visibilityProblems(element, element.parentElement!).map(
            (problem) => `"${element.textContent}" ${problem}`,
          ),
        );
      }
      if (anyOverlap(".token .tag", -2)) problems.push("messages cover each other");
      const nodeIds = boxesOf(".stage .node .id");
      if (boxesOf(".stage .tag").some((tag) => nodeIds.some((id) => overlap(tag, id, 0))))
        problems.push("a message covers a node ID");
      problems.push(...queryAll(".flight").flatMap(messageProblems));
      if (anyOverlap(".column-headers text", 4)) problems.push("indexes run together");
      if (queryAll(".node").length === 0 || queryAll(".node .log-background").length === 0)
        problems.push("there is no log");
      if (queryAll(".node .body").some((body) => body.getBoundingClientRect().height < MIN_NODE_PX))
        problems.push("small nodes");
      const sizes = queryAll(".node :is(.role, .text, .value-box text)").map((text) => getComputedStyle(text).fontSize);
      if (sizes.some((size) => Number.parseFloat(size) * scale < MIN_FONT_PX)) problems.push("small text");
      const { scrollWidth, scrollHeight } = document.documentElement;
      if (scrollWidth > innerWidth || scrollHeight > innerHeight) problems.push("the page scrolls");
      return problems.map((problem) => `${location.hash}: ${problem}`);
    }

    const problems: string[] = [];
    for (const key of keys) {
      document.body.dispatchEvent(new KeyboardEvent("keydown", { key, bubbles: true }));
      // The first frame renders the step, and the second resizes the stage to the space that is left.
      await nextFrame();
      await nextFrame();
      problems.push(...measure());
    }
    return problems;
  }, keys);
}

/** The size of the smallest text on the stage as it is rendered, in pixels. */
export function smallestFontSize(page: Page): Promise<number> {
  return page.locator(".stage").evaluate(async (stage: SVGSVGElement) => {
    for (const _ of [1, 2]) await new Promise(requestAnimationFrame);
    const texts = [...stage.querySelectorAll("text:not(.title), tspan")];
    const sizes = texts.map((text) => Number.parseFloat(getComputedStyle(text).fontSize));
    return Math.min(...sizes) * stage.getScreenCTM()!.a;
  });
}
