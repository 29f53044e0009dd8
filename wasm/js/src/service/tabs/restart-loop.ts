import { storageError } from "../storage-error.js";
import { FencedStore } from "./fenced-store.js";
import { runReadOnly } from "./read-only.js";
import { type Tenure, runTenure } from "./host-session.js";

/** The room that a node needs for its start and some commands. */
const SPARE_BYTES = 16_384;
/** The time between two tries of a full store, and as much again for each megabyte that they write. */
const RETRY_MS = 1_000;

/**
 * Runs the node of the store `name` until `holding` is aborted. While the storage is full, a host without a node takes its place.
 *
 * A node never goes on after a failed write: the next one starts from the store.
 */
export async function runShifts<State, Command>(
  name: string,
  holding: AbortController,
  knownEpoch: () => number,
  prepare: (store: FencedStore, controller: AbortController) => Promise<Tenure<State, Command>>,
): Promise<void> {
  const { signal } = holding;
  /** Set while the storage is full. */
  let neededBytes: number | undefined;
  while (!signal.aborted) {
    const controller = new AbortController();
    signal.addEventListener("abort", () => controller.abort(signal.reason), { signal: controller.signal });
    const store: FencedStore = new FencedStore(name, knownEpoch(), () => holding.abort(), neededBytes !== undefined);
    try {
      const tenure = await prepare(store, controller);
      await (neededBytes === undefined ? runTenure(tenure) : runReadOnly(untilRoom(tenure, store, neededBytes)));
      neededBytes = undefined;
    } catch (error) {
      if (neededBytes !== undefined || storageError(error).detail !== "storage-full") throw error;
      neededBytes = store.failedBytes + SPARE_BYTES;
    } finally {
      controller.abort();
      await store.close();
    }
  }
}

/** Returns a tenure that ends when the store has room. */
function untilRoom<State, Command>(
  tenure: Tenure<State, Command>,
  store: FencedStore,
  bytes: number,
): Tenure<State, Command> {
  const { controller } = tenure;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const tryLater = (): void => {
    if (controller.signal.aborted) return;
    timer = setTimeout(
      async () => ((await store.hasRoom(bytes)) ? controller.abort() : tryLater()),
      RETRY_MS * (1 + bytes / 1e6),
    );
  };
  controller.signal.addEventListener("abort", () => clearTimeout(timer));
  return {
    ...tenure,
    onReady(host) {
      tenure.onReady(host);
      tryLater();
    },
  };
}
