// The automatic speed of the playground. It decides only how fast a run is shown, never what happens in the run.
// All speeds are in simulated seconds per real second.

import type { Run } from "../engine/run.js";
import { type Situation, situation } from "./situation.js";
import { flightKind } from "./words.js";

/** The real time for which a headline is shown. */
const READING_US = 2_500_000;

/** The speed while the headline is not about to change. A heartbeat is then easy to follow. */
export const STEADY_SPEED = 0.05;

/** The highest speed, at which the default election timeout passes within the reading time. */
const MAX_SPEED = 0.2;

/** The real time that a vote takes at least to travel. A split vote shares its headline with the long wait after it. */
const VOTE_TRIP_US = 1_000_000;

function situationOf(run: Run): Situation {
  return situation(run.servers, run.moment, (from, to) => run.isCut(from, to));
}

/** Headlines that differ only in their numbers, as in a burst of commands, need to be read only once. */
function wordingOf({ headline }: Situation): string {
  return headline.replaceAll(/\d+/g, "");
}

/** Plays a copy of the run, and returns the time at which its wording changes, unless that is after `horizon`. */
function endOfWording(run: Run, wording: string, horizon: number): number | undefined {
  const preview = run.preview(horizon);
  try {
    for (;;) {
      const time = Math.max(preview.nextAt ?? Infinity, preview.cluster.time + 1);
      if (time > horizon || preview.isOver) return undefined;
      preview.runTo(time);
      if (wordingOf(situationOf(preview)) !== wording) return time;
    }
  } finally {
    preview.free();
  }
}

/** Spreads the rest of the current headline evenly over the reading time. Valid until the user acts or seeks. */
export class HeadlinePace {
  readonly #run: Run;
  readonly #wording: string;
  readonly #end: number;
  readonly #speed: number;

  /** The run rounds its time to microseconds, which is more than one frame of a very brief headline. */
  #exactTime: number;

  constructor(run: Run) {
    const current = situationOf(run);
    // A headline with a suggestion waits for the user, so there is no wait to shorten.
    const maxSpeed = current.suggests === undefined ? MAX_SPEED : STEADY_SPEED;
    this.#run = run;
    this.#exactTime = run.cluster.time;
    this.#wording = wordingOf(current);
    const end = endOfWording(run, this.#wording, this.#exactTime + maxSpeed * READING_US);
    this.#end = end ?? Infinity;
    // Followers send nothing until a timer runs out, so there are no messages to follow.
    const isIdle = run.servers.every(({ node }) => node === undefined || node.role === "follower");
    const waitingSpeed = isIdle ? maxSpeed : STEADY_SPEED;
    this.#speed = end === undefined ? waitingSpeed : (end - this.#exactTime) / READING_US;
  }

  /** Whether this pace is still the one for the situation that the page shows. */
  appliesTo(shown: Situation): boolean {
    return this.#run.cluster.time < this.#end && wordingOf(shown) === this.#wording;
  }

  /** Lets real time pass, and returns the simulated time to show. It stops at the next headline, so none is skipped. */
  advance(realUs: number): number {
    const { flights, settings, now } = this.#run.moment;
    const [, maxLatency] = settings.latency;
    const isVoting = [...flights.values()].some(
      ({ payload, sentAt }) => flightKind(payload).startsWith("vote") && now < sentAt + maxLatency,
    );
    const speed = isVoting ? Math.min(this.#speed, maxLatency / VOTE_TRIP_US) : this.#speed;
    this.#exactTime = Math.min(this.#end, this.#exactTime + realUs * speed);
    return this.#exactTime;
  }
}
