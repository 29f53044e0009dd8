// What the checker of `core/rules` has found in a recording.

import type { Broken } from "raftbare/simulator";
import type { Event, Source } from "./recording.js";

/** The result for one rule, as the checker reports it. */
export interface RuleResult {
  readonly name: string;
  readonly section: string;
  /** Whether any event shows the rule. */
  readonly isChecked: boolean;
  /** The description of its first violation. */
  readonly violation: string | undefined;
  /** The events of the violation, by their numbers in the checker's input, from 1. */
  readonly lines: readonly number[];
}

export interface Report {
  readonly rules: readonly RuleResult[];
  /** The events and nodes that could not be checked completely. */
  readonly remarks: readonly string[];
}

/** A broken rule. Its `line` is the later one of the events that contradict each other. */
export interface Violation extends Broken {
  /** These events, as their nodes wrote them. */
  readonly evidence: readonly string[];
}

export interface Findings extends Report {
  /** In the order of time. */
  readonly broken: readonly Violation[];
}

/** The input of the checker, which grows with a recording. */
export class CheckerInput {
  readonly #events: readonly Event[];
  /** For each event that the checker has, its line in the recording. */
  readonly #lines: number[] = [];
  #seen = 0;

  constructor(events: readonly Event[]) {
    this.#events = events;
  }

  /** The events since the last call. The page sorts events by time, but the checker needs them as they were written. */
  takeNew(): string[] {
    const sourceOf = (line: number): Source => this.#events[line]!.source!;
    const lines = Array.from({ length: this.#events.length - this.#seen }, (_, at) => this.#seen + at)
      .filter((line) => this.#events[line]!.source !== undefined)
      .sort((one, other) => sourceOf(one).place - sourceOf(other).place);
    this.#seen = this.#events.length;
    for (const line of lines) this.#lines.push(line);
    return lines.map((line) => sourceOf(line).json);
  }

  /** Locates the violations of a report in the recording. */
  findings(report: Report): Findings {
    const broken = report.rules.flatMap(({ name, violation, lines }) => {
      if (violation === undefined) return [];
      const own = lines.map((number) => this.#lines[number - 1]!).sort((one, other) => one - other);
      const evidence = own.map((line) => this.#events[line]!.source!.json);
      return { property: name, detail: violation, line: own.at(-1)!, isFatal: true, evidence };
    });
    return { ...report, broken: broken.sort((one, other) => one.line - other.line) };
  }
}
