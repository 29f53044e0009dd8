import { describe, object } from "../../check.js";
import { type Access, type ConnectionRequest, admit, checkAccess } from "../transports/access.js";
import { RequestHandler, type QueryHandler } from "./handler.js";
import { type TextSocket, serveClient } from "./connection.js";
import type { Service } from "../service.js";
import { warnOfUnknown } from "../../warn.js";

export interface ClientsOptions<State, Query> extends Access {
  /** Answers `query`, `queryOld` and `watchQuery` of clients, with a JSON value. An exception rejects the query. */
  readonly query?: QueryHandler<State, Query>;
}

/** The server side of `raftbare/client`. */
export interface Clients {
  /**
   * Accepts a connection, such as one from the package ws: `server.on("connection", clients.connect)`. Without the option
   * `allow`, only this machine may connect.
   */
  readonly connect: (socket: TextSocket, request: ConnectionRequest) => void;
}

/**
 * Lets applications that are not nodes read, write and watch the state of a service, with `Client` from
 * `raftbare/client`.
 *
 * ```ts
 * new WebSocketServer({ host: "127.0.0.1", port: 8081, maxPayload: 2 ** 21 }).on("connection", clients(list).connect);
 * ```
 */
export function clients<State, Command, Query = unknown>(
  service: Service<State, Command>,
  options: ClientsOptions<State, Query> = {},
): Clients {
  if (typeof (service as Service<State, Command> | undefined)?.subscribe !== "function") {
    throw new TypeError(`clients needs the result of \`await Service.start(options)\`, got ${describe(service)}`);
  }
  const { query } = object(options, "the second argument");
  warnOfUnknown("clients", options, ["query", "allow"]);
  if (query !== undefined && typeof query !== "function") {
    throw new TypeError(`query must be a function (state, query) => answer, got ${describe(query)}`);
  }
  checkAccess(options);
  const handler = new RequestHandler(service, options.query);
  return {
    connect: (socket, request) => {
      if (typeof (socket as TextSocket | undefined)?.addEventListener !== "function") {
        throw new TypeError(`connect needs a WebSocket, got ${describe(socket)}`);
      }
      admit(options, socket, request, () => serveClient(socket, handler));
    },
  };
}
