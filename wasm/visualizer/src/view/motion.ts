const calm = matchMedia("(prefers-reduced-motion: reduce)");

/** Whether the user has asked for reduced motion. */
export function prefersReducedMotion(): boolean {
  return calm.matches;
}
