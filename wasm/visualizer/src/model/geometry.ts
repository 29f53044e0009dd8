/** A point in a picture. */
export interface Coordinates {
  readonly x: number;
  readonly y: number;
}

const BEND = 12;

/** The path of an arrow along corners, which are rounded. */
export function arrowPath(corners: readonly Coordinates[]): string {
  const points = corners.filter(({ x, y }, at) => x !== corners[at - 1]?.x || y !== corners[at - 1]?.y);
  const text = ({ x, y }: Coordinates): string => `${round(x)} ${round(y)}`;
  const towards = (from: Coordinates, to: Coordinates): string => {
    const share = Math.min(0.5, BEND / Math.hypot(to.x - from.x, to.y - from.y));
    return text({ x: from.x + share * (to.x - from.x), y: from.y + share * (to.y - from.y) });
  };
  const bends = points
    .slice(1, -1)
    .map((point, at) => `L ${towards(point, points[at]!)} Q ${text(point)} ${towards(point, points[at + 2]!)}`);
  const before = points.at(-2)!;
  const end = points.at(-1)!;
  const dx = Math.sign(end.x - before.x);
  const dy = Math.sign(end.y - before.y);
  const back = (length: number, aside: number): string =>
    text({ x: end.x - dx * length - dy * aside, y: end.y - dy * length + dx * aside });
  return `M ${text(points[0]!)} ${bends.join(" ")} L ${text(end)} M ${back(8, 5)} L ${text(end)} L ${back(8, -5)}`;
}

/** The path of an arc from the top, clockwise, over this share of the circle. */
export function arc({ x, y }: Coordinates, radius: number, share: number): string {
  if (share <= 0) return "";
  // SVG draws nothing for an arc that ends where it begins.
  const whole = Math.min(share, 0.9999);
  const angle = 2 * Math.PI * whole - Math.PI / 2;
  const endX = x + radius * Math.cos(angle);
  const endY = y + radius * Math.sin(angle);
  return `M ${x} ${y - radius} A ${radius} ${radius} 0 ${whole > 0.5 ? 1 : 0} 1 ${round(endX)} ${round(endY)}`;
}

/** The corners of a regular polygon. */
export function polygon({ x, y }: Coordinates, radius: number, corners: number): string {
  return Array.from({ length: corners }, (_, at) => {
    const angle = (2 * Math.PI * at) / corners - Math.PI / 2;
    return `${round(x + radius * Math.cos(angle))},${round(y + radius * Math.sin(angle))}`;
  }).join(" ");
}

function round(value: number): number {
  return Math.round(value * 100) / 100;
}

/** The colour of a term. Term 0 is grey, and later terms take turns with eleven colours. */
export function termColour(term: bigint | number): number {
  return Number((BigInt(term) - 1n) % 11n) + 1;
}
