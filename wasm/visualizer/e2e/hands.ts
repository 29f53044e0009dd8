// Playwright's clicks take no time, so no frame falls between a press and its release. These hands take their time.
// The test supplies the frames, so a press spans the same frames on a busy machine.

import type { Locator, Page } from "playwright-core";

const FRAME_MS = 50;
const PRESS_MS = 100;

/** From now on, the page gets frames only from {@link passTime}. Call this while the page is paused. */
export function takeOverFrames(page: Page): Promise<void> {
  return page.evaluate((frameMs) => {
    const callbacks = new Map<number, FrameRequestCallback>();
    let newestId = 0;
    let now = 0;
    window.requestAnimationFrame = (callback) => {
      newestId += 1;
      callbacks.set(newestId, callback);
      return newestId;
    };
    window.cancelAnimationFrame = (id) => callbacks.delete(id);
    addEventListener("test-frame", () => {
      now += frameMs;
      for (const [id, callback] of [...callbacks]) if (callbacks.delete(id)) callback(now);
    });
  }, FRAME_MS);
}

/** Plays the frames of this much real time. */
export function passTime(page: Page, ms = FRAME_MS): Promise<void> {
  return page.evaluate(async (frames) => {
    for (let frame = 0; frame < frames; frame += 1) {
      dispatchEvent(new Event("test-frame"));
      await new Promise((resolve) => setTimeout(resolve));
    }
  }, ms / FRAME_MS);
}

export interface Hand {
  press(control: Locator): Promise<void>;
  /** Moves a slider to one of its ends. */
  slide(slider: Locator, to: "min" | "max"): Promise<void>;
}

interface Point {
  readonly x: number;
  readonly y: number;
}

export interface PointingHand extends Hand {
  /** Presses the centre of a control, and moves by some pixels before the release. */
  drag(control: Locator, by: Point): Promise<void>;
}

function boxInView(control: Locator): Promise<DOMRect> {
  return control.evaluate((element) => {
    element.scrollIntoView({ block: "nearest" });
    return element.getBoundingClientRect().toJSON();
  });
}

function pointingHand(
  page: Page,
  pointer: Record<"down" | "move" | "up", (at: Point) => Promise<unknown>>,
): PointingHand {
  const drag = async (control: Locator, by?: Point): Promise<void> => {
    const { x, y, width, height } = await boxInView(control);
    const at = (share: number): Point => ({
      x: x + width / 2 + share * (by?.x ?? 0),
      y: y + height / 2 + share * (by?.y ?? 0),
    });
    await pointer.down(at(0));
    await passTime(page, PRESS_MS);
    for (const share of by === undefined ? [] : [0.5, 1]) {
      await pointer.move(at(share));
      await passTime(page);
    }
    await pointer.up(at(1));
  };
  return {
    drag,
    press: drag,
    async slide(slider, to) {
      const { width } = await boxInView(slider);
      await drag(slider, { x: (to === "max" ? width : -width) / 2, y: 0 });
    },
  };
}

export async function mouse(page: Page): Promise<PointingHand> {
  const move = ({ x, y }: Point) => page.mouse.move(x, y);
  return pointingHand(page, { down: (at) => move(at).then(() => page.mouse.down()), move, up: () => page.mouse.up() });
}

export async function finger(page: Page): Promise<PointingHand> {
  const devtools = await page.context().newCDPSession(page);
  const touch = (type: "touchStart" | "touchMove" | "touchEnd", touchPoints: Point[]) =>
    devtools.send("Input.dispatchTouchEvent", { type, touchPoints });
  return pointingHand(page, {
    down: (at) => touch("touchStart", [at]),
    move: (at) => touch("touchMove", [at]),
    up: () => touch("touchEnd", []),
  });
}

export async function keyboard(page: Page): Promise<Hand> {
  const strike = async (control: Locator, key: string): Promise<void> => {
    await control.focus();
    await page.keyboard.down(key);
    await passTime(page, PRESS_MS);
    await page.keyboard.up(key);
  };
  return {
    press: (control) => strike(control, "Space"),
    slide: (slider, to) => strike(slider, to === "max" ? "End" : "Home"),
  };
}

/** Chooses from a menu that a hand has opened. Playwright's pointers do not reach the popup, so this uses keys. */
export async function chooseFromOpenMenu(menu: Locator, label: string): Promise<void> {
  const page = menu.page();
  // On macOS, the popup belongs to the system, and takes no keys from Playwright either.
  if (process.platform === "darwin") return void (await menu.selectOption({ label }));
  const distance = await menu.evaluate(
    ({ options, selectedIndex }: HTMLSelectElement, label) =>
      [...options].findIndex(({ text }) => text === label) - selectedIndex,
    label,
  );
  for (let step = 0; step < Math.abs(distance); step += 1)
    await page.keyboard.press(distance > 0 ? "ArrowDown" : "ArrowUp");
  await passTime(page, PRESS_MS);
  await page.keyboard.press("Enter");
}
