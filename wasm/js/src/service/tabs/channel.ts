import type { Frame, Request, Write } from "./protocol.js";
import type { OptionsSummary } from "./takeover.js";

/**
 * Increase this with each change to the messages that older tabs cannot ignore.
 * `format`, `version`, `from` and the type `hello` must never change.
 */
const FORMAT = 1;

/** The addresses other than guest IDs. */
export const ALL = "all";
export const HOST = "host";

/** The number of a guest's connection, and of the messages that one end has sent on it. See `connection.ts`. */
export type Count = readonly [connection: number, messages: number];

/** Sent by the tab that holds the lock. The epoch is 0 while its node starts. */
export interface Here {
  readonly type: "here";
  readonly epoch: number;
  /** The epoch in which the state was last deleted. */
  readonly deletedEpoch?: number | undefined;
  readonly options: OptionsSummary;
  readonly count?: Count | undefined;
}

/** A message of a connection. */
interface Counted {
  readonly epoch: number;
  readonly count: Count;
}

export type Message<Command> = Partial<Pick<Here, "count" | "options">> &
  (
    | { readonly type: "hello" | "ping" | "bye"; readonly epoch?: number }
    | Here
    // A page was left, or its service has stopped. The other tabs see to it that these writes are stored.
    | { readonly type: "left"; readonly epoch: number; readonly writes: readonly Write<Command>[] }
    // A guest asks the host to drain, and the host answers that the guest may take the node.
    | { readonly type: "drain" | "drained"; readonly epoch: number }
    | (Counted & { readonly type: "requests"; readonly requests: readonly Request<Command>[] })
    | (Counted & { readonly type: "frame"; readonly frame: Frame<unknown, Command> })
  );

type Envelope<Command> = Message<Command> & {
  readonly format: number;
  readonly version: number;
  readonly from: string;
};

/**
 * Returns whether a message of this format lacks a field that the protocol requires. A cache can serve a page that sends
 * such messages at any time, as those of 0.1.7 and earlier do. As a host, that page could lose a write in a handover, or
 * apply it and never confirm it.
 */
function isIncomplete<Command>({ type, options, count }: Message<Command>): boolean {
  if (type === "hello" || type === "here") return options?.holdsWrites !== true;
  return type === "requests" && count === undefined;
}

export interface TabChannelEvents<Command> {
  onMessage(from: string, message: Message<Command>): void;
  /** Another tab runs a newer version of the application. */
  onNewer(): void;
}

/**
 * Carries messages between the tabs that run the same version of an application.
 *
 * Each address is a channel of its own, so a tab in the background is not woken by the messages of others.
 */
export class TabChannel<Command> {
  readonly #name: string;
  readonly #sender: { readonly version: number; readonly from: string };
  readonly #events: TabChannelEvents<Command>;

  constructor(name: string, version: number, from: string, events: TabChannelEvents<Command>) {
    this.#name = name;
    this.#sender = { version, from };
    this.#events = events;
  }

  send(to: string, message: Message<Command>, format = FORMAT): void {
    const channel = this.#open(to);
    try {
      channel.postMessage({ ...message, ...this.#sender, format });
    } finally {
      channel.close();
    }
  }

  /** Subscribes to the messages for an address. Returns a function that unsubscribes. */
  listen(address: string): () => void {
    const channel = this.#open(address);
    channel.onmessage = ({ data }: MessageEvent<Envelope<Command>>) => {
      const versionDifference = data.version - this.#sender.version || data.format - FORMAT;
      if (versionDifference > 0) this.#events.onNewer();
      else if (versionDifference < 0) this.send(data.from, { type: "hello" });
      // A higher format stops the sender as outdated.
      else if (isIncomplete(data)) this.send(data.from, { type: "hello" }, FORMAT + 1);
      else if (data.from !== this.#sender.from) this.#events.onMessage(data.from, data);
    };
    return () => channel.close();
  }

  #open(address: string): BroadcastChannel {
    return new BroadcastChannel(`${this.#name}:${address}`);
  }
}
