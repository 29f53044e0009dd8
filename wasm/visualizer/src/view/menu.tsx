import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";

interface MenuProps {
  readonly value: string;
  readonly onChoose: (value: string) => void;
  readonly onKeyDown?: (event: KeyboardEvent) => void;
  readonly children: ComponentChildren;
}

/**
 * A `select` that frames leave alone. Preact would assign its `value` in each render, and so undo a choice that the
 * browser has not reported yet.
 */
export function Menu({ value, onChoose, onKeyDown, children }: MenuProps) {
  const select = useRef<HTMLSelectElement>(null);
  // After a choice that leaves `value` as it is, the menu must return to `value`.
  const [choiceCount, setChoiceCount] = useState(0);
  useLayoutEffect(() => {
    select.current!.value = value;
  }, [value, choiceCount]);
  const choose = (): void => {
    onChoose(select.current!.value);
    setChoiceCount(choiceCount + 1);
  };
  return (
    <select ref={select} onChange={choose} onKeyDown={onKeyDown}>
      {children}
    </select>
  );
}
