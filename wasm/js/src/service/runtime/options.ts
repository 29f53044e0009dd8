import { describe, object, text } from "../../check.js";
import { warnOfUnknown } from "../../warn.js";
import { type Machine, checkMachine } from "../machine/machine.js";
import { type Joining, checkJoining } from "./member-options.js";
import type { Store } from "../base/store.js";
import type { Transport } from "../base/transport.js";

/** The options of {@link Service.start}. All tabs of a browser that use the same name are one node. */
export interface NamedOptions<State, Command, Saved = unknown> extends Joining {
  /**
   * The name of the state. All tabs and machines that share it need the same.
   *
   * One tab runs the node, with its own options. A service that starts later takes the node over at once if it has
   * another `apply`, `rejectOnError` or `label`, or the first `transport`. Another `ticket` takes over only while the
   * node is `refused`, and another address only while it is `offline`.
   *
   * Otherwise the later service takes over to apply its first write, because its code can be newer. If the node has a
   * transport, that requires the same address, `ticket` and `label`, so that the node can connect again. In a standalone
   * service, tabs whose `apply` has different source warn, and each takes over for its own writes, whenever it started.
   *
   * The command is stored before that takeover. If its tab is left, or does not respond for three seconds, the tab with
   * the node applies the command.
   *
   * If the tab with the node freezes, the visible tab takes over after about a second, and fences it off from the
   * store. A hidden tab takes over later, and only if it has a call waiting. A tab that has missed messages, as in the
   * back-forward cache, is `joining` until it has caught up. If the browser loses its storage process, the service
   * reopens the store. Where that fails, as in WebKit, it stops with the detail `storage-lost`, and a reload brings the
   * data back.
   */
  readonly name: string;
  /** The state, and how commands change it. All tabs and machines need the same. */
  readonly machine: Machine<State, Command, Saved>;
  /**
   * The transport to other machines. Without it, the state stays on this machine. Only the tab that runs the node
   * connects.
   */
  readonly transport?: Transport | undefined;
  /** The store, outside a browser. Leave it out in a page: a service with a store does not share it with other tabs. */
  readonly store?: Store | undefined;
  /**
   * The stores that this application has used with `firstNodes`. On the first start, the newest of them is copied. In a
   * page, the default for the name `list` is `indexedDb("list")`, `indexedDb("list-1")`, `indexedDb("list-2")` and so
   * on.
   */
  readonly formerStores?: readonly Store[] | undefined;
}

/** The part of an `AbortSignal` that {@link Service.write} uses. */
export interface Signal {
  readonly aborted: boolean;
  addEventListener(type: "abort", listener: () => void): void;
  removeEventListener(type: "abort", listener: () => void): void;
}

/** The options of {@link Service.write}. */
export interface WriteOptions {
  /**
   * Cancels the wait, such as `AbortSignal.timeout(5000)`. The error then has the detail `discarded` if the command was
   * withdrawn, or `pending` if it can still be applied.
   */
  readonly signal?: Signal | undefined;
}

/**
 * The options of {@link Service.start} for a cluster with static membership. New applications should use
 * {@link NamedOptions}.
 *
 * There are no pending commands, and calls time out after 10 seconds. In a browser, each node needs its own
 * `indexedDb(name)`, and `broadcastChannel` or `messagePort` connects tabs and workers. In the back-forward cache, a
 * page releases its store and fails its calls, and its node restarts when it returns.
 *
 * To migrate, replace `id` and `firstNodes` by `name`. There is no way to roll back.
 *
 * - **One store per tab:** also remove `store` and the transport between tabs. The service copies the newest of the
 *   {@link NamedOptions.formerStores}. It fails with `in-use` while an old page is open.
 * - **One store per machine:** keep `store` and the transport. Each machine keeps its node ID, and writes resume once a
 *   majority has migrated. Without the transport, a member continues alone, as after `recover()`.
 */
export interface ServiceOptions<State, Command, Saved = unknown> {
  /** The node ID, from 1. No other node of the cluster may have it, now or later. */
  readonly id: number;
  /**
   * The initial cluster: the IDs of all nodes, including this node. The cluster bootstraps when all of them are
   * running. After that, a majority is enough.
   */
  readonly firstNodes: readonly number[];
  /** The store of this node. Each node needs one of its own. */
  readonly store: Store;
  /** The transport to the other nodes. */
  readonly transport: Transport;
  /** The state, and how commands change it. All nodes need the same. */
  readonly machine: Machine<State, Command, Saved>;
}

function nodeId(value: unknown, name: string): number {
  if (typeof value !== "number") throw new TypeError(`${name} must be a number, got ${describe(value)}`);
  if (!Number.isSafeInteger(value) || value < 1) {
    throw new RangeError(`${name} must be a whole number from 1, got ${value}`);
  }
  return value;
}

function checkMethods(value: unknown, name: string, names: readonly string[], example: string): void {
  const found = object(value, name);
  const missing = names.find((method) => typeof found[method] !== "function");
  if (missing !== undefined)
    throw new TypeError(`${name}.${missing} must be a function: use ${example}, or your own ${name}`);
}

const STORE_METHODS = ["open", "write", "close"];
const TRANSPORT_METHODS = ["send", "listen"];

// Records, so that the compiler finds an option that is missing here.
const NAMED: Record<keyof NamedOptions<unknown, unknown>, true> = {
  name: true,
  machine: true,
  transport: true,
  store: true,
  formerStores: true,
  label: true,
  ticket: true,
  admit: true,
  voters: true,
  voteAfter: true,
  forgetAfter: true,
};
const FIXED: Record<keyof ServiceOptions<unknown, unknown>, true> = {
  id: true,
  firstNodes: true,
  store: true,
  transport: true,
  machine: true,
};

/** Checks the options of a service. If they have a `name`, the result has no key `firstNodes`. */
export function checkOptions(options: unknown): ServiceOptions<unknown, unknown> | NamedOptions<unknown, unknown> {
  const given = object(options, "the argument");
  const { firstNodes, ...named } = given;
  const isFixed = given.id !== undefined || firstNodes !== undefined;
  // This comes first, because a misspelled option can be the reason for an error below.
  if (isFixed) warnOfUnknown("Service.start with firstNodes", given, Object.keys(FIXED));
  else warnOfUnknown("Service.start", given, Object.keys(NAMED));
  if (isFixed) checkFixed(given);
  else checkNamed(named);
  const machine = checkMachine(object(given.machine, "machine"));
  const { id, store, transport } = given;
  return { ...(isFixed ? { id, firstNodes, store, transport } : named), machine } as
    | ServiceOptions<unknown, unknown>
    | NamedOptions<unknown, unknown>;
}

function checkNamed(given: Record<string, unknown>): void {
  const { name, store, transport, formerStores = [] } = given;
  if (name === undefined) throw new TypeError(`name is missing: call Service.start({ name: "list", machine })`);
  if (text(name, "name") === "") throw new RangeError(`name is empty: give the state a name such as "list"`);
  if (store !== undefined) checkMethods(store, "store", STORE_METHODS, "`folder(path)`");
  if (transport !== undefined) checkMethods(transport, "transport", TRANSPORT_METHODS, "`webSocket(url)`");
  if (!Array.isArray(formerStores))
    throw new TypeError(`formerStores must be a list of stores, got ${describe(formerStores)}`);
  formerStores.forEach((former: unknown, at) =>
    checkMethods(former, `formerStores[${at}]`, STORE_METHODS, "`indexedDb(name)`"),
  );
  checkJoining(given);
}

function checkFixed(given: Record<string, unknown>): void {
  const own = nodeId(given.id, "id");
  const { firstNodes } = given;
  if (!Array.isArray(firstNodes)) {
    throw new TypeError(`firstNodes must be a list of numbers such as [1, 2, 3], got ${describe(firstNodes)}`);
  }
  const nodes = firstNodes.map((node: unknown, at) => nodeId(node, `firstNodes[${at}]`));
  if (new Set(nodes).size < nodes.length) throw new RangeError("firstNodes contains a number twice");
  if (!nodes.includes(own))
    throw new RangeError(`firstNodes must contain ${own}, the id of this node, got [${nodes.join(", ")}]`);
  checkMethods(given.store, "store", STORE_METHODS, "`indexedDb(name)`");
  checkMethods(given.transport, "transport", TRANSPORT_METHODS, "`broadcastChannel(name)`");
}

/** Checks the options of a write. Ignores the index that `commands.map(service.write, service)` passes. */
export function checkWriteOptions(options: unknown): WriteOptions {
  const { signal, aborted } = Object(options) as Record<string, unknown>;
  if (aborted !== undefined) throw new TypeError("the second argument is a signal: pass { signal }");
  if (typeof options === "object" && options !== null) warnOfUnknown("write", options, ["signal"]);
  if (signal !== undefined)
    checkMethods(signal, "signal", ["addEventListener", "removeEventListener"], "`AbortSignal.timeout(ms)`");
  return { signal: signal as Signal | undefined };
}
