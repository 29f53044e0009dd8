// Decides, at the first start of a member, whether it bootstraps a cluster or waits to join one.
// `core/service/src/bootstrap.rs` compares this with the bootstrap rule of static clusters.
import { Engine } from "../engine/engine.js";
import type { Store } from "../base/store.js";
import { type NodeView, comparePositions, votersOf } from "../engine/view.js";
import { type ClusterIdentity, newCluster, existingCluster } from "./cluster-identity.js";
import type { Rows, MemberStore } from "./member-store.js";

/** Returns the view of a node that starts from these rows. */
export async function inspect(rows: Rows, version: number): Promise<NodeView> {
  const engine = await Engine.start(1, [], rows, version);
  const view = engine.view();
  engine.free();
  return view;
}

async function readRows(store: Store): Promise<Rows> {
  const rows = await store.open();
  await store.close();
  return rows;
}

/**
 * Picks the newest of the stores of nodes that had `id` and `firstNodes`.
 *
 * The stores of a majority hold every committed entry, so with them this member continues as a new cluster. Otherwise
 * it keeps its node ID and its cluster, as the other machines do.
 */
async function migrate(
  stores: readonly Rows[],
  hasTransport: boolean,
  version: number,
): Promise<[ClusterIdentity, Rows]> {
  const nodes = await Promise.all(stores.map(async (rows) => ({ rows, view: await inspect(rows, version) })));
  const used = nodes.filter(({ view }) => view.members.length > 0);
  const [newest] = used.sort((a, b) => comparePositions(b.view.last, a.view.last));
  if (newest === undefined) return [hasTransport ? existingCluster(0) : newCluster(), new Map()];
  const {
    rows,
    view: { cluster, last },
  } = newest;
  const voters = votersOf(newest.view);
  const localVoters = voters.filter((id) => used.some(({ view }) => view.id === id));
  const isAlone = !hasTransport || 2 * localVoters.length > voters.length;
  return [isAlone ? newCluster({ cluster, ...last }) : existingCluster(cluster), rows];
}

/** Gives a store its cluster identity before the member starts. A member without a transport bootstraps immediately. */
export async function prepareStore(
  store: MemberStore,
  formerStores: readonly Store[],
  hasTransport: boolean,
  version: number,
): Promise<void> {
  if (store.wasUsed) {
    if (store.identity.cluster === 0 && !hasTransport) await store.saveIdentity(newCluster());
    return;
  }
  const stores = [new Map(store.rows) as Rows];
  if (store.rows.size === 0) {
    for (const former of formerStores) stores.push(await readRows(former));
  }
  await store.saveIdentity(
    ...(await migrate(
      stores.filter(({ size }) => size > 0),
      hasTransport,
      version,
    )),
  );
}
