// What the tests of navigation and of playback share.

import type { Page } from "playwright-core";
import { DESKTOP } from "./harness.js";

/** With reduced motion, a step is at its end at once. */
export const REDUCED_MOTION = { ...DESKTOP, reducedMotion: "reduce" } as const;

export const button = (page: Page, name: string | RegExp) =>
  page.getByRole("button", { name, exact: typeof name === "string" });
export const hash = (page: Page) => page.evaluate("location.hash");

export async function press(page: Page, keys: string): Promise<void> {
  for (const key of keys) await page.keyboard.press(key);
}
