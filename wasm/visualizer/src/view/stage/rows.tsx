import { termColour } from "../../model/geometry.js";
import { indexLabels, rowY } from "../../model/layout.js";
import { partitionLabel } from "../../model/partition.js";
import type { StageRow } from "../../model/stage.js";
import { trunksWidth } from "../../model/traffic.js";
import { switchPower } from "../user-actions.js";
import { openDrawer } from "../drawer-state.js";
import { isSimplified, step } from "../lesson-state.js";
import { chosenNode, keyedNode, recording, selectedNode } from "../store.js";
import { LogCells } from "./log-cells.js";
import { DiskIcon, NodeShape } from "./node-shape.js";
import { pressable } from "./pressable.js";
import { columns, ids, layout, showsProgress, table, unreachable } from "./scene.js";

/** The titles of the columns, and the index above each entry. */
export function ColumnHeaders() {
  const { top, log, value, isNarrow } = layout.value;
  const labels = isSimplified.value ? [] : indexLabels(layout.value, columns.value);
  return (
    <g class="column-headers" transform={`translate(0 ${top - 7})`} aria-hidden="true">
      <text x={log.x + (isSimplified.value ? 24 : isNarrow ? -6 : -14)}>log</text>
      {labels.map(([index, x]) => (
        <text key={index} x={x}>
          {index}
        </text>
      ))}
      <text x={value.x + value.width / 2}>{recording.value === undefined ? "value" : "commit"}</text>
    </g>
  );
}

function Value({ row: { value: text, role } }: { row: StageRow }) {
  const { value, cellY, cellHeight, isNarrow } = layout.value;
  const whole = text ?? (isSimplified.value && role !== "down" ? "x = ?" : "–");
  const shown = isNarrow ? whole.replace(" = ", "=") : whole;
  return (
    <g class={text === undefined ? "value-box empty" : "value-box"} transform={`translate(${value.x} ${cellY})`}>
      {/* A new value is a new element, so that it flashes. */}
      <rect key={text} y={-cellHeight / 2} width={value.width} height={cellHeight} rx={cellHeight / 2} />
      <text x={value.width / 2} class={shown.length > (isNarrow ? 4 : 6) ? "long" : ""}>
        {shown.length > 9 ? `${shown.slice(0, 8)}…` : shown}
      </text>
    </g>
  );
}

function Power({ id, isUp }: { id: number; isUp: boolean }) {
  const { powerX, cellY, cellHeight } = layout.value;
  const name = `Switch node ${id} ${isUp ? "off" : "on"}`;
  return (
    <g class="power" transform={`translate(${powerX} ${cellY})`} {...pressable(name, () => switchPower(id))}>
      <title>{name}</title>
      <circle r={Math.min(16, cellHeight / 2 + 2)} />
      <path d="M 0 -9 V -1 M -5 -5.5 A 7.5 7.5 0 1 0 5 -5.5" />
    </g>
  );
}

/** The role and term of a node, and the nodes that it cannot hear, or else the leader's indexes for it. */
function Title({ row, cut }: { row: StageRow; cut: readonly number[] }) {
  const { log, cellY, cellHeight, isNarrow } = layout.value;
  const progress = showsProgress.value && cut.length === 0 ? row.progress : undefined;
  const isShort = isNarrow && (cut.length > 0 || progress !== undefined);
  const partition = partitionLabel(cut, ids.value.length, isNarrow);
  const gap = isNarrow ? 7 : 12;
  return (
    <text class="title" x={log.x + 2} y={cellY - cellHeight / 2 - (isNarrow ? 9 : 13)}>
      <tspan class="role">{row.name}</tspan>
      {!isSimplified.value && (
        <tspan class="detail" dx={gap}>
          {isShort ? `term ${row.term}` : row.detail}
        </tspan>
      )}
      {cut.length > 0 && (
        <tspan class="annotation unreachable" dx={gap}>
          {partition}
        </tspan>
      )}
      {progress && <tspan class="annotation match" dx={gap}>{`match ${progress.match}`}</tspan>}
      {progress && <tspan class="annotation next" dx={gap}>{`next ${progress.next}`}</tspan>}
    </text>
  );
}

function Row({ row, at }: { row: StageRow; at: number }) {
  const { width, nodeX, radius, rowHeight, cellHeight, network, isNarrow } = layout.value;
  const cut = unreachable.value[at] ?? [];
  const classes = ["node", row.role, `term-${termColour(row.term)}`, row.membership];
  if (row.isPreCandidate) classes.push("pre-candidate");
  if (row.witnessed) classes.push("witness");
  if (step.value?.nodes?.includes(row.id)) classes.push("discussed");
  if (keyedNode.value === row.id && selectedNode.value === row.id) classes.push("selected");
  const left = nodeX - radius - (isNarrow ? 3 : 5);
  const bandHeight = Math.min(rowHeight - 2, cellHeight + (isNarrow ? 32 : 46));
  // Arrows between connected nodes can pass an isolated node, so the partition does not extend across them.
  const partitionLeft = network.x + trunksWidth(layout.value);
  const select = (): void => {
    chosenNode.value = row.id;
    openDrawer("Node");
  };
  return (
    <g class={classes.join(" ")} transform={`translate(0 ${rowY(layout.value, at)})`}>
      <rect class="row-background" x={left} y={-bandHeight / 2} width={width - left - 2} height={bandHeight} rx={14} />
      {cut.includes(ids.value[at - 1]!) && (
        <path class="partition-line" d={`M ${partitionLeft} ${-rowHeight / 2} H ${width - 4}`} />
      )}
      <g class="shape" transform={`translate(${nodeX} 0)`} {...pressable(`Show node ${row.id}`, select)}>
        <NodeShape row={row} radius={radius} />
      </g>
      {row.disk && <DiskIcon disk={row.disk} />}
      <Title row={row} cut={cut} />
      <LogCells row={row} />
      {!row.witnessed && <Value row={row} />}
      {recording.value === undefined && <Power id={row.id} isUp={row.role !== "down"} />}
    </g>
  );
}

export function Rows() {
  return (
    <>
      {table.value.rows.map((row, at) => (
        <Row key={row.id} row={row} at={at} />
      ))}
    </>
  );
}
