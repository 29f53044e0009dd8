/** A focused control, and the parts of the page around it, the innermost first. */
interface Focused {
  readonly control: Element;
  readonly parts: readonly Element[];
  /** Whether the keyboard has focused the control. After a click, a ring around a whole part would only distract. */
  readonly hasRing: boolean;
}

let focused: Focused | undefined;
let clicked: EventTarget | null = null;

/** Whether this control has the focus because of a click. Its user then expects Space to pause, not to click again. */
export function isClicked(control: EventTarget | null): boolean {
  return control === clicked;
}

function trackClick({ type, target, detail }: UIEvent): void {
  // The clicked control gets the focus again after a dialog, and after a visit to another window.
  if (document.querySelector("dialog[open]")) return;
  if (type === "focusin" && target !== clicked) clicked = null;
  // A click that a key has caused has the count 0.
  if (type === "click" && detail > 0) clicked = document.activeElement;
}

function remember(control: Element): void {
  const parts = [control.parentElement?.closest("section, nav")];
  // When a drawer closes, the focus moves to the tabs. The list of lessons has no tab.
  if (control.closest(".drawer:not([data-drawer=Lessons])")) parts.push(document.querySelector(".drawer-tabs"));
  focused = {
    control,
    parts: parts.filter((part) => part instanceof Element),
    hasRing: control.matches(":focus-visible"),
  };
}

function isGone(element: Element): boolean {
  return !element.isConnected || element.checkVisibility?.() === false;
}

function restoreFocus(): void {
  if (focused === undefined) return;
  const { control, parts, hasRing } = focused;
  if (!control.matches(":disabled") && !(document.activeElement === document.body && isGone(control))) return;
  const part = parts.find((ancestor) => !isGone(ancestor)) ?? document.querySelector(".narration");
  if (!(part instanceof HTMLElement)) return;
  if (!part.hasAttribute("tabindex")) {
    part.tabIndex = -1;
    part.toggleAttribute("data-no-ring", !hasRing);
    part.addEventListener("blur", () => part.removeAttribute("tabindex"), { once: true });
  }
  if (control === clicked) clicked = part;
  part.focus({ preventScroll: true });
}

/**
 * When the focused control disappears or is disabled, moves the focus to the part of the page around it. A neighbouring
 * button would be the wrong place: a second press of Enter or Space would do something that the user has not chosen.
 */
export function startFocus(): void {
  addEventListener("focusin", ({ target }) => target instanceof Element && remember(target));
  addEventListener("pointerdown", ({ target }) => {
    if (target instanceof Node && !focused?.control.contains(target)) focused = undefined;
  });
  for (const type of ["click", "focusin"] as const) addEventListener(type, trackClick, { capture: true });
  new MutationObserver(restoreFocus).observe(document.body, {
    subtree: true,
    childList: true,
    attributeFilter: ["disabled"],
  });
}
