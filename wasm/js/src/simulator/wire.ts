import type { Action } from "../action.js";
import { Actions } from "../actions.js";
import { assertNever } from "../check.js";
import { readEvent } from "../event.js";
import {
  ActionKind,
  MessageOutcome,
  PayloadKind,
  RecordedKind,
  ReportKind,
  RoleCode,
  ScriptEventKind,
  WriteKind,
} from "../wasm/codes.js";
import { Wire } from "../wire.js";
import type { NodeSummary, Recorded, Summary } from "./played.js";
import type { Report, ScriptEvent } from "./script-event.js";
import type { Flying, NodeState, Payload, ServerState, Violation, Write } from "./state.js";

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
    const type = this.word(WriteKind);
    switch (type) {
      case "hardState":
        return { type, currentTerm: this.integer(), votedFor: this.optional() };
      case "entries":
        return { type, entries: this.entries() };
      case "snapshot":
        return { type, position: this.position(), config: this.config() };
      default:
        return assertNever(type);
    }
  }

  #node(): NodeState {
    return {
      role: this.word(RoleCode),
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
      role: this.word(RoleCode),
      isPreCandidate: this.boolean(),
      currentTerm: this.integer(),
      votedFor: this.optional(),
      leaderId: this.optional(),
      commitIndex: this.integer(),
      next: this.#actionType(),
      isAsynchronous: this.boolean(),
      waitingWrites: Number(this.integer()),
      lostTails: this.list(() => this.integer()),
      lastPosition: this.position(),
      applied: this.integer(),
    };
  }

  #actionType(): Action["type"] | undefined {
    const type = this.word(ActionKind);
    return type === "end" ? undefined : type;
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
    return { node: this.integer(), did: this.word(RecordedKind), to: this.optional(), text: this.text() };
  }

  /** An event; `undefined` for one that only prints a state. See `wasm/src/simulator/event.rs`. */
  scriptEvent(): ScriptEvent | undefined {
    const type = this.word(ScriptEventKind);
    switch (type) {
      case "message":
        return { type: this.word(MessageOutcome), message: this.flying() };
      case "executed":
        return { type, node: this.integer(), actions: this.list(() => this.action()!) };
      case "skipped":
        return { type, node: this.integer(), action: this.action()! };
      case "wrote":
        return { type, node: this.integer(), writes: this.list(() => this.#write()) };
      case "reported":
        return { type, node: this.integer(), reports: this.list(() => this.#report()) };
      case "nodeEvent":
        return { type, node: this.integer(), text: this.text(), event: readEvent(this) };
      case "noted":
        return { type, violation: this.violation()! };
      case "answered": {
        const [node, text] = [this.integer(), this.text()];
        return { type, node, text, positions: this.list(() => this.position()) };
      }
      case "witnessStored": {
        const node = this.integer();
        const record = { currentTerm: this.integer(), votedFor: this.optional(), lastPosition: this.position() };
        const alone = this.optional();
        return { type, node, record: { ...record, ...(alone !== undefined && { alone }) } };
      }
      case "printed":
        return undefined;
      default:
        return assertNever(type);
    }
  }

  #report(): Report {
    const type = this.word(ReportKind);
    return type === "hardState"
      ? { type, currentTerm: this.integer(), votedFor: this.optional() }
      : { type, position: this.position() };
  }

  payload(): Payload | undefined {
    const type = this.word(PayloadKind);
    switch (type) {
      case "message":
        return { type, message: this.message() };
      case "snapshot":
        return { type, position: this.position(), config: this.config() };
      case "none":
        return undefined;
      default:
        return assertNever(type);
    }
  }
}
