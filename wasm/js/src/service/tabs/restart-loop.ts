import { storageError } from "../storage/storage-error.js";
import { FencedStore } from "./fenced-store.js";
import { runReadOnly } from "./read-only.js";
import { type HostSession, runHostSession } from "./host-session.js";

/** The space that a node needs for its start and some commands. */
const SPARE_BYTES = 16_384;
/** The interval between two probes of a full store. Each megabyte of a probe adds the same time again. */
const RETRY_MS = 1_000;
/** How often a store is reopened after the browser has lost its storage process, or has aborted a request. */
const MAX_REOPENS = 3;

/**
 * Runs host sessions on the store `name` until `holding` is aborted. While the storage is full, the session is
 * read-only.
 *
 * A node never continues after a failed write: the next node starts from the store.
 */
export async function runRestartLoop<State, Command>(
  name: string,
  holding: AbortController,
  knownEpoch: () => number,
  prepare: (store: FencedStore, controller: AbortController) => HostSession<State, Command>,
): Promise<void> {
  const { signal } = holding;
  /** The free space to wait for. Defined only while the storage is full. */
  let neededBytes: number | undefined;
  let reopens = 0;
  while (!signal.aborted) {
    const controller = new AbortController();
    signal.addEventListener("abort", () => controller.abort(signal.reason), { signal: controller.signal });
    const store: FencedStore = new FencedStore(name, knownEpoch(), () => holding.abort(), neededBytes !== undefined);
    try {
      const session = prepare(store, controller);
      await (neededBytes === undefined
        ? runHostSession(session)
        : runReadOnly(untilSpace(session, store, neededBytes)));
      neededBytes = undefined;
    } catch (error) {
      const { detail, cause } = storageError(error);
      // Chromium aborts the opening of a database when the site's data is cleared.
      const isAborted = cause instanceof DOMException && cause.name === "AbortError";
      if ((detail === "storage-lost" || isAborted) && reopens < MAX_REOPENS) {
        await new Promise((resolve) => {
          setTimeout(resolve, reopens * RETRY_MS);
        });
        reopens += 1;
      } else if (detail === "storage-full" && neededBytes === undefined) {
        neededBytes = store.failedBytes + SPARE_BYTES;
      } else {
        throw error;
      }
    } finally {
      controller.abort();
      await store.close();
    }
  }
}

/** Returns a session that ends when the store has space for `bytes`. */
function untilSpace<State, Command>(
  session: HostSession<State, Command>,
  store: FencedStore,
  bytes: number,
): HostSession<State, Command> {
  const { controller } = session;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const tryLater = (): void => {
    if (controller.signal.aborted) return;
    timer = setTimeout(
      async () => ((await store.hasSpace(bytes)) ? controller.abort() : tryLater()),
      RETRY_MS * (1 + bytes / 1e6),
    );
  };
  controller.signal.addEventListener("abort", () => clearTimeout(timer));
  return {
    ...session,
    onReady(host) {
      session.onReady(host);
      tryLater();
    },
  };
}
