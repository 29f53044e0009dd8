import { offlineFrom } from "../service/transports/address.js";
import type { Offline } from "../service/base/transport.js";

/** Whether a client reaches a server. It no longer changes after `close`. The object stays the same until something changes. */
export interface ClientStatus {
  /** `false` after a failed attempt at each server, until a connection opens. */
  readonly isOnline: boolean;
  /** The address of the server that the client has reached last. `undefined` while it is offline. */
  readonly server: string | undefined;
  /** Why the client is offline: a code, and a message for end users. */
  readonly offline: Offline | undefined;
}

/** Derives the status of a client from its attempts to connect. */
export class StatusTracker {
  status: ClientStatus = { isOnline: false, server: undefined, offline: undefined };
  readonly #urls: readonly string[];
  readonly #onChange: () => void;
  readonly #failed = new Set<string>();
  #wasConnected = false;

  constructor(urls: readonly string[], onChange: () => void) {
    this.#urls = urls;
    this.#onChange = onChange;
  }

  opened(server: string): void {
    this.#wasConnected = true;
    this.#failed.clear();
    this.#set({ isOnline: true, server, offline: undefined });
  }

  /** Records a connection that has failed to open. */
  failed(server: string): void {
    this.#failed.add(server);
    if (!this.#urls.every((url) => this.#failed.has(url))) return;
    this.#set({ isOnline: false, server: undefined, offline: offlineFrom(this.#urls, this.#wasConnected) });
  }

  #set(status: ClientStatus): void {
    if (JSON.stringify(status) === JSON.stringify(this.status)) return;
    this.status = status;
    this.#onChange();
  }
}
