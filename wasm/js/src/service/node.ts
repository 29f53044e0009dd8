/**
 * The parts of a service that need Node.js.
 *
 * @packageDocumentation
 */
export { type Clients, type ClientsOptions, clients } from "./clients.js";
export { folder } from "./folder.js";
export type { TextSocket } from "./questions.js";
export { type Relay, type RelayOptions, relay } from "./relay.js";
export type { Socket } from "./socket.js";
