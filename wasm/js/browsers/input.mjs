// Scripts for pages in which Playwright's input events are synthetic. They add the effects of real input.

/** Lets a synthetic click move the focus. */
export function focusOnMouseDown() {
  addEventListener("mousedown", ({ target, defaultPrevented }) => {
    if (defaultPrevented || !(target instanceof Element)) return;
    /** @type {HTMLElement | null} */
    const control = target.closest("a[href], button, input, select, summary, textarea, [tabindex]");
    if (control !== null) control.focus({ preventScroll: true });
    else if (document.activeElement instanceof HTMLElement) document.activeElement.blur();
  });
}

/** Precedes each synthetic press and release of the mouse with its pointer event. */
export function addPointerEvents() {
  const precede = (/** @type {MouseEvent} */ { type, target, isTrusted, clientX, clientY, button, buttons }) => {
    if (isTrusted) return;
    const pointer = { clientX, clientY, button, buttons, pointerType: "mouse", isPrimary: true, bubbles: true };
    target?.dispatchEvent(new PointerEvent(type.replace("mouse", "pointer"), pointer));
  };
  addEventListener("mousedown", precede, { capture: true });
  addEventListener("mouseup", precede, { capture: true });
}

/**
 * Lets React see what `fill` enters. Playwright assigns `value`, which React intercepts on the element, and React ignores
 * an `input` event for the value that it saw last. Real input bypasses that setter.
 */
export function bypassValueSetter() {
  const reassign = (/** @type {Event} */ { target, isTrusted }) => {
    const isField = target instanceof HTMLInputElement || target instanceof HTMLTextAreaElement;
    if (isTrusted || !isField || !Object.hasOwn(target, "value")) return;
    const { value } = target;
    target.value = value === "" ? "0" : "";
    Reflect.set(Object.getPrototypeOf(target), "value", value, target);
  };
  addEventListener("input", reassign, { capture: true });
}
