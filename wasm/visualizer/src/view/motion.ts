const calm = matchMedia("(prefers-reduced-motion: reduce)");

/** Whether the user has asked for reduced motion. */
export function isCalm(): boolean {
  return calm.matches;
}
