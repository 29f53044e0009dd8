import { currentLeader } from "../model/log.js";
import { isExercise } from "./lesson-state.js";
import { prefersReducedMotion } from "./motion.js";
import { act, isPlaying, message, moment, selectedNode, view } from "./store.js";

/** Lets time pass, so that the result of an action is seen. An exercise needs that result even with reduced motion. */
function resume(): void {
  if (!prefersReducedMotion() || isExercise.value) isPlaying.value = true;
}

function togglePower(id: number): void {
  const isDown = moment().outline.get(id) === undefined;
  act(({ cluster }) => (isDown ? cluster.restart(id) : cluster.crash(id)));
}

/** The current leader. Without one, the page says so. */
function leader(): number | undefined {
  const found = currentLeader(view.value.servers);
  if (found === undefined) message.value = "There is no leader now: clients must wait.";
  return found && Number(found.id);
}

/** Crashes or restarts a node, and resumes playback. */
export function switchPower(id: number): void {
  togglePower(id);
  resume();
}

export function crashLeader(): void {
  const id = leader();
  if (id !== undefined) switchPower(id);
}

export function restartAll(): void {
  for (const [id, node] of moment().outline) if (node === undefined) switchPower(id);
}

/** The client sends its next command to the leader. */
export function send(): void {
  const id = leader();
  if (id === undefined) return;
  if (prefersReducedMotion()) return proposeToLeader();
  act((run) => run.send(id, run.nextCommands()[0]!));
  resume();
}

/** Proposes commands at the leader, without the client's latency. */
export function proposeToLeader(count = 1): void {
  const id = leader();
  if (id !== undefined) act((run) => run.propose(id, run.nextCommands(count)));
}

/** Proposes commands at the selected node, which rejects them unless it leads. */
export function propose(count = 1): void {
  const id = runningNode();
  if (id !== undefined) act((run) => run.propose(id, run.nextCommands(count)));
}

export function crashOrRestart(): void {
  if (selectedNode.value !== undefined) togglePower(selectedNode.value);
}

export function fireTimer(): void {
  const id = runningNode();
  if (id !== undefined) act(({ cluster }) => cluster.fireTimer(id));
}

export function takeSnapshot(): void {
  const id = runningNode();
  if (id !== undefined) act(({ cluster }) => cluster.compactLog(id));
}

/** The selected node, if it runs. */
function runningNode(): number | undefined {
  const id = selectedNode.value;
  return id !== undefined && moment().outline.get(id) !== undefined ? id : undefined;
}
