/**
 * The parts of a service that need Node.js.
 *
 * @packageDocumentation
 */
export type { Access, ConnectionRequest } from "./access.js";
export { type Clients, type ClientsOptions, clients } from "./clients.js";
export { folder } from "./stores/folder.js";
export type { TextSocket } from "./clients/connection.js";
export { type Relay, type RelayOptions, relay } from "./transports/relay.js";
export type { Socket } from "./transports/socket.js";
