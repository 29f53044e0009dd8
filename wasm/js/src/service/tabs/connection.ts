// Browsers drop messages between tabs, for example to a page in the back-forward cache. So both ends of a connection
// count their messages, and pings compare the counts. After a loss, the guest opens a new connection and resends its
// calls, as it does for a new host.
import type { Count, Message } from "./channel.js";
import type { Guest } from "./guest.js";
import type { Request } from "./protocol.js";

/** After this number of unanswered pings, the guest cannot tell whether its view is current. */
const MAX_UNANSWERED = 4;

/** A guest's connections to one host in another tab. */
export class HostConnection<State, Command> {
  readonly #guest: Guest<State, Command>;
  readonly #host: string;
  readonly #epoch: number;
  readonly #send: (message: Message<Command>) => void;
  #connection = 0;
  #sent = 0;
  #received = 0;
  #unanswered = 0;

  constructor(guest: Guest<State, Command>, host: string, epoch: number, send: (message: Message<Command>) => void) {
    this.#guest = guest;
    this.#host = host;
    this.#epoch = epoch;
    this.#send = send;
  }

  /** Opens a new connection, whose first frame has the whole view. */
  open(): void {
    this.#connection += 1;
    this.#sent = 0;
    this.#received = 0;
    const send = (requests: readonly Request<Command>[]): void => {
      this.#sent += 1;
      this.#send({ type: "requests", epoch: this.#epoch, requests, count: [this.#connection, this.#sent] });
    };
    this.#guest.connect(this.#host, send);
  }

  ping(): void {
    if (this.#unanswered >= MAX_UNANSWERED) this.#guest.setCurrent(false);
    this.#unanswered += 1;
    this.#send({ type: "ping", epoch: this.#epoch, count: [this.#connection, this.#sent] });
  }

  /** Handles the response to a ping, with the result of {@link GuestConnections.compare}. */
  onAlive(count: Count | undefined): void {
    this.#unanswered = 0;
    if (count?.[0] !== this.#connection) return;
    if (count[1] > this.#received) this.open();
    else if (this.#received > 0) this.#guest.setCurrent(true);
  }

  /** Returns whether a frame is the next one of this connection. */
  accept([connection, messages]: Count): boolean {
    if (connection !== this.#connection || messages !== this.#received + 1) return false;
    this.#received += 1;
    this.#unanswered = 0;
    return true;
  }
}

/** A host's newest connection from each guest in another tab. */
export class GuestConnections {
  readonly #all = new Map<string, { readonly connection: number; received: number; sent: number }>();

  /** Returns whether requests are the next ones of their connection. Calls `onOpen` if the connection is new. */
  accept(guest: string, [connection, messages]: Count, onOpen: () => void): boolean {
    if (connection > (this.#all.get(guest)?.connection ?? 0)) {
      this.#all.set(guest, { connection, received: 0, sent: 0 });
      onOpen();
    }
    const known = this.#all.get(guest)!;
    if (connection !== known.connection || messages !== known.received + 1) return false;
    known.received += 1;
    return true;
  }

  /** Counts a frame for a guest whose requests were accepted. */
  countFrame(guest: string): Count {
    const known = this.#all.get(guest)!;
    known.sent += 1;
    return [known.connection, known.sent];
  }

  /** Returns the number of frames that the sender of a ping must have, or infinity if some of its requests are lost. */
  compare(guest: string, [connection, messages]: Count): Count {
    const known = this.#all.get(guest);
    return [connection, known?.connection === connection && known.received >= messages ? known.sent : Infinity];
  }
}
