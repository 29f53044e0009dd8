import { computed, signal } from "@preact/signals";
import { cellColumns, layOut } from "../../model/layout.js";
import { stageTable } from "../../model/stage.js";
import { isSimplified, lesson } from "../lesson-state.js";
import { computedByValue } from "../computed-by-value.js";
import { recording, servers, timeline, view } from "../store.js";

/** The size of the stage, in pixels. */
export const stageSize = signal({ width: 1_100, height: 440 });

export const ids = computedByValue(() => servers.value.map(({ id }) => Number(id)));

export const layout = computed(() => layOut(stageSize.value.width, stageSize.value.height, ids.value.length));

export const table = computedByValue(() =>
  stageTable(servers.value, view.peek().moment, recording.value !== undefined, isSimplified.value),
);

export const showsProgress = computed(() => lesson.value?.showsProgress === true);

/** For each row, the nodes whose link to it is cut. */
export const unreachable = computedByValue(() => {
  void servers.value; // The run is not a signal, so this subscribes to its changes.
  const run = timeline.peek();
  return ids.value.map((to) => ids.value.filter((from) => from !== to && run.isCut(from, to)));
});

/** The place of each index that is shown. */
export const columns = computed(() => {
  const { indexes } = table.value;
  const places = cellColumns(layout.value, indexes);
  return new Map(places.map((place, at) => [indexes.at(at - places.length)!.index, place]));
});

/** The row of a node; -1 for an unknown node. */
export function rowOf(id: number): number {
  return ids.value.indexOf(id);
}
