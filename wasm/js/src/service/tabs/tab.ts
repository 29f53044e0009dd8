import { ServiceError, reason } from "../error.js";
import { plain } from "../json.js";
import type { NamedOptions } from "../options.js";
import { storageError } from "../storage-error.js";
import type { FencedStore } from "./fenced-store.js";
import { findFormerStores } from "./former-stores.js";
import type { Guest, Link } from "./guest.js";
import { TabLock } from "./lock.js";
import { ALL, HOST, type Message, Post } from "./channel.js";
import { type Frame, mapStates } from "./protocol.js";
import { runShifts } from "./restart-loop.js";
import { type Reception, STOP, type Tenure } from "./host-session.js";
import { Watchdog, whenAwake } from "./watchdog.js";

const OUTDATED = "Another tab runs a newer version of this page. Reload this one.";

/** Links a guest to the tab that holds the lock of its name, and runs the node while this tab holds it. */
export class Tab<State, Command> implements Link {
  readonly #options: NamedOptions<State, Command>;
  /** The name of the lock, the database and the channels. */
  readonly #name: string;
  readonly #guest: Guest<State, Command>;
  readonly #post: Post<Command>;
  readonly #endListening: readonly (() => void)[];
  readonly #lock: TabLock;
  readonly #watchdog: Watchdog;
  /** The epoch of the newest host. Earlier hosts are ignored. */
  #epoch = 0;
  /** Gives the lock up. */
  #holding: AbortController | undefined;
  #hosted: { readonly host: Reception<State, Command>; readonly epoch: number } | undefined;
  #isEnded = false;

  constructor(options: NamedOptions<State, Command>, guest: Guest<State, Command>) {
    this.#options = options;
    this.#name = `raftbare-tabs:${options.name}`;
    this.#guest = guest;
    this.#post = new Post(this.#name, options.machine.version ?? 1, guest.id, {
      onMessage: (from, message) => this.#receive(from, message),
      onNewer: () => guest.fail(new ServiceError("stopped", OUTDATED, undefined, "outdated")),
    });
    this.#endListening = [ALL, guest.id].map((address) => this.#post.listen(address));
    this.#post.send(ALL, { type: "hello" });
    this.#lock = new TabLock(this.#name, (holding) => this.#hold(holding));
    this.#lock.released.catch((error: unknown) => this.#fail(error));
    this.#watchdog = new Watchdog(
      () => this.#ping(),
      () => this.#lock.steal().catch((error: unknown) => this.#fail(error)),
    );
  }

  /** Asks for a sign of life if a person looks at this tab or a call waits. */
  #ping(): boolean {
    const mustWork = globalThis.document?.hidden !== true || this.#guest.isWaiting;
    if (this.#lock.isHeld || !mustWork) return false;
    this.#post.send(HOST, { type: "ping" });
    return true;
  }

  #receive(from: string, message: Message<Command>): void {
    const hosted = this.#hosted;
    switch (message.type) {
      case "hello":
      case "ping":
        return whenAwake(() => {
          if (this.#lock.isHeld) this.#post.send(from, { type: "here", epoch: this.#hosted?.epoch ?? 0 });
        });
      case "bye":
        return hosted?.host.dismiss(from);
      case "requests":
        if (message.epoch === hosted?.epoch) hosted.host.receive(from, message.requests);
        return;
      case "here":
        return this.#hear(from, message.epoch);
      case "frame":
        if (message.epoch === this.#epoch) this.#show(message.frame);
    }
  }

  #hear(from: string, epoch: number): void {
    if (epoch === 0 || epoch >= this.#epoch) this.#watchdog.hear();
    if (epoch <= this.#epoch) return;
    this.#epoch = epoch;
    this.#guest.connect(from, (requests) => this.#post.send(HOST, { type: "requests", epoch, requests }));
  }

  #show(frame: Frame<unknown, Command>): void {
    const { load, version = 1 } = this.#options.machine;
    this.#watchdog.reset();
    try {
      // `plain` freezes the state, as it is in the tab of the node.
      this.#guest.receive(
        mapStates(frame, (saved) => (load ? load(saved, version) : plain(saved as State, "the state", ""))),
      );
    } catch (error) {
      this.#guest.fail(new ServiceError("stopped", `the saved state cannot be loaded: ${reason(error)}`, error));
    }
  }

  async #hold(holding: AbortController): Promise<void> {
    const endListening = this.#post.listen(HOST);
    this.#holding = holding;
    try {
      await runShifts(
        this.#name,
        holding,
        () => this.#epoch,
        (store, controller) => this.#tenure(store, controller, holding),
      );
    } finally {
      this.#holding = undefined;
      endListening();
    }
  }

  async #tenure(
    store: FencedStore,
    controller: AbortController,
    holding: AbortController,
  ): Promise<Tenure<State, Command>> {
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
          this.#post.send(to, { type: "frame", epoch, frame: mapStates(frame, machine.save ?? ((it) => it)) });
        else if (epoch === this.#epoch) guest.receive(frame);
      },
      onReady: (host) => {
        this.#hosted = { host, epoch: store.epoch };
        this.#watchdog.reset();
        this.#post.send(ALL, { type: "here", epoch: store.epoch });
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
      this.#endListening.forEach((end) => end());
      this.#post.send(HOST, { type: "bye" });
      this.#lock.end();
      this.#holding?.abort(STOP);
    }
    return this.#lock.released;
  }
}
