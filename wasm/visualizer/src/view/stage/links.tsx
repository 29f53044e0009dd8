import { along, type Curve, curvePath } from "../../model/geometry.js";
import { link, rowY } from "../../model/layout.js";
import { pointedEnds } from "../pointing.js";
import { steady } from "../steady.js";
import { servers, timeline } from "../store.js";
import { ids, layout, rowOf } from "./scene.js";

/** The curve from one node to another. */
export function between(from: number, to: number): Curve {
  return link(layout.value, rowOf(from), rowOf(to), ids.value.length);
}

/** Each pair of nodes, and which of its two directions are cut. */
const links = steady(() => {
  servers.value;
  const run = timeline.peek();
  return ids.value.flatMap((one, at) =>
    ids.value.slice(at + 1).map((other) => ({ one, other, there: run.isCut(one, other), back: run.isCut(other, one) })),
  );
});

/** More links than this are a tangle, and only those that are cut are drawn. */
const MAX_LINKS = 36;

/** The links. One that is cut in one direction has its cross nearer to the node that is not heard. */
export function Links() {
  const shown = links.value.length > MAX_LINKS ? links.value.filter(({ there, back }) => there || back) : links.value;
  return (
    <g class="links">
      {shown.map(({ one, other, there, back }) => {
        const curve = between(one, other);
        if (!there && !back) return <path key={`${one} ${other}`} d={curvePath(curve)} />;
        const { x, y } = along(curve, there && back ? 0.5 : there ? 0.25 : 0.75);
        return (
          <g key={`${one} ${other}`} class="cut">
            <path d={curvePath(curve)} />
            <path class="cross" d={`M ${x - 5} ${y - 5} l 10 10 m 0 -10 l -10 10`} />
          </g>
        );
      })}
    </g>
  );
}

/** The highlighted message or node. */
export function PointedAt() {
  const ends = pointedEnds();
  if (ends === undefined || rowOf(ends.to) < 0) return null;
  if (ends.from !== undefined) return <path class="pointed-at" d={curvePath(between(ends.from, ends.to))} />;
  const { nodeX, radius } = layout.value;
  return <circle class="pointed-at" cx={nodeX} cy={rowY(layout.value, rowOf(ends.to))} r={radius + 10} />;
}
