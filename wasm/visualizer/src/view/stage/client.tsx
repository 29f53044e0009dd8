import { computed } from "@preact/signals";
import { clientView } from "../../model/client.js";
import { send } from "../user-actions.js";
import { computedByValue } from "../computed-by-value.js";
import { view } from "../store.js";
import { pressable } from "./pressable.js";
import { layout } from "./scene.js";

export const clientState = computed(() => clientView(view.value.moment));
const calls = computedByValue(() => clientState.value.calls);

const MARKS = { waiting: "…", done: "✓", stale: "!", failed: "✕", unknown: "?" } as const;

/** The client, and what has become of its newest commands. A press on it sends another one. */
export function Client() {
  const { client, isNarrow } = layout.value;
  const [width, height] = isNarrow ? [92, 24] : [106, 28];
  return (
    <g class="client">
      <g transform={`translate(${client.x} ${client.y})`}>
        <g
          class="client-icon"
          transform={isNarrow ? "scale(0.5)" : ""}
          {...pressable("Let the client send a command", send)}
        >
          <title>Send a command</title>
          <circle class="hit-area" r={36} />
          <circle cy={-17} r={15} />
          <path d="M -29 31 v -6 a 22 22 0 0 1 22 -22 h 14 a 22 22 0 0 1 22 22 v 6 z" />
        </g>
        <text class="name" x={isNarrow ? 44 : 0} y={isNarrow ? 2 : -48}>
          client
        </text>
        {calls.value.map(({ command, outcome }, at) => (
          <g
            key={at}
            class={`call ${outcome}`}
            transform={isNarrow ? `translate(${126 + 98 * at} 2)` : `translate(0 ${58 + 34 * at})`}
          >
            <title>{outcome}</title>
            <rect x={-width / 2} y={-height / 2} width={width} height={height} rx={7} />
            <text>{`${command.length > 7 ? `${command.slice(0, 6)}…` : command} ${MARKS[outcome]}`}</text>
          </g>
        ))}
      </g>
    </g>
  );
}
