import { ServiceError } from "../error.js";
import { callError, unsendable } from "../failures.js";
import type { Encoded, MachineState } from "../machine.js";
import { withMark } from "../serials.js";

/** The name of a command, under which it is applied only once. */
export interface Stamp {
  /** A number from 1 that its sender has drawn once, and keeps. */
  readonly writer: number;
  /** Higher than that of all earlier commands of this writer. */
  readonly serial: number;
  /** An earlier node may have sent it. */
  readonly isRepeat?: boolean | undefined;
  /** The version of the program that has made the command, if that is not this one. */
  readonly version?: number | undefined;
}

/** The end of a write. After `unknown`, the command is not sent again, but an earlier attempt may have arrived. */
export type Written<State> =
  | { readonly outcome: "done"; readonly state: State }
  | { readonly outcome: "withdrawn" }
  | { readonly outcome: "refused" | "unknown"; readonly error: ServiceError };

/** The present node of a member. */
export interface Outlet<State, Command> {
  readonly machine: MachineState<State, Command>;
  readonly hasLeader: boolean;
  request(command: Encoded): Promise<unknown>;
}

interface Entry<State> {
  readonly serial: number;
  readonly command: Encoded;
  readonly written: Promise<Written<State>>;
  resolve(written: Written<State>): void;
  reject(error: ServiceError): void;
  mayBeSent: boolean;
  isUnderWay: boolean;
}

/** The most commands of a writer that leave together. */
const BATCH = 512;
const MOST_BYTES = 1 << 20;

function failed(error: ServiceError, mayBeSent: boolean): Written<never> {
  if (!mayBeSent) return { outcome: "refused", error };
  const message = `the command cannot be sent again, and may have been applied before (${error.message})`;
  return { outcome: "unknown", error: new ServiceError("timed-out", message, error.cause, "unknown") };
}

/** Sends commands until the state has them. The state itself drops repetitions, and those that overtake others. */
export class Outbox<State, Command> {
  readonly #outlet: () => Outlet<State, Command>;
  /** For each writer, by rising serials. */
  readonly #queues = new Map<number, Entry<State>[]>();

  constructor(outlet: () => Outlet<State, Command>) {
    this.#outlet = outlet;
  }

  add(command: Command, { writer, serial, isRepeat = false, version }: Stamp): Promise<Written<State>> {
    const { machine } = this.#outlet();
    if (serial <= machine.lastSerial(writer)) return Promise.resolve({ outcome: "done", state: machine.state });
    const queue = this.#queues.get(writer) ?? [];
    if (serial <= (queue.at(-1)?.serial ?? 0)) {
      const same = queue.find((entry) => entry.serial === serial);
      return same?.written ?? Promise.reject(new RangeError(`serial ${serial} comes after a higher one of its writer`));
    }
    let encoded: Encoded;
    try {
      encoded = machine.encode(command, version);
    } catch (error) {
      return Promise.resolve(failed(unsendable(error), isRepeat));
    }
    if (encoded.bytes.length > MOST_BYTES) return Promise.resolve(failed(callError("too-long"), false));
    let ends!: Pick<Entry<State>, "resolve" | "reject">;
    const written = new Promise<Written<State>>((resolve, reject) => {
      ends = { resolve, reject };
    });
    queue.push({ serial, command: encoded, written, ...ends, mayBeSent: isRepeat, isUnderWay: false });
    this.#queues.set(writer, queue);
    return written;
  }

  /** Takes a command back, unless it can have been sent. Returns whether it did. */
  withdraw({ writer, serial }: Stamp): boolean {
    const entry = this.#queues.get(writer)?.find((it) => it.serial === serial);
    if (entry === undefined || entry.mayBeSent) return false;
    this.#end(writer, entry, { outcome: "withdrawn" });
    return true;
  }

  /** Ends the writes of a writer that this state has. */
  settle(writer: number, machine: MachineState<State, Command>): void {
    const queue = this.#queues.get(writer) ?? [];
    while (queue[0] !== undefined && queue[0].serial <= machine.lastSerial(writer)) {
      this.#end(writer, queue[0], { outcome: "done", state: machine.state });
    }
  }

  /** Sends the next commands of each writer that has no command under way. */
  send(): void {
    const outlet = this.#outlet();
    for (const [writer, queue] of this.#queues) {
      this.settle(writer, outlet.machine); // A snapshot can have brought them.
      const batch = queue.slice(0, BATCH);
      if (!outlet.hasLeader || batch.some(({ isUnderWay }) => isUnderWay)) continue;
      batch.forEach((entry, at) => this.#send(outlet, writer, entry, batch[at - 1]?.serial ?? 0));
    }
  }

  #send(outlet: Outlet<State, Command>, writer: number, entry: Entry<State>, after: number): void {
    const {
      command: { bytes, needs },
      serial,
      mayBeSent,
    } = entry;
    entry.mayBeSent = true;
    entry.isUnderWay = true;
    outlet.request({ bytes: withMark(bytes, [writer, serial, after]), needs }).then(
      () => {
        entry.isUnderWay = false;
      },
      (error: ServiceError) => {
        entry.isUnderWay = false;
        if (error.code === "invalid") this.#end(writer, entry, failed(error, mayBeSent));
      },
    );
  }

  #end(writer: number, entry: Entry<State>, written: Written<State>): void {
    const queue = this.#queues.get(writer) ?? [];
    const place = queue.indexOf(entry);
    if (place >= 0) queue.splice(place, 1);
    if (queue.length === 0) this.#queues.delete(writer);
    entry.resolve(written);
  }

  rejectAll(error: ServiceError): void {
    for (const entry of [...this.#queues.values()].flat()) entry.reject(error);
    this.#queues.clear();
  }
}
