import type { MessageKind } from "../engine/trace.js";
import { termColour } from "./geometry.js";
import {
  area,
  box,
  type Colour,
  corners,
  label,
  line,
  lowered,
  type Pen,
  type Point,
  type Shape,
  svgText,
} from "./shapes.js";
import { type Bar, GUTTER, type Mark, type Path, type Scene, sizeOf } from "./space-time.js";
import type { MarkKind } from "./describe.js";

/**
 * With more bars, messages and marks than this, only the important parts are drawn: no kinds of messages, no labels.
 */
export const CROWDED = 500;

/** The height of the header with the node names. */
export const HEAD = 26;

/** The shapes of a scene, the lowest first. The focused ones are emphasized. */
export function draw(scene: Scene, isFocused: (row: number) => boolean): Shape[] {
  const { lanes, flights, bars, marks } = scene;
  const gap = (lanes[1]?.x ?? 0) - (lanes[0]?.x ?? 0);
  const pens = flights.map((path) => ({ path, pen: penOf(path, isFocused(path.row)) }));
  const isCrowded = sizeOf(scene) > CROWDED;
  return [
    ...drawGrid(scene),
    ...pens.flatMap(({ path, pen }) => drawPath(path, pen)),
    ...bars.flatMap(drawBar),
    ...pens.flatMap(({ path, pen }) => drawEnd(path, pen.stroke)),
    ...(isCrowded ? [] : withoutOverprints(pens.flatMap(({ path, pen }) => drawMessage(path, gap, pen.stroke)))),
    ...bars.flatMap((bar) => drawLabel(bar, gap)),
    ...marks.flatMap((mark) => drawMark(mark, isFocused(mark.row))),
    ...drawNow(scene),
  ];
}

/** An upper estimate for the width of a bold letter, as a share of the font size. */
const LETTER_WIDTH = 0.7;

/** Drops each label that would overlap an equal one, as those of a broadcast into a partition do. */
function withoutOverprints(shapes: readonly Shape[]): Shape[] {
  const labels: Extract<Shape, { type: "text" }>[] = [];
  for (const shape of shapes) {
    if (shape.type !== "text") continue;
    const width = shape.text.length * shape.size * LETTER_WIDTH;
    const overlaps = labels.some(
      ({ text, x, y }) => text === shape.text && Math.abs(x - shape.x) < width && Math.abs(y - shape.y) < shape.size,
    );
    if (!overlaps) labels.push(shape);
  }
  return [...shapes.filter(({ type }) => type !== "text"), ...labels];
}

/** Renders a scene and its node labels as an SVG file. */
export function spaceTimeSvg(scene: Scene, hex: (colour: Colour) => string): string {
  const { width, height } = scene;
  const shapes = [
    ...draw(scene, () => false).map((shape) => lowered(shape, HEAD)),
    area(box(0, 0, width, HEAD), "card"),
    line(0, HEAD, width, HEAD, { stroke: "line", width: 1 }),
    ...drawHeads(scene),
  ];
  return svgText(shapes, width, height + HEAD, "Events of the nodes: time runs down", hex);
}

/** The names of the nodes above their lines. */
export function drawHeads({ lanes }: Scene): Shape[] {
  return lanes.map(({ node, x }) => label(x, 18, String(node), "ink", { anchor: "middle", isBold: true, size: 15 }));
}

/** A time label within this many pixels of the label "now" is omitted. */
const NOW_CLEARANCE = 12;

function drawGrid({ width, height, lanes, ticks, now }: Scene): Shape[] {
  const times = ticks.flatMap(({ y, text }) => {
    const across = line(GUTTER - 8, y, width, y, { stroke: "soft", width: 1 });
    const time = label(GUTTER - 12, y + 4, text, "faint", { anchor: "end" });
    return Math.abs(y - now) < NOW_CLEARANCE ? [across] : [across, time];
  });
  return [...times, ...lanes.map(({ x }) => line(x, 0, x, height, { stroke: "faint", width: 1, dash: [1, 5] }))];
}

/** Draws the line for the current time, and fades everything after it. */
function drawNow({ width, height, now }: Scene): Shape[] {
  if (now >= height) return [];
  const y = Math.max(0, now);
  return [
    { ...area(box(0, y, width, height), "card"), opacity: 0.6 },
    line(GUTTER - 8, y, width, y, { stroke: "accent", width: 2 }),
    label(GUTTER - 12, y + 4, "now", "accent", { anchor: "end", isBold: true }),
  ];
}

const BAR_HALF_WIDTH = { follower: 4, candidate: 6, leader: 8 } as const;
const HATCH_SPACING = 6;
/** A bar that is shorter has no room for its label. */
const MIN_LABEL = 15;
/** Lines that are closer have no room for the name of a role between them. */
const MIN_GAP = 96;

/** Draws a role bar. Candidates are wider than followers and ruled; leaders are widest and have a centre line. */
function drawBar({ x, from, to, role, term }: Bar): Shape[] {
  const half = BAR_HALF_WIDTH[role];
  const bar = area(box(x - half, from, x + half, to), colourOf(term), "ink", role === "leader" ? 1.5 : 0.75);
  if (role === "follower") return [bar];
  if (role === "leader") return [bar, line(x, from, x, to, { stroke: "on-term", width: 1.5 })];
  const count = Math.max(0, Math.floor((to - from) / HATCH_SPACING));
  const rules = Array.from({ length: count }, (_, at) => from + HATCH_SPACING * (at + 0.5));
  return [bar, ...rules.map((y) => line(x - half, y, x + half, y, { stroke: "on-term", width: 1 }))];
}

/** The term of a bar, and its role where there is room. */
function drawLabel({ x, from, to, role, term }: Bar, gap: number): Shape[] {
  const top = Math.max(0, from);
  if (to - top < MIN_LABEL) return [];
  const text = role === "follower" || gap < MIN_GAP ? `t${term}` : `t${term} ${role}`;
  return [label(x + BAR_HALF_WIDTH[role] + 4, top + 12, text, "ink", { isBold: role === "leader", hasHalo: true })];
}

function colourOf(term: number): Colour {
  return `t${termColour(term)}`;
}

/** Ordinary messages are thin. Special ones have a colour and a dash pattern. */
function penOf({ kind, end, isLate }: Path, isFocused: boolean): Pen {
  const isQuiet = kind === "heartbeat" || kind === "reply";
  const usual = isQuiet ? "faint" : "ink";
  const stroke = isFocused ? "accent" : end === "lost" ? "bad" : isLate ? "warn" : usual;
  const width = (isFocused ? 3 : isQuiet ? 0.9 : 1.4) + (end === "lost" || isLate ? 0.3 : 0);
  if (end === "lost") return { stroke, width, dash: [6, 4] };
  if (end !== "arrived") return { stroke, width, dash: [2, 3] };
  return isLate ? { stroke, width, dash: [10, 3, 2, 3] } : { stroke, width };
}

function direction({ x1, y1, x2, y2 }: Path): Point {
  const length = Math.hypot(x2 - x1, y2 - y1) || 1;
  return [(x2 - x1) / length, (y2 - y1) / length];
}

/** A duplicated message is a double line. */
function drawPath(path: Path, pen: Pen): Shape[] {
  const { x1, y1, x2, y2 } = path;
  const [ux, uy] = direction(path);
  return (path.isCopy ? [-2, 2] : [0]).map((aside) => {
    const dx = -uy * aside;
    const dy = ux * aside;
    return line(x1 + dx, y1 + dy, x2 + dx, y2 + dy, pen);
  });
}

/** Draws an arrow where a message arrived, a cross where it was lost, or a ring while its outcome is unknown. */
function drawEnd(path: Path, stroke: Colour): Shape[] {
  const { end, x2: x, y2: y, term } = path;
  if (end === "lost") return [5, -5].map((dx) => line(x - dx, y - 5, x + dx, y + 5, { stroke, width: 2.2 }));
  if (end === "open") return [area(corners(x, y, 4, 8), "card", stroke, 1.5)];
  const [ux, uy] = direction(path);
  const at = (back: number, aside: number): Point => [x - ux * back - uy * aside, y - uy * back + ux * aside];
  return [area([at(0, 0), at(9, 3.5), at(9, -3.5)], colourOf(term), stroke)];
}

/** The label is on the line, between the last two nodes that it passes. */
function drawMessage({ kind, term, end, isCopy, isLate, x1, y1, x2, y2 }: Path, gap: number, stroke: Colour): Shape[] {
  const share = Math.max(0.5, 1 - gap / 2 / Math.max(1, Math.abs(x2 - x1)));
  const x = x1 + (x2 - x1) * share;
  const y = y1 + (y2 - y1) * share;
  const facts = [isCopy ? "×2" : "", isLate ? "late" : "", end === "lost" ? "lost" : ""];
  const text = facts.filter((fact) => fact !== "").join(" ");
  const shape = drawKind(kind, x, y, colourOf(term), stroke);
  return text === "" ? [shape] : [shape, label(x + 8, y - 5, text, stroke, { isBold: true, hasHalo: true })];
}

/** Each kind of message has its own shape. */
function drawKind(kind: MessageKind, x: number, y: number, fill: Colour, stroke: Colour): Shape {
  switch (kind) {
    case "vote-call":
      return area(corners(x, y, 6, 4), fill, stroke);
    case "vote-reply":
      return area(corners(x, y, 6, 3), fill, stroke);
    case "append":
      return area(corners(x, y, 5.5, 12), fill, stroke);
    case "heartbeat":
      return area(corners(x, y, 3, 12), "card", stroke);
    case "reply":
      return area(box(x - 2.5, y - 2.5, x + 2.5, y + 2.5), "card", stroke);
    case "snapshot":
      return area(box(x - 6, y - 6, x + 6, y + 6), fill, stroke);
  }
}

/** The letter and the colour of each kind of mark. */
export const MARKS: Record<MarkKind, { readonly letter: string; readonly colour: Colour; readonly name: string }> = {
  start: { letter: "▲", colour: "good", name: "starts" },
  crash: { letter: "✕", colour: "bad", name: "crashes" },
  timeout: { letter: "T", colour: "warn", name: "its timer fires" },
  propose: { letter: "+", colour: "accent", name: "is asked by a client" },
  "pre-vote": { letter: "p", colour: "warn", name: "asks whether it would win" },
  election: { letter: "?", colour: "warn", name: "stands for election" },
  leader: { letter: "★", colour: "good", name: "leads" },
  commit: { letter: "✓", colour: "good", name: "knows of a commit" },
  note: { letter: "i", colour: "faint", name: "says something" },
};

function drawMark({ kind, x, y }: Mark, isFocused: boolean): Shape[] {
  const { letter, colour } = MARKS[kind];
  const circle = isFocused
    ? area(corners(x, y, 10, 16), "card", "accent", 3)
    : area(corners(x, y, 8, 16), "card", colour, 1.5);
  return [circle, label(x, y + 4, letter, colour, { anchor: "middle", isBold: true })];
}
