import type { Place } from "../../model/geometry.js";
import { layout } from "./scene.js";

/** A word that travels. It stays in front of a node, and does not cover it. */
export function Token({ text, place }: { text: string; place: Place }) {
  const { isNarrow, network } = layout.value;
  const shown = isNarrow ? text.replace(" = ", "=") : text;
  const [width, height] = isNarrow ? [shown.length * 7.5 + 12, 21] : [shown.length * 9 + 18, 28];
  const x = Math.max(width / 2, Math.min(place.x, network.x + network.width + 4 - width / 2));
  return (
    <g class="token" transform={`translate(${x} ${place.y})`}>
      <rect x={-width / 2} y={-height / 2} width={width} height={height} rx={height / 2} />
      <text>{shown}</text>
    </g>
  );
}
