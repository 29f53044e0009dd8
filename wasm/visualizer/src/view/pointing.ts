// Pointing at a message or an event in one panel highlights it in all panels. The panels share it as a row of the trace.
//
// - A *flight* is a message that is on its way at the shown moment.
// - A *line* is one line of the run's scenario, such as `crash 1`, named by its index.
// - A *row* is one event in the trace, such as a send or an arrival, named by its index. A line causes any number of rows.

import { payloadOf } from "../engine/recording.js";
import { isResponse } from "../model/words.js";
import { focusedRow, isPlaying, move, selectedFlight, view } from "./store.js";

/** Removes the receiver from the text of a flight: `2 < 1 t1 #1 …` becomes `1 t1 #1 …`, as the trace stores it. */
function withoutReceiver(text: string): string {
  const separator = "< ";
  return text.slice(text.indexOf(separator) + separator.length);
}

/** The row in which a flight was sent. */
function rowOfFlight({ to, text }: { readonly to: number; readonly text: string }): number | undefined {
  const { trace, lines } = view.value;
  return trace.findInFlight(to, withoutReceiver(text), lines);
}

/** The first row that a line has caused, if there is one. */
function rowOfLine(line: number): number | undefined {
  const { trace } = view.value;
  // The number of rows of all earlier lines is the index of the next row.
  const row = trace.countOfLines(line);
  return row < trace.length && trace.line(row) === line ? row : undefined;
}

/** The row of an element, from the nearest `data-flight` or `data-line` attribute around the element. */
function rowOfElement(target: EventTarget | null): number | undefined {
  const { flight, line } = (target as Element).closest<HTMLElement>("[data-flight], [data-line]")?.dataset ?? {};
  const found = flight === undefined ? undefined : view.value.moment.flights.get(Number(flight));
  if (found !== undefined) return rowOfFlight(found);
  return line === undefined ? undefined : rowOfLine(Number(line));
}

function highlight(event: Event): void {
  focusedRow.value = rowOfElement(event.target);
}

function clearHighlight(): void {
  focusedRow.value = undefined;
}

/** Event handlers that highlight the element with `data-flight` or `data-line` that has the pointer or the focus. */
export const pointing = {
  onPointerOver: highlight,
  onPointerLeave: clearHighlight,
  onFocusIn: highlight,
  onFocusOut: clearHighlight,
};

interface Ends {
  readonly from: number | undefined;
  readonly to: number;
  readonly isResponse: boolean;
}

/** The row in which the message of a row was sent. `undefined` if the row has no message, or the trace lacks its send. */
function sendOf(row: number): number | undefined {
  const { trace } = view.value;
  const kind = trace.kind(row);
  if (kind === "send") return row;
  return kind === "receive" || kind === "drop" ? trace.pair(row) : undefined;
}

/** The sender and the receiver of the highlighted message. For any other event, `to` is its node, and there is no `from`. */
export function pointedEnds(): Ends | undefined {
  const row = focusedRow.value;
  if (row === undefined) return undefined;
  const { trace } = view.value;
  if (row >= trace.length) return undefined;
  const send = sendOf(row);
  if (send === undefined) return { from: undefined, to: trace.node(row), isResponse: false };
  return { from: trace.node(send), to: trace.to(send)!, isResponse: isResponse(payloadOf(trace.text(send))) };
}

/** Seeks to a row of the trace, and selects its message if that is then in flight. */
export function goToRow(row: number): void {
  isPlaying.value = false;
  const line = view.value.trace.line(row);
  move((timeline) => timeline.seek(line + 1));
  const flights = [...view.value.moment.flights.values()];
  selectedFlight.value = flights.find((flight) => rowOfFlight(flight) === row)?.number;
}
