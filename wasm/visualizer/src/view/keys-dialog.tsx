import { useLayoutEffect, useRef } from "preact/hooks";
import { BINDINGS, areKeysListed } from "./keys.js";

function List() {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => dialog.current!.showModal(), []);
  return (
    <dialog class="keys" aria-label="Keys" ref={dialog} onClose={() => (areKeysListed.value = false)}>
      <form method="dialog">
        <h2>Keys</h2>
        <button type="submit" class="quiet" aria-label="Close the list of keys">
          ×
        </button>
      </form>
      <table>
        <tbody>
          {BINDINGS.map(({ label, text }) => (
            <tr key={label}>
              <th scope="row">{label}</th>
              <td>{text}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </dialog>
  );
}

/** The list of keys. The browser closes it on Escape, and gives the focus back. */
export function KeysDialog() {
  return areKeysListed.value ? <List /> : null;
}
