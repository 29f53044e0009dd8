import { arc, polygon } from "../../model/geometry.js";
import { rowY } from "../../model/layout.js";
import type { DiskStatus, StageRow } from "../../model/stage.js";
import { view } from "../store.js";
import { layout, table } from "./scene.js";

const CENTRE = { x: 0, y: 0 };

/** Follower: circle; candidate: hexagon; leader: dark, with a crown; witness: a smaller square. */
function Body({ row, radius }: { row: StageRow; radius: number }) {
  const half = radius * 0.75;
  if (row.witnessed) return <rect class="body" x={-half} y={-half} width={2 * half} height={2 * half} rx={4} />;
  if (row.role === "candidate") return <polygon class="body" points={polygon(CENTRE, radius + 1, 6)} />;
  if (row.role !== "leader") return <circle class="body" r={radius} />;
  return (
    <>
      <circle class="body" cy={radius * 0.3} r={radius * 1.05} />
      <path
        class="crown"
        d="M -14 0 L -19 -18 L -8 -10 L 0 -22 L 8 -10 L 19 -18 L 14 0 Z"
        transform={crownAt(radius)}
      />
    </>
  );
}

function crownAt(radius: number): string {
  return `translate(0 ${-radius * 0.5}) scale(${radius / 23})`;
}

/** A disk with the number of pending writes; dashed, with a cross, if the disk is frozen. */
export function DiskIcon({ disk: { writes, isFrozen } }: { disk: DiskStatus }) {
  const { nodeX, radius } = layout.value;
  const classes = ["disk-icon", writes > 0 ? "busy" : "", isFrozen ? "frozen" : ""].join(" ");
  return (
    <g class={classes} transform={`translate(${nodeX + radius - 2} ${radius - 16})`}>
      <title>{`${writes || "no"} pending ${writes === 1 ? "write" : "writes"}${isFrozen ? "; frozen" : ""}`}</title>
      <path d="M -11 0 v 17 a 11 4 0 0 0 22 0 v -17" />
      <ellipse rx={11} ry={4} />
      <text y={12}>{writes}</text>
      {isFrozen && <path class="cross" d="M -5 -16 l 10 10 m 0 -10 l -10 10" />}
    </g>
  );
}

export function NodeShape({ row, radius }: { row: StageRow; radius: number }) {
  return (
    <>
      <circle class="focus-ring" r={radius + 9} />
      <Body row={row} radius={radius} />
      <text class="id" y={row.role === "leader" ? radius * 0.4 : 0} font-size={radius * 0.95}>
        {row.id}
      </text>
    </>
  );
}

/** The time until each node starts an election. Leaders and witnesses start none. */
export function Timers() {
  const { moment, now } = view.value;
  const { nodeX, radius } = layout.value;
  const arcs = table.value.rows.flatMap(({ id, role, witnessed }, at) => {
    const timer = moment.timers.get(id);
    if (timer === undefined || role === "leader" || witnessed) return [];
    const share = Math.min(1, (now - timer.setAt) / (timer.firesAt - timer.setAt));
    return [<path key={id} d={arc({ x: nodeX, y: rowY(layout.value, at) }, radius * 1.1 + 2, 1 - share)} />];
  });
  return <g class="timers">{arcs}</g>;
}
