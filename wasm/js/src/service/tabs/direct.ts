import type { NamedOptions } from "../options.js";
import { storageError } from "../storage-error.js";
import type { Store } from "../store.js";
import type { Guest, Link } from "./guest.js";
import { STOP, runTenure } from "./host-session.js";

/** Runs a node for a single guest. The store itself keeps other programs out. */
export function directLink<State, Command>(
  options: NamedOptions<State, Command> & { readonly store: Store },
  guest: Guest<State, Command>,
): Link {
  const controller = new AbortController();
  const ended = runTenure({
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
