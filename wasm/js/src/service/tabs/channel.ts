import type { Frame, Request } from "./protocol.js";

/** Raise this with each change of the messages. `format`, `version`, `from` and the type `hello` must stay as they are. */
const FORMAT = 1;

/** The addresses besides the ids of the guests. */
export const ALL = "all";
export const HOST = "host";

export type Message<Command> =
  | { readonly type: "hello" | "ping" | "bye" }
  /** From a tab with the lock. The epoch is 0 while its node starts. */
  | { readonly type: "here"; readonly epoch: number }
  | { readonly type: "requests"; readonly epoch: number; readonly requests: readonly Request<Command>[] }
  | { readonly type: "frame"; readonly epoch: number; readonly frame: Frame<unknown, Command> };

type Letter<Command> = Message<Command> & { readonly format: number; readonly version: number; readonly from: string };

export interface PostEvents<Command> {
  onMessage(from: string, message: Message<Command>): void;
  /** Another tab runs a newer program. */
  onNewer(): void;
}

/**
 * Carries messages between the tabs that run the same version of a program.
 *
 * Each address is a channel of its own, so a tab in the background is not woken by the messages of others.
 */
export class Post<Command> {
  readonly #name: string;
  readonly #sender: { readonly format: number; readonly version: number; readonly from: string };
  readonly #events: PostEvents<Command>;

  constructor(name: string, version: number, from: string, events: PostEvents<Command>) {
    this.#name = name;
    this.#sender = { format: FORMAT, version, from };
    this.#events = events;
  }

  send(to: string, message: Message<Command>): void {
    const channel = this.#open(to);
    try {
      channel.postMessage({ ...message, ...this.#sender });
    } finally {
      channel.close();
    }
  }

  /** Takes the messages for an address. Returns a function that ends this. */
  listen(address: string): () => void {
    const channel = this.#open(address);
    channel.onmessage = ({ data }: MessageEvent<Letter<Command>>) => {
      const lead = data.version - this.#sender.version || data.format - FORMAT;
      if (lead > 0) this.#events.onNewer();
      else if (lead < 0) this.send(data.from, { type: "hello" });
      else if (data.from !== this.#sender.from) this.#events.onMessage(data.from, data);
    };
    return () => channel.close();
  }

  #open(address: string): BroadcastChannel {
    return new BroadcastChannel(`${this.#name}:${address}`);
  }
}
