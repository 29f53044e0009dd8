import type { Acknowledgement, ClientWrite } from "../engine/engine.js";
import type { WriteOptions } from "./options.js";
import type { Pending } from "../base/pending.js";
import type { Status } from "../engine/status.js";

/** The operations that change which cluster a node belongs to. */
export type ClusterOperation = "create" | "recover" | "join";

/** The implementation behind a service: a `FixedNode` for `id` and `firstNodes`, or a `Guest` for `name`. */
export interface Backend<State, Command> {
  readonly state: State;
  readonly status: Status;
  readonly pending: readonly Pending<Command>[];
  write(command: Command, options: WriteOptions): Promise<State>;
  writeForClient(command: Command, client: ClientWrite): Promise<State>;
  /** Absent with `firstNodes`, because only a standalone node can forget the rejections of a client. */
  acknowledge?(received: Acknowledgement): Promise<void>;
  read(): Promise<State>;
  discard(id: string): Promise<boolean>;
  administer(operation: ClusterOperation): Promise<void>;
  /** Absent with a `name`, where `recover` and `join` end a seal. */
  unseal?(): Promise<State>;
  stop(): Promise<void>;
}
