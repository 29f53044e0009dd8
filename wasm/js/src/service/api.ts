/**
 * Replicated state for tabs, workers and servers: a service with a state machine, stores and transports.
 *
 * @packageDocumentation
 */

// The files in this directory are one node: `engine.ts` wraps the WebAssembly module, and `event-loop.ts` connects it
// to a store and a transport. `service.ts` is the public class. The directories:
//
// - `transports/`: WebSocket, WebRTC, relays and channels.
// - `lock/`: the lock of a data directory.
// - `stores/`: IndexedDB, a data directory, and memory. May import `lock/`.
// - `clients/`: the server side of `raftbare/client`.
// - `members/`: dynamic membership (bootstrap, discovery, admission, choice of voters), behind `member.ts`.
// - `pending/`: the durable queue of unconfirmed commands.
// - `tabs/`: shares one member among the tabs of a browser. May import `members/`, `pending/` and `stores/`.
//
// No other of these directories imports a sibling.

export { broadcastChannel } from "./transports/broadcast-channel.js";
export { Rejection, ServiceError, type ServiceErrorCode, type ServiceErrorDetail } from "./base/error.js";
export { indexedDb } from "./storage/indexed-db.js";
export type { Backup, Context, Machine } from "./machine/machine.js";
export { memory } from "./storage/memory.js";
export { type Port, messagePort } from "./transports/message-port.js";
export type { Applicant, Joining } from "./runtime/member-options.js";
export type { Condition, MemberStatus, Peer } from "./members/status.js";
export type { NamedOptions, ServiceOptions, Signal, WriteOptions } from "./runtime/options.js";
export type { Pending } from "./base/pending.js";
export { Service } from "./service.js";
export type { Status } from "./engine/status.js";
export type { Store } from "./base/store.js";
export type { Offline, Transport } from "./base/transport.js";
export { type WebRtc, type WebRtcOptions, webRtc } from "./transports/web-rtc.js";
export { type WebSocketOptions, webSocket } from "./transports/web-socket.js";
