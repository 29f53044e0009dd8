import type { Flight } from "raftbare/simulator";

/** The fraction of the link after which a lost message of a recording disappears, as in a simulation. */
const LOST_AT = 0.6;

/** The time at which a lost message would have arrived. */
export function arrivalOfLost(sentAt: number, lostAt: number): number {
  return sentAt + Math.round((lostAt - sentAt) / LOST_AT);
}

/** Returns the progress of a message, from 0 to 1. A held message waits where it was held. */
export function progress(flight: Flight, now: number): number {
  const length = flight.arrivesAt - flight.sentAt;
  if (length <= 0) return 1;
  return Math.min(1, Math.max(0, ((flight.heldAt ?? now) - flight.sentAt) / length));
}
