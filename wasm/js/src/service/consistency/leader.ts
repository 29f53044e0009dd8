import { SMALL_LENGTH } from "../machine/live-state.js";
import type { MachineState } from "../machine/machine.js";
import type { History } from "./history.js";
import { type AskMessage, BYTES_PER_MS, PART_BYTES, RETRY_MS, type Send } from "./packet.js";
import { encodeTransfer } from "./transfer.js";

/** A peer that was silent for this long gets no checksum, so that absent members cost nothing. */
const SILENCE_MS = 2_000;
/** How long the encoded state is kept after the last request. */
const KEEP_MS = 10_000;

/** The leader's side of the comparison, for one term of office: it sends checksums, and its state on request. */
export class LeaderSide<State, Command> {
  readonly #machine: MachineState<State, Command>;
  readonly #history: History;
  readonly #send: Send;
  #checksum: { index: number; readonly value: number | undefined } | undefined;
  #nextChecksumMs = 0;
  readonly #heardMs = new Map<number, number>();
  /** The index of the checksum that each peer was sent in this run of the event loop. */
  readonly #sent = new Map<number, number>();
  readonly #requests = new Map<number, AskMessage>();
  /** All followers share one encoded state. */
  #upload: { readonly index: number; readonly bytes: Uint8Array; askedMs: number; isInUse: boolean } | undefined;

  constructor(machine: MachineState<State, Command>, history: History, send: Send) {
    this.#machine = machine;
    this.#history = history;
    this.#send = send;
  }

  onHeard(from: number, nowMs: number): void {
    this.#heardMs.set(from, nowMs);
  }

  onAsk(from: number, request: AskMessage): void {
    // Another version could not load this state.
    if (request.version === this.#machine.versions.own) this.#requests.set(from, request);
  }

  /** Sends the checksum ahead of the commit index, so that the follower need not wait for it. Each run sends it again: packets get lost. */
  beforeSend(to: number, nowMs: number): void {
    if (nowMs - (this.#heardMs.get(to) ?? -Infinity) > SILENCE_MS || this.#history.last === 0) return;
    if (this.#machine.gap !== undefined) return;
    this.#updateChecksum(nowMs);
    const { index = 0, value } = this.#checksum ?? {};
    if (value === undefined || this.#sent.get(to) === index) return;
    this.#sent.set(to, index);
    this.#send(to, { type: "checksum", index, version: this.#machine.versions.own, value });
  }

  #updateChecksum(nowMs: number): void {
    const [known, index] = [this.#checksum, this.#history.last];
    if (known?.value !== undefined && this.#history.isCurrent(known.index)) {
      known.index = index;
    } else if (known?.index !== index && nowMs >= this.#nextChecksumMs) {
      this.#checksum = { index, value: this.#machine.checksum() };
      const length = this.#machine.savedLength;
      this.#nextChecksumMs = length > SMALL_LENGTH ? nowMs + length / BYTES_PER_MS : 0;
    }
  }

  /** Answers the requests. One that gets no answer comes again. */
  step(nowMs: number): void {
    if (nowMs - (this.#upload?.askedMs ?? nowMs) > KEEP_MS) this.#upload = undefined;
    for (const [peer, request] of this.#requests) this.#answer(peer, request, nowMs);
    this.#requests.clear();
    this.#sent.clear();
  }

  #answer(peer: number, request: AskMessage, nowMs: number): void {
    if (request.index > (this.#upload?.index ?? 0)) this.#renewUpload(nowMs);
    const upload = this.#upload;
    if (upload === undefined || upload.index < request.index) return;
    const { index, bytes } = upload;
    const start = index === request.index ? request.offset : 0;
    const end = Math.min(start + request.parts * PART_BYTES, bytes.length);
    [upload.askedMs, upload.isInUse] = [nowMs, end < bytes.length];
    for (let offset = start; offset < end; offset += PART_BYTES) {
      const part = bytes.subarray(offset, offset + PART_BYTES);
      this.#send(peer, { type: "part", index, offset, total: bytes.length, bytes: part });
    }
  }

  #renewUpload(nowMs: number): void {
    const [upload, index] = [this.#upload, this.#history.last];
    // A new state would send the follower that fetches this one back to its beginning.
    const isInUse = upload?.isInUse === true && nowMs - upload.askedMs < 2 * RETRY_MS;
    const state = isInUse ? undefined : this.#machine.trySave();
    if (state === undefined) return;
    const origin = this.#history.originAt(index, this.#machine.serialsHash);
    this.#upload = { index, bytes: encodeTransfer({ origin, state }), askedMs: nowMs, isInUse: false };
  }
}
