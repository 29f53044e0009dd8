/**
 * A client for browsers and other applications, for a cluster of servers in Node.js or of `raftbare-server`.
 *
 * @packageDocumentation
 */
export { Rejection, ServiceError, type ServiceErrorCode } from "../service/base/error.js";
export type { Offline } from "../service/base/transport.js";
export { Client, type ClientOptions } from "./client.js";
export type { ClientStatus } from "./status.js";
