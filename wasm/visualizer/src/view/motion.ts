const reducedMotion = matchMedia("(prefers-reduced-motion: reduce)");

/** Whether the user has asked for reduced motion. */
export function prefersReducedMotion(): boolean {
  return reducedMotion.matches;
}
