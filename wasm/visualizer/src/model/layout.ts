import type { Curve, Place } from "./geometry.js";

/** A vertical strip of the stage. */
export interface Column {
  readonly x: number;
  readonly width: number;
}

/**
 * The places on the stage. Each node has a row: its shape, its role, its log, its value and its power button. Messages
 * travel on curves to the left of the nodes. All lengths are in units, of which text has 13 to 24.
 */
export interface Layout {
  /** Pixels in a unit. */
  readonly scale: number;
  readonly width: number;
  readonly height: number;
  /** Whether the client is above the rows, and each role above its log. */
  readonly isNarrow: boolean;
  readonly client: Place;
  /** The upper edge of the first row. */
  readonly top: number;
  readonly rowHeight: number;
  readonly radius: number;
  readonly nodeX: number;
  readonly roleX: number;
  readonly powerX: number;
  readonly network: Column;
  readonly log: Column;
  readonly value: Column;
  /** The middle of the cells, from the middle of their row. */
  readonly cellY: number;
  readonly cellHeight: number;
}

/** The units that each of the two arrangements needs. */
const WIDE = { width: 1_040, head: 30, row: 80, crowdedRow: 60, highestRow: 130 };
const NARROW = { width: 420, head: 80, row: 68, crowdedRow: 58, highestRow: 116 };

/** From this number of pixels on, the wide arrangement is readable. */
const MIN_WIDE = 780;

/** Fits the rows of `count` nodes into a number of pixels. */
export function layOut(pixelWidth: number, pixelHeight: number, count: number): Layout {
  const scaleOf = ({ width, head, row, crowdedRow }: typeof WIDE): number =>
    Math.min(pixelWidth / width, pixelHeight / (head + Math.max(3, count) * (count > 5 ? crowdedRow : row)));
  const isNarrow = pixelWidth < MIN_WIDE && scaleOf(NARROW) > scaleOf(WIDE);
  const needs = isNarrow ? NARROW : WIDE;
  const scale = Math.max(0.01, scaleOf(needs));
  const [width, height] = [pixelWidth / scale, pixelHeight / scale];
  const rowHeight = Math.floor(Math.min(needs.highestRow, (height - needs.head) / Math.max(1, count)));
  const top = Math.floor(needs.head + (height - needs.head - count * rowHeight) / 2);
  const frame = { scale, width, height, isNarrow, top, rowHeight };
  return { ...frame, ...(isNarrow ? narrow(width, top, rowHeight) : wide(width, top, rowHeight, count)) };
}

type Columns = Omit<Layout, "scale" | "width" | "height" | "isNarrow" | "top" | "rowHeight">;

function wide(width: number, top: number, rowHeight: number, count: number): Columns {
  const radius = Math.floor(Math.min(36, rowHeight * 0.33));
  const network = { x: 150, width: Math.round(width * 0.14) };
  const nodeX = network.x + network.width + radius + 10;
  const roleX = nodeX + radius + 22;
  const value = { x: width - 166, width: 112 };
  return {
    client: { x: 66, y: top + (count * rowHeight) / 2 - 24 },
    radius,
    nodeX,
    roleX,
    powerX: width - 26,
    network,
    log: { x: roleX + 156, width: value.x - 18 - (roleX + 156) },
    value,
    cellY: 0,
    cellHeight: Math.min(58, rowHeight * 0.66),
  };
}

function narrow(width: number, top: number, rowHeight: number): Columns {
  const radius = Math.floor(Math.min(24, rowHeight * 0.31));
  const network = { x: 14, width: Math.round(width * 0.125) };
  const nodeX = network.x + network.width + radius + 8;
  const roleX = nodeX + radius + 14;
  const value = { x: width - 104, width: 64 };
  return {
    client: { x: 34, y: top - 54 },
    radius,
    nodeX,
    roleX,
    powerX: width - 20,
    network,
    log: { x: roleX, width: value.x - 6 - roleX },
    value,
    cellY: 9,
    cellHeight: Math.min(42, rowHeight - 28),
  };
}

/** The middle of a row. */
export function rowY({ top, rowHeight }: Layout, row: number): number {
  return top + (row + 0.5) * rowHeight;
}

/** Where messages leave and reach a node. */
function port(layout: Layout, row: number): Place {
  return { x: layout.network.x + layout.network.width, y: rowY(layout, row) };
}

/** The link between two of `count` rows. The farther apart they are, the wider it swings. */
export function link(layout: Layout, from: number, to: number, count: number): Curve {
  const [start, end] = [port(layout, from), port(layout, to)];
  const reach = 0.2 + (0.8 * Math.abs(to - from)) / Math.max(1, count - 1);
  // A curve swings three quarters as far as its control points.
  const x = start.x - (layout.network.width * reach) / 0.75;
  return [start, { x, y: start.y }, { x, y: end.y }, end];
}

/** The way from the client to a row. */
export function clientLink(layout: Layout, row: number): Curve {
  const { client, isNarrow } = layout;
  const end = port(layout, row);
  if (isNarrow) return [{ x: client.x, y: client.y + 22 }, { x: client.x, y: end.y }, { x: client.x, y: end.y }, end];
  const start = { x: client.x + 34, y: client.y };
  const x = (start.x + end.x) / 2;
  return [start, { x, y: start.y }, { x, y: end.y }, end];
}

/** The least and the best width of a cell for a command with this number of characters; 0 without one. */
function cellWidths(characters: number): readonly [number, number] {
  const shown = Math.min(characters, 9);
  return characters === 0 ? [13, 46] : [Math.max(37, 9.5 * shown - 10), Math.max(78, 15.5 * shown)];
}

/** More entries than this are never side by side. */
export const MAX_CELLS = 14;

/** The columns of the newest entries that fit, in the order of the log. Each index has the length of its command. */
export function cellColumns({ log }: Layout, lengths: readonly number[]): Column[] {
  const widths = lengths.map(cellWidths);
  const sum = (which: 0 | 1): number => widths.reduce((all, width) => all + width[which], 0);
  while (widths.length > 1 && sum(0) > log.width) widths.shift();
  const share = Math.min(1, (log.width - sum(0)) / (sum(1) - sum(0)));
  let end = log.x;
  return widths.map(([least, best]) => {
    const [x, width] = [end, least + share * (best - least)];
    end += width;
    return { x, width };
  });
}
