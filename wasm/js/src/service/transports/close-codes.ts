// How a server tells a page why it closes a connection. A page cannot see the HTTP status of a failed handshake.

export const POLICY_VIOLATION = 1008;
export const MESSAGE_TOO_BIG = 1009;

/** The reasons with which `relay` and `clients` refuse a connection before they read from it. Each has at most 123 bytes. */
export const REFUSALS = {
  noAllow: "this server admits only localhost: its developer must pass `allow` to relay() or clients()",
  noRequest: "this server cannot tell who connects: its developer must call connect(socket, request)",
  notAllowed: "sign in again",
} as const;

export const TOO_LONG = "too long for this server or its proxy (WebSocket close code 1009, as from `maxPayload`)";
