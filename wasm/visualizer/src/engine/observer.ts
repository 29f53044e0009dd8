import type { ClusterState, Flight, Observer, ScriptEvent, Step } from "raftbare/simulator";
import { recordCommitted } from "./client.js";
import { type Task, judge } from "./goal.js";
import { type Moment, NO_ANNOTATIONS, type Annotations, annotationsOf, momentOf } from "./moment.js";
import { narrate } from "./narrate.js";
import { addNote } from "./notes.js";
import { followClient } from "./outgoing.js";
import { followReads } from "./reads.js";
import { recordActions, recordEvent, recordRequest, refreshRequests } from "./record.js";
import type { Trace } from "./trace.js";
import { explainViolation, violationText } from "./violations.js";
import { traceStep } from "./trace-step.js";

/** Writes the annotations of a cluster, and adds its steps to a trace. */
export function observe(trace: Trace, task?: Task): Observer<Annotations> {
  return {
    initial: NO_ANNOTATIONS,
    next: (annotations, step, state) => afterStep(annotations, step, state, task),
    record: (step) => traceStep(trace, step),
  };
}

/** The annotations after a step. */
function afterStep(annotations: Annotations, step: Step, state: Readonly<ClusterState>, task?: Task): Annotations {
  const isCommand = step.line.startsWith("#: command");
  const isVerb = !step.line.startsWith("#") && step.line !== "";
  if (!isVerb && !isCommand && !step.line.startsWith("#: client")) return annotations;
  const copy: Annotations = {
    ...annotations,
    counts: { ...annotations.counts },
    receivedVotes: new Map(annotations.receivedVotes),
    next: new Map(annotations.next),
    executed: new Map(annotations.executed),
    nodeEvents: new Map(annotations.nodeEvents),
  };
  // Everything is noted at the line that was played, not at the next one.
  const moment = momentOf(state, copy);
  moment.lines = step.place;
  followClient(moment, step);
  if (isVerb) follow(moment, step);
  for (const [id, node] of moment.outline) {
    // A cluster of one node can commit a command before the line with its text is played.
    if (isCommand || node?.commitIndex !== step.before.outline.get(id)?.commitIndex) recordCommitted(moment, id);
  }
  followReads(moment, step);
  if (task !== undefined) judge(task, moment);
  return annotationsOf(moment);
}

function follow(moment: Moment, step: Step): void {
  const { line, before, after, played } = step;
  for (const flight of after.flights.values()) if (!before.flights.has(flight.number)) recordNextIndex(moment, flight);
  for (const event of played.details) recordDetail(moment, line, event);
  const [verb, , flaw] = line.split(" ");
  if (verb === "flaw") moment.flaw = flaw === "-" ? undefined : flaw;
  narrate(moment, step);
  if (verb === "cut" || verb === "mend") moment.hasCutLinks = hasCutLinks(moment);
  refreshRequests(moment, before.outline);
  const violation = played.failure?.violation;
  if (violation !== undefined) addNote(moment, "broken", [], violationText(violation, moment.commands));
}

function hasCutLinks({ outline, world }: Moment): boolean {
  const ids = [...outline.keys()].map(BigInt);
  return ids.some((from) => ids.some((to) => from !== to && world.isCut(from, to)));
}

function recordNextIndex(moment: Moment, { from, to, payload }: Flight): void {
  if (payload.type !== "message" || payload.message.type !== "appendEntriesCall") return;
  moment.next.set(`${from}>${to}`, Number(payload.message.entries.prevPosition.index) + 1);
}

function recordDetail(moment: Moment, line: string, event: ScriptEvent): void {
  switch (event.type) {
    case "executed":
      return recordActions(moment, Number(event.node), event.actions, false);
    case "skipped":
      return recordActions(moment, Number(event.node), [event.action], true);
    case "answered":
      return recordRequest(moment, line, Number(event.node), event.positions);
    case "nodeEvent":
      return recordEvent(moment, Number(event.node), event.text);
    case "noted": {
      const explanation = explainViolation(event.violation, moment.commands);
      return addNote(moment, "broken", [], `A promise to Raft is broken: ${explanation}.`);
    }
  }
}
