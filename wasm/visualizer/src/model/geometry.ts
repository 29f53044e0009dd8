/** A point in a picture. */
export interface Place {
  readonly x: number;
  readonly y: number;
}

/** A cubic Bézier curve. */
export type Curve = readonly [Place, Place, Place, Place];

/** Returns the point at a fraction of a curve. */
export function along(curve: Curve, share: number): Place {
  const rest = 1 - share;
  const weights = [rest ** 3, 3 * rest ** 2 * share, 3 * rest * share ** 2, share ** 3];
  const sum = (axis: keyof Place): number => curve.reduce((all, place, at) => all + place[axis] * weights[at]!, 0);
  return { x: round(sum("x")), y: round(sum("y")) };
}

/** The beginning of a curve, up to a fraction, bent so that it ends at `end`. */
export function trail([start, first, second]: Curve, share: number, end: Place): Curve {
  const mix = (from: Place, to: Place): Place => ({
    x: from.x + share * (to.x - from.x),
    y: from.y + share * (to.y - from.y),
  });
  return [start, mix(start, first), mix(mix(start, first), mix(first, second)), end];
}

export function curvePath(curve: Curve): string {
  const [start, ...others] = curve.map(({ x, y }) => `${round(x)} ${round(y)}`);
  return `M ${start} C ${others.join(" ")}`;
}

/** The path of an arc from the top, clockwise, over this share of the circle. */
export function arc({ x, y }: Place, radius: number, share: number): string {
  if (share <= 0) return "";
  const whole = Math.min(share, 0.9999);
  const angle = 2 * Math.PI * whole - Math.PI / 2;
  const [endX, endY] = [x + radius * Math.cos(angle), y + radius * Math.sin(angle)];
  return `M ${x} ${y - radius} A ${radius} ${radius} 0 ${whole > 0.5 ? 1 : 0} 1 ${round(endX)} ${round(endY)}`;
}

/** The corners of a regular polygon. */
export function polygon({ x, y }: Place, radius: number, corners: number): string {
  return Array.from({ length: corners }, (_, at) => {
    const angle = (2 * Math.PI * at) / corners - Math.PI / 2;
    return `${round(x + radius * Math.cos(angle))},${round(y + radius * Math.sin(angle))}`;
  }).join(" ");
}

function round(value: number): number {
  return Math.round(value * 100) / 100;
}

/** Which of eight colours a term has. */
export function termColour(term: bigint | number): number {
  return Number(BigInt(term) % 8n);
}
