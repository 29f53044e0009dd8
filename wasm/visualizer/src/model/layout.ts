import type { Coordinates } from "./geometry.js";

/** A vertical strip of the stage. */
export interface Column {
  readonly x: number;
  readonly width: number;
}

/**
 * The places on the stage. Each node has a row: its shape, its role above its log, its value and its power button.
 * Messages travel on lanes to the left of the nodes. All lengths are in units, of which text has 13 to 24.
 */
export interface Layout {
  /** Pixels in a unit. */
  readonly scale: number;
  readonly width: number;
  readonly height: number;
  /** Whether the client is above the rows, and not beside them. */
  readonly isNarrow: boolean;
  readonly client: Coordinates;
  /** The upper edge of the first row. */
  readonly top: number;
  readonly rowHeight: number;
  readonly radius: number;
  readonly nodeX: number;
  readonly powerX: number;
  readonly network: Column;
  readonly log: Column;
  readonly value: Column;
  /** The middle of the cells, from the middle of their row. */
  readonly cellY: number;
  readonly cellHeight: number;
}

/** The units that each of the two arrangements needs. */
const WIDE = { width: 1_040, head: 30, row: 82, crowdedRow: 64, highestRow: 130 };
const NARROW = { width: 420, head: 58, row: 41, crowdedRow: 40, highestRow: 116 };

/** From this number of pixels on, the wide arrangement is readable. */
const MIN_WIDE = 870;

/** The narrow arrangement grows no further than this, and gives any other width to the logs. */
const MAX_NARROW_SCALE = 1.15;

/** Fits the rows of `count` nodes into a number of pixels. */
export function layOut(pixelWidth: number, pixelHeight: number, count: number): Layout {
  const scaleOf = ({ width, head, row, crowdedRow }: typeof WIDE): number =>
    Math.min(pixelWidth / width, pixelHeight / (head + Math.max(3, count) * (count > 5 ? crowdedRow : row)));
  const isNarrow = pixelWidth < MIN_WIDE && scaleOf(NARROW) > scaleOf(WIDE);
  const needs = isNarrow ? NARROW : WIDE;
  const scale = Math.max(0.01, Math.min(scaleOf(needs), isNarrow ? MAX_NARROW_SCALE : Infinity));
  const width = pixelWidth / scale;
  const height = pixelHeight / scale;
  const rowHeight = Math.floor(Math.min(needs.highestRow, (height - needs.head) / Math.max(1, count)));
  const top = Math.floor(needs.head + (height - needs.head - count * rowHeight) / 2);
  const frame = { scale, width, height, isNarrow, top, rowHeight };
  return { ...frame, ...(isNarrow ? narrow(width, top, rowHeight) : wide(width, top, rowHeight, count)) };
}

type Columns = Omit<Layout, "scale" | "width" | "height" | "isNarrow" | "top" | "rowHeight">;

function wide(width: number, top: number, rowHeight: number, count: number): Columns {
  const radius = Math.floor(Math.min(30, rowHeight * 0.33));
  const network = { x: 120, width: Math.round(Math.min(340, width * 0.34 - 132)) };
  const nodeX = network.x + network.width + radius + 6;
  const logX = nodeX + radius + 16;
  const value = { x: width - 148, width: 102 };
  return {
    client: { x: 56, y: top + (count * rowHeight) / 2 - 24 },
    radius,
    nodeX,
    powerX: width - 23,
    network,
    log: { x: logX, width: value.x - 10 - logX },
    value,
    cellY: 11,
    cellHeight: Math.min(58, rowHeight - 31),
  };
}

function narrow(width: number, top: number, rowHeight: number): Columns {
  const radius = Math.floor(Math.min(20, rowHeight * 0.35));
  const network = { x: 4, width: Math.round(width * 0.25) };
  const nodeX = network.x + network.width + radius + 4;
  const logX = nodeX + radius + 10;
  const value = { x: width - 94, width: 58 };
  return {
    client: { x: 20, y: top - 39 },
    radius,
    nodeX,
    powerX: width - 18,
    network,
    log: { x: logX, width: value.x - 5 - logX },
    value,
    cellY: 8,
    cellHeight: Math.min(42, rowHeight - 20),
  };
}

/** The middle of a row. */
export function rowY({ top, rowHeight }: Layout, row: number): number {
  return top + (row + 0.5) * rowHeight;
}

/** The longest texts in the cells of one index, in characters. A cell without a text shows only its term. */
export interface TextLengths {
  readonly command: number;
  readonly caption: number;
}

/** The width that a line of a cell's caption needs. */
export function captionWidth(characters: number): number {
  return characters * 7 + 6;
}

/** Longer texts are shortened, so that one command cannot push the other entries off the stage. */
const MAX_CHARACTERS = 9;

/** The widths of the cells of an index: at `min`, the text has its smallest font and no spaces. */
function cellWidths({ command, caption }: TextLengths): { readonly min: number; readonly preferred: number } {
  const characters = Math.min(command, MAX_CHARACTERS);
  const min = command === 0 ? 13 : Math.max(37, 9.5 * characters - 10);
  const preferred = command === 0 ? 50 : Math.max(78, 15.5 * characters);
  const needed = captionWidth(Math.min(caption, MAX_CHARACTERS));
  return { min: Math.max(min, needed), preferred: Math.max(preferred, needed + 8) };
}

/** More entries than this are never side by side. */
export const MAX_CELLS = 14;

/** The columns of the newest entries that fit, in the order of the log. */
export function cellColumns({ log }: Layout, lengths: readonly TextLengths[]): Column[] {
  const widths = lengths.map(cellWidths);
  const sum = (which: "min" | "preferred"): number => widths.reduce((all, width) => all + width[which], 0);
  while (widths.length > 1 && sum("min") > log.width) widths.shift();
  const share = Math.min(1, (log.width - sum("min")) / (sum("preferred") - sum("min")));
  let end = log.x;
  return widths.map(({ min, preferred }) => {
    const x = end;
    const width = min + share * (preferred - min);
    end += width;
    return { x, width };
  });
}

const DIGIT_WIDTH = 9;
const LABEL_GAP = 8;

/**
 * The indexes to write above their columns, with the middle of each. A long index is wider than a narrow cell, so
 * this leaves out those that would touch a newer index, or the titles on both sides of the log.
 */
export function indexLabels({ log, value }: Layout, columns: ReadonlyMap<number, Column>): [number, number][] {
  const labels: [number, number][] = [];
  let end = value.x;
  for (const [index, { x, width }] of [...columns].reverse()) {
    const middle = x + width / 2;
    const half = (String(index).length * DIGIT_WIDTH) / 2;
    if (middle - half < log.x || middle + half > end) continue;
    labels.unshift([index, middle]);
    end = middle - half - LABEL_GAP;
  }
  return labels;
}
