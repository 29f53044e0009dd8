/**
 * Replicated state for tabs, workers and servers: a service with a state machine, stores and transports.
 *
 * @packageDocumentation
 */

// Each directory may import only those above it in this list. `service.ts`, the public class, comes after `tabs/`.
//
// - `base/`: errors, JSON values, timers, and the interfaces of a store and a transport.
// - `transports/`: WebSocket, WebRTC, relays and channels.
// - `machine/`: the application's state machine, with the dry run and the leader's verdict.
// - `storage/`: the stores (IndexedDB, a data directory with its lock, and memory), and the formats of their rows.
// - `engine/`: the wrapper of the WebAssembly module, which runs Raft.
// - `consistency/`: compares a state with the node's own record of it, and with the leader's state.
// - `runtime/`: one node. Its event loop connects an engine with a state machine, a store and a transport.
// - `members/`: dynamic membership, and a member's durable queue of unconfirmed commands.
// - `tabs/`: shares one member among the tabs of a browser.
// - `clients/`: the server side of `raftbare/client`.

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
