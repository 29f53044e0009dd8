import type { Apply } from "../base/items.js";
import type { MachineState } from "../machine/machine.js";
import { differsOnlyByRounding } from "../machine/state-change.js";
import { type History, MAX_COMMANDS, isSameOrigin } from "./history.js";
import { type AskMessage, MAX_PARTS, PART_BYTES, type PartMessage, RETRY_MS } from "./packet.js";
import { Download } from "./transfer.js";

/** Heartbeats queue behind the parts. So a request asks for more parts only if the last one was answered within this time. */
const QUICK_MS = 150;

/** Why a state has differed. After `other-log` it is unchanged, and otherwise it is the leader's. */
export type Cause = "rounding" | "other-results" | "other-log";

/**
 * Fetches the leader's state for a follower whose state differs.
 *
 * The log goes on meanwhile. So the repair keeps the new commands, and applies them again to the state that arrives.
 */
export class Repair<State, Command> {
  readonly #machine: MachineState<State, Command>;
  readonly #history: History;
  /** A state at this index or later will do: `#commands` has all commands after it. */
  #since: number;
  readonly #commands: { readonly item: Apply; readonly serialsBefore: number }[] = [];
  #download: Download | undefined;
  #sender: number | undefined;
  /** The last request. */
  #request = { offset: 0, parts: 1, atMs: -Infinity };
  #nextAskMs: number;
  /** Whether {@link tryFinish} has applied commands to the leader's state, by this node's rules. */
  hasOwnResults = false;

  constructor(machine: MachineState<State, Command>, history: History, firstAskMs: number) {
    this.#machine = machine;
    this.#history = history;
    this.#since = history.last;
    this.#nextAskMs = firstAskMs;
  }

  /** Called before a command is applied. */
  onCommand(item: Apply): void {
    this.#commands.push({ item, serialsBefore: this.#machine.serialsHash });
    if (this.#commands.length > MAX_COMMANDS) this.#since = this.#commands.shift()!.item.index;
    if (this.#download !== undefined && this.#download.index < this.#since) this.#download = undefined;
  }

  onPart(part: PartMessage, from: number, nowMs: number): void {
    // Parts of two leaders do not fit together.
    if (from !== this.#sender) [this.#sender, this.#download] = [from, undefined];
    if (part.index < (this.#download?.index ?? this.#since)) return;
    if (this.#download?.index !== part.index || this.#download.total !== part.total) {
      this.#download = new Download(part);
      this.#request.offset = 0;
    }
    this.#download.add(part);
    const isAnswered = this.#download.offset >= this.#request.offset + this.#request.parts * PART_BYTES;
    this.#nextAskMs = isAnswered ? nowMs : nowMs + RETRY_MS;
  }

  /** Returns the request that is due, if any. */
  pollRequest(nowMs: number): AskMessage | undefined {
    if (nowMs < this.#nextAskMs || this.#download?.isComplete === true) return undefined;
    const { index = this.#since, offset = 0 } = this.#download ?? {};
    const last = this.#request;
    const parts = nowMs - last.atMs < QUICK_MS ? Math.min(2 * last.parts, MAX_PARTS) : Math.ceil(last.parts / 2);
    [this.#nextAskMs, this.#request] = [nowMs + RETRY_MS, { offset, parts, atMs: nowMs }];
    return { type: "ask", index, offset, parts, version: this.#machine.versions.own };
  }

  /** Takes the leader's state if it is there, and if both nodes have applied the same commands. */
  tryFinish(): Cause | undefined {
    const [machine, download] = [this.#machine, this.#download];
    if (download?.isComplete !== true || download.index > this.#history.last) return undefined;
    this.#download = undefined;
    const leader = download.decode();
    if (leader === undefined) return undefined;
    const later = this.#commands.filter(({ item }) => item.index > download.index);
    const origin = this.#history.originAt(download.index, later[0]?.serialsBefore ?? machine.serialsHash);
    if (!isSameOrigin(origin, leader.origin)) return "other-log";
    const own = machine.trySave();
    machine.load(leader.state);
    this.hasOwnResults = later.length > 0;
    for (const { item } of later) machine.apply(item);
    return own !== undefined && differsOnlyByRounding(machine, own) ? "rounding" : "other-results";
  }
}
