import { computed, signal } from "@preact/signals";
import { useLayoutEffect, useRef } from "preact/hooks";
import { CROWDED, draw, drawHeads, HEAD } from "../model/drawing.js";
import { isSame, nearest, rowsOf, type Scene, sizeOf, spaceTime } from "../model/space-time.js";
import { describeRow } from "../model/describe.js";
import { seconds } from "../model/words.js";
import { goToRow } from "./pointing.js";
import { Filters, Legend } from "./space-time-filters.js";
import { CanvasPlot, SvgPlot } from "./space-time-plot.js";
import {
  frame,
  HEIGHT,
  isFollowing,
  SCALES,
  scale,
  shownTop,
  top,
  usPerPixel,
  wholeHeight,
  width,
} from "./space-time-state.js";
import { focusedRow, view } from "./store.js";

/** Maximum number of events in the list. */
const MAX_LISTED = 200;

export const scene = computed<Scene>(() => spaceTime(view.value.trace, frame()));
const isListed = signal(false);
/** Screen readers announce events that were reached by key, but not those under the pointer. */
const isByKey = signal(false);

function point(row: number | undefined, byKey = false): void {
  isByKey.value = byKey;
  focusedRow.value = row;
}

function rowAt(event: MouseEvent): number | undefined {
  const { left, top } = (event.currentTarget as HTMLElement).getBoundingClientRect();
  return nearest(view.value.trace, scene.value, event.clientX - left, event.clientY - top);
}

/** The up and down keys move to the previous or next event. */
function onKey(event: KeyboardEvent): void {
  const { key } = event;
  if (key === "Enter" && focusedRow.value !== undefined) goToRow(focusedRow.value);
  else if (key === "Escape") point(undefined);
  else if (key === "ArrowDown" || key === "ArrowUp") step(key === "ArrowDown");
  else return;
  event.preventDefault();
  event.stopPropagation();
}

function step(isDown: boolean): void {
  const rows = rowsOf(scene.value);
  const focused = focusedRow.value;
  const next = isDown ? rows.find((row) => row > (focused ?? -1)) : rows.findLast((row) => row < (focused ?? Infinity));
  if (next !== undefined) return point(next, true);
  // At the edge of the view, scroll on.
  scrollTo(shownTop() + (isDown ? HEIGHT : -HEIGHT) / 2);
}

function scrollTo(pixels: number): void {
  isFollowing.value = false;
  top.value = Math.max(0, Math.min(pixels, wholeHeight() - HEIGHT));
}

function Plot() {
  const scroller = useRef<HTMLDivElement>(null);
  const shown = scene.value;
  const { trace } = view.value;
  const shapes = draw(shown, (row) => isSame(trace, row, focusedRow.value));
  useLayoutEffect(() => {
    const element = scroller.current!;
    const observer = new ResizeObserver(() => (width.value = element.clientWidth));
    observer.observe(element);
    return () => {
      observer.disconnect();
      // The stage would otherwise keep highlighting the last event.
      point(undefined);
    };
  }, []);
  const wanted = shownTop();
  useLayoutEffect(() => {
    const element = scroller.current!;
    if (Math.abs(element.scrollTop - wanted) > 1) element.scrollTop = wanted;
  }, [wanted]);
  const onScroll = (): void => {
    // The event of the last frame's scrolling can come after the drawer has closed.
    if (scroller.current === null) return;
    const { scrollTop } = scroller.current;
    if (Math.abs(scrollTop - shownTop()) > 2) scrollTo(scrollTop);
  };
  const Renderer = sizeOf(shown) > CROWDED ? CanvasPlot : SvgPlot;
  return (
    <div translate={false}>
      <svg class="node-labels" width={shown.width} height={HEAD} aria-hidden="true">
        {drawHeads(shown).map(
          (head) =>
            head.type === "text" && (
              <text key={head.text} x={head.x} y={head.y} text-anchor="middle">
                {head.text}
              </text>
            ),
        )}
      </svg>
      <div
        ref={scroller}
        class="diagram-viewport"
        tabIndex={0}
        role="group"
        aria-label="Space-time diagram. Time runs down. Up and down arrows go from event to event, Enter goes there."
        onScroll={onScroll}
        onKeyDown={onKey}
      >
        <div class="scroll-content" ref={(element) => void element?.style.setProperty("height", `${wholeHeight()}px`)}>
          {/* biome-ignore lint/a11y: the viewport around this element handles the keyboard. */}
          <div
            class="sticky"
            onPointerDown={(event) => point(rowAt(event))}
            onPointerMove={(event) => point(rowAt(event))}
            onPointerLeave={() => point(undefined)}
            onClick={(event) => {
              // Click coordinates are rounded to pixels, so prefer the row that is already highlighted.
              const row = focusedRow.value ?? rowAt(event);
              point(row);
              if (row !== undefined) goToRow(row);
            }}
          >
            <Renderer shapes={shapes} width={shown.width} height={shown.height} />
          </div>
        </div>
      </div>
    </div>
  );
}

/** The diagram as a list, for screen readers and for reading. */
function List() {
  const { trace } = view.value;
  const rows = rowsOf(scene.value).slice(0, MAX_LISTED);
  return (
    <details class="event-list" open={isListed.value} onToggle={(event) => (isListed.value = event.currentTarget.open)}>
      <summary>The same as a list</summary>
      {isListed.value && (
        <ol aria-label="Events in sight">
          {rows.map((row) => (
            <li key={row} class={isSame(trace, row, focusedRow.value) ? "highlighted" : ""}>
              <button
                type="button"
                class="time"
                onClick={() => goToRow(row)}
                onFocus={() => point(row)}
                title="Go there"
              >
                {seconds(trace.at(row))}
              </button>{" "}
              {describeRow(trace, row, view.value.moment.commands)}
            </li>
          ))}
        </ol>
      )}
    </details>
  );
}

function Zoom() {
  const at = SCALES.indexOf(scale.value);
  const zoom = (by: number): void => {
    const middle = (shownTop() + HEIGHT / 2) * usPerPixel();
    scale.value = SCALES[Math.max(0, Math.min(SCALES.length - 1, at + by))]!;
    if (!isFollowing.value) scrollTo(middle / usPerPixel() - HEIGHT / 2);
  };
  return (
    <span class="zoom">
      <button type="button" onClick={() => zoom(1)} disabled={at === SCALES.length - 1} aria-label="More time in sight">
        −
      </button>
      <span class="value">{seconds(HEIGHT * usPerPixel())} in sight</span>
      <button type="button" onClick={() => zoom(-1)} disabled={at === 0} aria-label="Less time in sight">
        +
      </button>
      <button
        type="button"
        aria-pressed={isFollowing.value}
        onClick={() => {
          if (isFollowing.value) scrollTo(shownTop());
          else isFollowing.value = true;
        }}
      >
        Follow now
      </button>
    </span>
  );
}

/** The steps of the nodes: time runs down, each node has a column, and messages are lines between them. */
export function SpaceTime() {
  const { trace } = view.value;
  const row = focusedRow.value;
  return (
    <section class="card space-time" aria-label="Space-time">
      <div class="head">
        <h2>
          Space-time <small>time runs down; a click goes there</small>
        </h2>
        <Zoom />
      </div>
      <Filters />
      <Plot />
      <p class="caption" aria-live={isByKey.value ? "polite" : "off"}>
        {row !== undefined && row < trace.length
          ? `${seconds(trace.at(row))}: ${describeRow(trace, row, view.value.moment.commands)}`
          : "Point at a node or message to read about it."}
      </p>
      <Legend />
      <List />
    </section>
  );
}
