import type { Place } from "./geometry.js";
import type { Layout } from "./layout.js";

/** A word that travels over the stage. Its place is its centre. */
export interface TokenBox extends Place {
  readonly text: string;
  readonly width: number;
  readonly height: number;
}

/** The box of a word at a place of its link. It stays in front of a node, and does not cover it. */
export function tokenBox({ isNarrow, network }: Layout, word: string, place: Place): TokenBox {
  const text = isNarrow ? word.replace(" = ", "=") : word;
  const [width, height] = isNarrow ? [text.length * 7.5 + 12, 21] : [text.length * 9 + 18, 28];
  const x = Math.max(width / 2, Math.min(place.x, network.x + network.width + 4 - width / 2));
  return { text, width, height, x, y: place.y };
}

/** The vertical distance that two boxes need. It shrinks gradually as they move apart sideways, so that neither jumps. */
function distance(one: TokenBox, other: TokenBox): number {
  const clearance = Math.abs(one.x - other.x) - (one.width + other.width) / 2;
  return one.height + 2 - 3 * Math.max(0, clearance);
}

/** Moves boxes, which are sorted by `y`, down (1) or up (-1) until they are clear of each other and of an edge. */
function push(boxes: readonly TokenBox[], direction: 1 | -1, edge: number): TokenBox[] {
  const placed: TokenBox[] = [];
  for (const box of direction === 1 ? boxes : boxes.toReversed()) {
    const limits = placed.map((other) => direction * other.y + distance(box, other));
    placed.push({ ...box, y: direction * Math.max(direction * box.y, direction * edge + box.height / 2, ...limits) });
  }
  return direction === 1 ? placed : placed.reverse();
}

/** Moves boxes vertically so that none covers another. If the stage is too low for that, they keep their places. */
export function spread({ top, height }: Layout, boxes: readonly TokenBox[]): readonly TokenBox[] {
  const sorted = boxes.toSorted((one, other) => one.y - other.y);
  const [down, up] = [push(sorted, 1, top), push(sorted, -1, height)];
  const centred = sorted.map((box, at) => ({ ...box, y: (down[at]!.y + up[at]!.y) / 2 }));
  const inside = push(push(centred, 1, top), -1, height);
  return inside.some(({ y }) => y < top) ? boxes : boxes.map((box) => inside[sorted.indexOf(box)]!);
}
