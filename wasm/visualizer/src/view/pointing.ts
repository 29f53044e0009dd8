import { payloadOf } from "../engine/recording.js";
import { isResponse } from "../model/words.js";
import { focusedRow, isPlaying, move, selectedFlight, view } from "./store.js";

/** The row of a message that is in flight, whose text is `2 < 1 t1 #1 …`. */
function rowOfFlight({ to, text }: { readonly to: number; readonly text: string }): number | undefined {
  const { trace, lines } = view.value;
  return trace.findInFlight(to, text.slice(text.indexOf("<") + 2), lines);
}

/** The first row of a line, if it has any. */
function rowOfLine(line: number): number | undefined {
  const { trace } = view.value;
  const row = trace.countOfLines(line);
  return row < trace.length && trace.line(row) === line ? row : undefined;
}

/** The trace row that the nearest `data-flight` or `data-line` attribute around an element refers to. */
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

/** Event handlers for a container of such elements. The pointer and the keyboard focus both highlight a row. */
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

/** The nodes of the highlighted row: two for a message whose sender is known. */
export function pointedEnds(): Ends | undefined {
  const row = focusedRow.value;
  if (row === undefined) return undefined;
  const { trace } = view.value;
  if (row >= trace.length) return undefined;
  const kind = trace.kind(row);
  const send = kind === "send" ? row : kind === "receive" || kind === "drop" ? trace.pair(row) : undefined;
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
