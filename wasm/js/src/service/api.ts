/**
 * A state that several tabs, workers or servers share: a service with a state machine, stores and transports.
 *
 * @packageDocumentation
 */
export { broadcastChannel } from "./broadcast-channel.js";
export { ServiceError, type ServiceErrorCode, type ServiceErrorDetail } from "./error.js";
export { indexedDb } from "./indexed-db.js";
export type { Context, Machine } from "./machine.js";
export { memory } from "./memory.js";
export { type Port, messagePort } from "./message-port.js";
export type { ServiceOptions } from "./options.js";
export { Service } from "./service.js";
export type { Status } from "./status.js";
export type { Store } from "./store.js";
export type { Offline, Transport } from "./transport.js";
export { type WebSocketOptions, webSocket } from "./web-socket.js";
