import { Engine } from "../engine.js";
import type { Store } from "../store.js";
import { type View, compare, votersOf } from "../view.js";
import { type Belonging, founderOf, memberOf } from "./cluster-identity.js";
import type { Rows, Shelf } from "./member-store.js";

/** Returns what a node would know that started from these rows. */
export async function inspect(rows: Rows, version: number): Promise<View> {
  const engine = await Engine.start(1, [], rows, version);
  const view = engine.view();
  engine.free();
  return view;
}

async function read(store: Store): Promise<Rows> {
  const rows = await store.open();
  await store.close();
  return rows;
}

/**
 * Takes the newest data of nodes that had `id` and `firstNodes`.
 *
 * The stores of a majority have all that was confirmed, so with them this member goes on alone. Otherwise it stays the node
 * that it was, and the other machines do the same.
 */
async function inherit(stores: readonly Rows[], hasOthers: boolean, version: number): Promise<[Belonging, Rows]> {
  const nodes = await Promise.all(stores.map(async (rows) => ({ rows, view: await inspect(rows, version) })));
  const used = nodes.filter(({ view }) => view.seats.length > 0);
  const [newest] = used.sort((a, b) => compare(b.view.last, a.view.last));
  if (newest === undefined) return [hasOthers ? memberOf(0) : founderOf(), new Map()];
  const {
    rows,
    view: { cluster, last },
  } = newest;
  const voters = votersOf(newest.view);
  const here = voters.filter((id) => used.some(({ view }) => view.id === id));
  const isAlone = !hasOthers || 2 * here.length > voters.length;
  return [isAlone ? founderOf({ cluster, ...last }) : memberOf(cluster), rows];
}

/** Prepares a store for the start of a member. One that has no way to others needs to wait for nobody. */
export async function prepare(
  shelf: Shelf,
  formerStores: readonly Store[],
  hasOthers: boolean,
  version: number,
): Promise<void> {
  if (shelf.wasUsed) {
    if (shelf.belonging.cluster === 0 && !hasOthers) await shelf.keep(founderOf());
    return;
  }
  const stores = [new Map(shelf.rows) as Rows];
  if (shelf.rows.size === 0) {
    for (const store of formerStores) stores.push(await read(store));
  }
  await shelf.keep(
    ...(await inherit(
      stores.filter(({ size }) => size > 0),
      hasOthers,
      version,
    )),
  );
}
