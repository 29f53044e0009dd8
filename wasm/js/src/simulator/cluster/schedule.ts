import { randomFraction, inRange } from "./chance.js";
import type { Action } from "../../action.js";
import type { Role } from "../../status.js";
import type { Flying } from "../state.js";
import { type Flight, address, endOf } from "./message.js";
import { acceptanceOf } from "./replies.js";
import { type ClusterState, type Timer, isEnded } from "./state.js";

/** A line, and when it is played. */
export interface Due {
  readonly at: number;
  readonly line: string;
}

const LATENCY = 1;
const LOSS = 2;
const TIMER = 3;

/** Puts a message in flight. Its latency and its loss depend only on the settings and its number. */
export function newFlight(state: ClusterState, flying: Flying): Flight {
  const { settings, now } = state;
  const number = Number(flying.number);
  const latency = inRange(settings.latency, randomFraction(settings.seed, LATENCY, number));
  const { text, payload } = flying;
  const isAccepted = acceptanceOf(state, flying);
  return {
    number,
    from: Number(flying.from),
    to: Number(flying.to),
    text,
    payload,
    sentAt: now,
    arrivesAt: now + latency,
    isLost: randomFraction(settings.seed, LOSS, number) * 1_000 < settings.loss,
    isHeld: false,
    ...(isAccepted !== undefined && { isAccepted }),
  };
}

/**
 * Starts the timer of a node in this role. A witness's timer is longer than a heartbeat interval, and shorter than any
 * election timeout.
 */
export function newTimer({ settings, now, timerCount, witnesses }: ClusterState, id: number, role: Role): Timer {
  if (witnesses.has(id))
    return { setAt: now, firesAt: now + Math.floor((settings.heartbeat + settings.election[0]) / 2) };
  const random = inRange(settings.election, randomFraction(settings.seed, TIMER, timerCount, id));
  return { setAt: now, firesAt: now + (role === "leader" ? settings.heartbeat : random) };
}

/** Returns how long a node's disk takes for a write: `Infinity` while the disk is frozen. */
export function diskTime({ settings, stuck }: ClusterState, id: number): number {
  return stuck.has(id) ? Infinity : settings.disk;
}

/** Returns how long an action takes. With asynchronous storage, a storing action only queues the write. */
export function workTime(state: ClusterState, id: number, action: Action["type"]): number {
  const isStoring = action === "saveCurrentTerm" || action === "saveVotedFor" || action === "appendLogEntries";
  return isStoring && state.outline.get(id)?.isAsynchronous !== true ? diskTime(state, id) : 0;
}

/** The next automatic event. At the same time, actions come first, then disks, messages and timers. */
export function nextDue(state: ClusterState): Due | undefined {
  if (isEnded(state)) return undefined;
  let due: { at: number; line: () => string } | undefined;
  const offer = (at: number, line: () => string): void => {
    if (at < (due?.at ?? Infinity)) due = { at, line };
  };
  for (const [id, at] of state.work) offer(at, () => `take ${id} 1`);
  for (const [id, { doneAt, hasNews }] of state.disks) {
    if (hasNews) offer(state.now, () => `report ${id}`);
    else if (doneAt !== undefined) offer(doneAt, () => `write ${id} 1`);
  }
  for (const flight of state.flights.values()) {
    if (flight.isHeld) continue;
    const verb = flight.isLost ? "lose" : "deliver";
    offer(endOf(flight), () => `${verb} ${address(state.flights.values(), flight)}`);
  }
  for (const [id, { firesAt }] of state.timers) offer(firesAt, () => `timeout ${id}`);
  return due && { at: Math.max(due.at, state.now), line: due.line() };
}
