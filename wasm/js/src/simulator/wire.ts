import type { Action } from "../action.js";
import { Actions } from "../actions.js";
import { readEvent } from "../event.js";
import { ROLES } from "../status.js";
import { Wire } from "../wire.js";
import type { NodeSummary, Recorded, Summary } from "./played.js";
import { FATES, type Report, type ScriptEvent } from "./script-event.js";
import type { Flying, NodeState, Payload, ServerState, Violation, Write } from "./state.js";

/** The kinds of actions, in the order of their codes in {@link Wire.action}. The last code means no action. */
const ACTION_TYPES: readonly (Action["type"] | undefined)[] = [
  "setElectionTimeout",
  "saveCurrentTerm",
  "saveVotedFor",
  "broadcastMessage",
  "appendLogEntries",
  "sendMessage",
  "installSnapshot",
  undefined,
];

/** The kinds of events in a recording, in the order of their numbers in the module. */
const RECORDED_KINDS = ["start", "crash", "timeout", "propose", "send", "receive", "drop", "note"] as const;

/** Reads the results of the simulator's classes; see `wasm/src/simulator/wire.rs`. */
export class SimulatorWire extends Wire {
  violation(): Violation | undefined {
    return this.boolean() ? { property: this.text(), detail: this.text() } : undefined;
  }

  server(): ServerState {
    return {
      id: this.integer(),
      node: this.boolean() ? this.#node() : undefined,
      disk: { currentTerm: this.integer(), votedFor: this.optional(), log: this.log() },
      writes: this.list(() => this.#write()),
      applied: this.integer(),
      digest: this.integer(),
    };
  }

  #write(): Write {
    switch (this.byte()) {
      case 0:
        return { type: "hardState", currentTerm: this.integer(), votedFor: this.optional() };
      case 1:
        return { type: "entries", entries: this.entries() };
      default:
        return { type: "snapshot", position: this.position(), config: this.config() };
    }
  }

  #node(): NodeState {
    return {
      role: this.word(ROLES),
      isPreCandidate: this.boolean(),
      currentTerm: this.integer(),
      votedFor: this.optional(),
      leaderId: this.optional(),
      commitIndex: this.integer(),
      durableIndex: this.integer(),
      transferTarget: this.optional(),
      log: this.log(),
      actions: new Actions(this.actions()),
      matchIndexes: new Map(this.list(() => [this.integer(), this.integer()] as const)),
      lostTails: this.list(() => this.integer()),
    };
  }

  serverSummary(): Summary["servers"][number] {
    return { id: this.integer(), node: this.boolean() ? this.#nodeSummary() : undefined };
  }

  #nodeSummary(): NodeSummary {
    return {
      role: this.word(ROLES),
      isPreCandidate: this.boolean(),
      currentTerm: this.integer(),
      votedFor: this.optional(),
      leaderId: this.optional(),
      commitIndex: this.integer(),
      next: this.word(ACTION_TYPES),
      isAsynchronous: this.boolean(),
      waitingWrites: Number(this.integer()),
      lostTails: this.list(() => this.integer()),
      lastPosition: this.position(),
      applied: this.integer(),
    };
  }

  flying(): Flying {
    return {
      number: this.integer(),
      from: this.integer(),
      to: this.integer(),
      text: this.text(),
      payload: this.payload()!,
    };
  }

  recorded(): Recorded {
    return { node: this.integer(), did: this.word(RECORDED_KINDS), to: this.optional(), text: this.text() };
  }

  /** An event; `undefined` for one that only prints a state. See `wasm/src/simulator/event.rs`. */
  scriptEvent(): ScriptEvent | undefined {
    const word = this.byte();
    const type = FATES[word];
    if (type !== undefined) return { type, message: this.flying() };
    switch (word) {
      case 7:
        return { type: "executed", node: this.integer(), actions: this.list(() => this.action()!) };
      case 8:
        return { type: "skipped", node: this.integer(), action: this.action()! };
      case 9:
        return { type: "wrote", node: this.integer(), writes: this.list(() => this.#write()) };
      case 10:
        return { type: "reported", node: this.integer(), reports: this.list(() => this.#report()) };
      case 11:
        return { type: "nodeEvent", node: this.integer(), text: this.text(), event: readEvent(this) };
      case 12:
        return { type: "noted", violation: this.violation()! };
      case 13: {
        const [node, text] = [this.integer(), this.text()];
        return { type: "answered", node, text, positions: this.list(() => this.position()) };
      }
      case 15: {
        const node = this.integer();
        const record = { currentTerm: this.integer(), votedFor: this.optional(), lastPosition: this.position() };
        const alone = this.optional();
        return { type: "witnessStored", node, record: { ...record, ...(alone !== undefined && { alone }) } };
      }
      default:
        return undefined;
    }
  }

  #report(): Report {
    return this.byte() === 0
      ? { type: "hardState", currentTerm: this.integer(), votedFor: this.optional() }
      : { type: "log", position: this.position() };
  }

  payload(): Payload | undefined {
    switch (this.byte()) {
      case 1:
        return { type: "message", message: this.message() };
      case 2:
        return { type: "snapshot", position: this.position(), config: this.config() };
      default:
        return undefined;
    }
  }
}
