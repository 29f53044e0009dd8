import { batch, effect, signal } from "@preact/signals";
import { Incoming, Live, lastLeaderChange } from "../engine/live.js";
import type { Event } from "../engine/recording.js";
import { notesBefore } from "../model/describe.js";
import { changed, isPlaying, message, recording, watchRecording } from "./store.js";

/** The effect of a button on a node. */
export type NodeAction = "kill" | "stop" | "start" | "cut" | "mend";

/** The picture lags the cluster by this much, so that it moves smoothly. */
const BEHIND_US = 300_000;
/** If the picture lags by more than this, it jumps ahead. */
const MAX_BEHIND_US = 1_500_000;
/** With more events than this, the page reconnects. The server still has the latest events. */
const MAX_EVENTS = 100_000;
const RECONNECT_MS = 1_000;
const FLUSH_MS = 50;

const NO_RESPONSE = "The cluster does not answer. Is its program still running?";

/** Whether the picture follows the cluster, as opposed to showing the past. */
export const isFollowing = signal(false);

/** The sentence in which the servers explain the last change of their leader. */
export const leaderChange = signal("");

let token = "";

const ADDRESS = /^#watch=(\w+)$/;

export function isWatchAddress(): boolean {
  return ADDRESS.test(location.hash);
}

/** Watches the running cluster that the address of the page names. Returns whether it names one. */
export function watchAddress(): boolean {
  const [, found] = ADDRESS.exec(location.hash) ?? [];
  if (found === undefined) return false;
  token = found;
  void watch();
  return true;
}

/** Pausing or leaving the cluster stops following it. */
effect(() => {
  if (!isPlaying.value || !recording.value?.live) isFollowing.value = false;
});

async function watch(): Promise<void> {
  for (let isFirst = true; isFirst || recording.value?.live === "servers"; isFirst = false) {
    try {
      const response = await request("events");
      if (!response.ok) {
        message.value = await response.text();
        return;
      }
      await new Connection(isFirst).read(response.body!);
    } catch {
      message.value = NO_RESPONSE;
      if (isFirst) return;
    }
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_MS));
  }
}

/** Shows the events that come in, until there are too many of them, or the user leaves. */
class Connection {
  readonly #incoming = new Incoming();
  readonly #isFirst: boolean;
  #live: Live | undefined;

  constructor(isFirst: boolean) {
    this.#isFirst = isFirst;
  }

  async read(body: ReadableStream<Uint8Array<ArrayBuffer>>): Promise<void> {
    const reader = body.pipeThrough(new TextDecoderStream()).getReader();
    const timer = setInterval(() => {
      if (!this.#show()) void reader.cancel();
    }, FLUSH_MS);
    try {
      for (;;) {
        const { value, done } = await reader.read();
        if (done) return;
        this.#incoming.push(value, performance.now());
      }
    } finally {
      clearInterval(timer);
    }
  }

  #begin(events: readonly Event[]): void {
    const follows = this.#isFirst || isFollowing.value;
    this.#live = new Live(events, notesBefore);
    if (!this.#isFirst && recording.value?.live !== "servers") return;
    watchRecording({ name: "", playback: this.#live, live: "servers" });
    if (follows) follow();
  }

  /** Shows the new events. Returns whether the connection should stay open. */
  #show(): boolean {
    const events = this.#incoming.take(performance.now());
    leaderChange.value = lastLeaderChange(leaderChange.value, events);
    if (this.#live !== undefined) appendEvents(this.#live, events);
    else if (events.length > 0) this.#begin(events);
    const live = this.#live;
    if (live === undefined) return true;
    live.cut = this.#incoming.cut;
    return recording.value?.playback === live && !(isFollowing.value && live.length > MAX_EVENTS);
  }
}

/** Adds events to a running cluster. */
export function appendEvents(live: Live, events: readonly Event[]): void {
  live.append(events);
  const isBehind = live.end - live.moment.now > MAX_BEHIND_US;
  if (isFollowing.value && isBehind) live.seekTime(live.end - BEHIND_US);
  if (!isPlaying.value) changed();
}

/** Jumps to the present, and follows the cluster from there. */
export function follow(): void {
  const playback = recording.value?.playback;
  playback?.seekTime(playback.end - BEHIND_US);
  batch(() => {
    isPlaying.value = true;
    isFollowing.value = true;
    message.value = "";
  });
}

/** Asks the running cluster to kill, stop, start, isolate or reconnect a node. */
export async function sendNodeAction(act: NodeAction, node: number): Promise<void> {
  try {
    const response = await request("acts", { method: "POST", body: JSON.stringify({ act, node }) });
    message.value = response.ok ? "" : await response.text();
  } catch {
    message.value = NO_RESPONSE;
  }
}

function request(path: string, options: RequestInit = {}): Promise<Response> {
  return fetch(path, { ...options, headers: { authorization: `Bearer ${token}` } });
}
