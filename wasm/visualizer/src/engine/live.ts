import type { Flight } from "raftbare/simulator";
import { Playback } from "./playback.js";
import { type Event, payloadOf, readEvent } from "./recording.js";
import type { VisibleMoment } from "./timeline.js";

/** How long messages are shown. On one machine they take less than a millisecond. */
const SHOWN_US = 300_000;

/** Events of different nodes can arrive out of order, so each event is held back for this long. */
const WAIT_MS = 200;

/** A cluster that is running: a recording that grows. */
export class Live extends Playback {
  /** The nodes that are cut off. */
  cut: ReadonlySet<number> = new Set();
  protected override silences = [];
  #shown = new Map<number, Flight>();

  override get isOver(): boolean {
    return false;
  }

  override isCut(from?: number, to?: number): boolean {
    return [from, to].some((id) => id !== undefined && this.cut.has(id));
  }

  override get moment(): VisibleMoment {
    const moment = super.moment;
    const { trace } = this;
    const before = this.#shown;
    this.#shown = new Map();
    for (let row = trace.countUntil(moment.now - SHOWN_US); row < trace.countUntil(moment.now); row += 1) {
      if (trace.kind(row) === "send") this.#shown.set(row, before.get(row) ?? this.#flight(row));
    }
    return { ...moment, flights: this.#shown };
  }

  #flight(row: number): Flight {
    const { trace } = this;
    const to = trace.to(row)!;
    const text = trace.text(row);
    const sentAt = trace.at(row);
    return {
      number: row,
      from: trace.node(row),
      to,
      text: `${to} < ${text}`,
      payload: payloadOf(text),
      sentAt,
      arrivesAt: sentAt + SHOWN_US,
      isLost: trace.pair(row) === undefined,
      isHeld: false,
    };
  }
}

/** The term in a server's sentence about a change of the leader; 0 for any other text. */
function termOfChange(text: string): number {
  return Number(/^node \d+ (?:took over|leads|leads again) in term (\d+): /.exec(text)?.[1] ?? 0);
}

/** The sentence about the last change of the leader: the `known` one, or a newer or more complete one in the events. */
export function lastLeaderChange(known: string, events: readonly Event[]): string {
  let last = known;
  for (const { did, text } of events) {
    if (did !== "note") continue;
    const gain = termOfChange(text) - termOfChange(last);
    if (gain > 0 || (gain === 0 && last.endsWith("unknown so far"))) last = text;
  }
  return last;
}

/** The lines of a running cluster, as they come in. */
export class Incoming {
  /** The nodes that are cut off. */
  cut: ReadonlySet<number> = new Set();
  readonly #known = new Set<string>();
  #rest = "";
  #begin: number | undefined;
  /** The events that are held back for reordering, with their times of arrival. */
  #waiting: { readonly event: Event; readonly since: number }[] = [];
  #last = 0;
  /** The place of the next event. `undefined` before the first partition: those lines only summarize the past. */
  #place: number | undefined;

  /** Handles a chunk of text that arrived at a time in milliseconds. */
  push(text: string, now: number): void {
    const lines = (this.#rest + text).split("\n");
    this.#rest = lines.pop()!;
    for (const line of lines) {
      const { cut } = JSON.parse(line) as { cut?: readonly number[] };
      if (cut === undefined) {
        this.#waiting.push({ event: this.#read(line), since: now });
      } else {
        this.cut = new Set(cut);
        this.#place ??= 0;
      }
    }
  }

  #read(json: string): Event {
    const event = readEvent(json, this.#known);
    if (this.#place === undefined) return event;
    this.#place += 1;
    return { ...event, source: { json, place: this.#place } };
  }

  /** Returns the events that are due, with times relative to the first event. */
  take(now: number): readonly Event[] {
    const ready = this.#waiting.filter(({ since }) => since <= now - WAIT_MS).map(({ event }) => event);
    if (ready.length === 0) return ready;
    this.#waiting = this.#waiting.filter(({ since }) => since > now - WAIT_MS);
    ready.sort((one, other) => one.at - other.at);
    this.#begin ??= ready[0]!.at;
    const begin = this.#begin;
    return ready.map((event) => {
      this.#last = Math.max(this.#last, event.at - begin);
      return { ...event, at: this.#last };
    });
  }
}
