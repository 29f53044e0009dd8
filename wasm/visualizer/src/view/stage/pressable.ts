import { isClicked } from "../focus.js";

/** The properties that make a button of a shape. */
export function pressable(name: string, press: () => void) {
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.key !== "Enter" && (event.key !== " " || isClicked(event.target))) return;
    event.preventDefault();
    press();
  };
  // In SVG, the names of attributes are case-sensitive.
  return { role: "button", tabindex: 0, "aria-label": name, onClick: press, onKeyDown } as const;
}
