/**
 * The parts of a service that need Node.js.
 *
 * @packageDocumentation
 */
export type { Access, ConnectionRequest } from "./transports/access.js";
export { type Clients, type ClientsOptions, clients } from "./clients/clients.js";
export { folder } from "./storage/folder.js";
export type { TextSocket } from "./clients/connection.js";
export { type Relay, type RelayOptions, relay } from "./transports/relay.js";
export type { Socket } from "./transports/socket.js";
