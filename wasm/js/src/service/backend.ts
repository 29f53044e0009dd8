import type { ClientWrite } from "./engine.js";
import type { WriteOptions } from "./options.js";
import type { Pending } from "./pending/pending.js";
import type { Status } from "./status.js";

/** The methods of a node that have no argument and no result. */
export type Act = "create" | "recover" | "join";

/** Does the work of a service: a node with a fixed number, or a guest of the node that has a name. */
export interface Backend<State, Command> {
  readonly state: State;
  readonly status: Status;
  readonly pending: readonly Pending<Command>[];
  write(command: Command, options: WriteOptions): Promise<State>;
  writeForClient(command: Command, client: ClientWrite): Promise<State>;
  read(): Promise<State>;
  discard(id: string): Promise<boolean>;
  act(act: Act): Promise<void>;
  stop(): Promise<void>;
}
