import type { TokenBox } from "../../model/tokens.js";

/** A word that travels. */
export function Token({ text, x, y, width, height }: TokenBox) {
  return (
    <g class="token" transform={`translate(${x} ${y})`}>
      <rect x={-width / 2} y={-height / 2} width={width} height={height} rx={height / 2} />
      <text>{text}</text>
    </g>
  );
}
