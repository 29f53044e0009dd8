import { ServiceError, reason } from "../error.js";
import { freezeJson } from "../json.js";
import type { NamedOptions } from "../options.js";
import { storageError } from "../storage-error.js";
import type { FencedStore } from "./fenced-store.js";
import { findFormerStores } from "./former-stores.js";
import type { Guest, HostLink } from "./guest.js";
import { TabLock } from "./lock.js";
import { ALL, HOST, type Message, TabChannel } from "./channel.js";
import { type Frame, mapStates } from "./protocol.js";
import { runRestartLoop } from "./restart-loop.js";
import { type HostHandle, STOP, type HostSession } from "./host-session.js";
import { Watchdog, whenAwake } from "./watchdog.js";

const OUTDATED = "Another tab runs a newer version of this page. Reload this one.";

/** Links a guest to the tab that holds the lock of its name, and runs the node while this tab holds it. */
export class Tab<State, Command> implements HostLink {
  readonly #options: NamedOptions<State, Command>;
  /** The name of the lock, the database and the channels. */
  readonly #name: string;
  readonly #guest: Guest<State, Command>;
  readonly #channel: TabChannel<Command>;
  readonly #unlisten: readonly (() => void)[];
  readonly #lock: TabLock;
  readonly #watchdog: Watchdog;
  /** The epoch of the newest host. Earlier hosts are ignored. */
  #epoch = 0;
  /** Defined while this tab holds the lock. Aborting the controller releases the lock. */
  #holding: AbortController | undefined;
  /** The host in this tab, while it runs. */
  #hosted: { readonly host: HostHandle<State, Command>; readonly epoch: number } | undefined;
  #isEnded = false;

  constructor(options: NamedOptions<State, Command>, guest: Guest<State, Command>) {
    this.#options = options;
    this.#name = `raftbare-tabs:${options.name}`;
    this.#guest = guest;
    this.#channel = new TabChannel(this.#name, options.machine.version ?? 1, guest.id, {
      onMessage: (from, message) => this.#receive(from, message),
      onNewer: () => guest.fail(new ServiceError("stopped", OUTDATED, undefined, "outdated")),
    });
    this.#unlisten = [ALL, guest.id].map((address) => this.#channel.listen(address));
    this.#channel.send(ALL, { type: "hello" });
    this.#lock = new TabLock(this.#name, (holding) => this.#hold(holding));
    this.#lock.released.catch((error: unknown) => this.#fail(error));
    this.#watchdog = new Watchdog(
      () => this.#ping(),
      () => this.#lock.steal().catch((error: unknown) => this.#fail(error)),
    );
  }

  /** Pings the host if this tab is visible or a call is waiting. Returns whether it did. */
  #ping(): boolean {
    const needsHost = globalThis.document?.hidden !== true || this.#guest.isWaiting;
    if (this.#lock.isHeld || !needsHost) return false;
    this.#channel.send(HOST, { type: "ping" });
    return true;
  }

  #receive(from: string, message: Message<Command>): void {
    const hosted = this.#hosted;
    switch (message.type) {
      case "hello":
      case "ping":
        return whenAwake(() => {
          if (this.#lock.isHeld) this.#channel.send(from, { type: "here", epoch: this.#hosted?.epoch ?? 0 });
        });
      case "bye":
        return hosted?.host.removeGuest(from);
      case "requests":
        if (message.epoch === hosted?.epoch) hosted.host.receive(from, message.requests);
        return;
      case "here":
        return this.#onHostAlive(from, message.epoch);
      case "frame":
        if (message.epoch === this.#epoch) this.#show(message.frame);
    }
  }

  #onHostAlive(from: string, epoch: number): void {
    if (epoch === 0 || epoch >= this.#epoch) this.#watchdog.onAlive();
    if (epoch <= this.#epoch) return;
    this.#epoch = epoch;
    this.#guest.connect(from, (requests) => this.#channel.send(HOST, { type: "requests", epoch, requests }));
  }

  #show(frame: Frame<unknown, Command>): void {
    const { load, version = 1 } = this.#options.machine;
    this.#watchdog.reset();
    try {
      // `freezeJson` freezes the state, as it is in the tab of the node.
      this.#guest.receive(
        mapStates(frame, (saved) => (load ? load(saved, version) : freezeJson(saved as State, "the state", ""))),
      );
    } catch (error) {
      this.#guest.fail(new ServiceError("stopped", `the saved state cannot be loaded: ${reason(error)}`, error));
    }
  }

  async #hold(holding: AbortController): Promise<void> {
    const unlisten = this.#channel.listen(HOST);
    this.#holding = holding;
    try {
      await runRestartLoop(
        this.#name,
        holding,
        () => this.#epoch,
        (store, controller) => this.#prepareSession(store, controller, holding),
      );
    } finally {
      this.#holding = undefined;
      unlisten();
    }
  }

  async #prepareSession(
    store: FencedStore,
    controller: AbortController,
    holding: AbortController,
  ): Promise<HostSession<State, Command>> {
    const { name, machine } = this.#options;
    const guest = this.#guest;
    controller.signal.addEventListener("abort", () => {
      this.#hosted = undefined;
    });
    return {
      options: { ...this.#options, store, formerStores: this.#options.formerStores ?? (await findFormerStores(name)) },
      controller,
      fence: () => store.check(),
      send: (to, frame) => {
        const { epoch } = store;
        if (to !== guest.id)
          this.#channel.send(to, { type: "frame", epoch, frame: mapStates(frame, machine.save ?? ((it) => it)) });
        else if (epoch === this.#epoch) guest.receive(frame);
      },
      onReady: (host) => {
        this.#hosted = { host, epoch: store.epoch };
        this.#watchdog.reset();
        this.#channel.send(ALL, { type: "here", epoch: store.epoch });
        if (store.epoch < this.#epoch) return holding.abort();
        this.#epoch = store.epoch;
        return guest.connect(guest.id, (requests) => host.receive(guest.id, requests));
      },
    };
  }

  #fail(error: unknown): void {
    this.#guest.fail(storageError(error));
  }

  end(): Promise<void> {
    if (!this.#isEnded) {
      this.#isEnded = true;
      this.#watchdog.end();
      this.#unlisten.forEach((end) => end());
      this.#channel.send(HOST, { type: "bye" });
      this.#lock.end();
      this.#holding?.abort(STOP);
    }
    return this.#lock.released;
  }
}
