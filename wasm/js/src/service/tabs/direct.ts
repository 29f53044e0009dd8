import type { NamedOptions } from "../runtime/options.js";
import { storageError } from "../storage/storage-error.js";
import type { Store } from "../base/store.js";
import type { Guest, HostLink } from "./guest.js";
import { STOP, runHostSession } from "./host-session.js";

/** Runs a node for a single guest, without tabs. The store's own lock excludes other processes. */
export function directLink<State, Command>(
  options: NamedOptions<State, Command> & { readonly store: Store },
  guest: Guest<State, Command>,
): HostLink {
  const controller = new AbortController();
  const ended = runHostSession({
    options,
    controller,
    send: (_, frame) => guest.receive(frame),
    onReady: (host) => guest.connect(guest.id, (requests) => host.receive(guest.id, requests)),
  });
  ended.catch((error: unknown) => guest.fail(storageError(error)));
  return {
    end() {
      controller.abort(STOP);
      return ended;
    },
  };
}
