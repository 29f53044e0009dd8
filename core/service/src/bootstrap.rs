//! The bootstrap rule: when a node without data may create a cluster.
//!
//! **Unstable:** this API can change in any release, like that of [`engine`](crate::engine).
//!
//! An empty store does not prove that a cluster is new. The node may have lost its data, or its volume may not be
//! mounted. If such a node calls [`Engine::bootstrap`](crate::engine::Engine::bootstrap), there are two clusters.
//!
//! # The rule
//!
//! Each node is configured with the *initial cluster* (`first_nodes`), and asks the other nodes in it for their state. A
//! node is *new* if it has no data, and is configured with the same initial cluster as the node that asks.
//!
//! - **Bootstrap.** The node with the lowest ID bootstraps the cluster once *all* initial nodes are new: [`is_due`].
//! - **Refuse.** A node without data stops if a peer knows that its node ID was in use. It has forgotten its votes.
//! - **Wait.** In any other case, a node without data waits, with no timeout, until a leader contacts it. A node with
//!   data never bootstraps.
//!
//! # Why it is safe
//!
//! - As long as one initial node has data, that node is silent or says that it is not new. Both prevent a bootstrap.
//! - A majority would not be enough. Suppose that nodes 1 and 2 commit a write before node 3 has received any entry,
//!   and then node 1 loses its data. Nodes 1 and 3 are now a new majority, and would bootstrap while node 2 is down.
//! - All initial nodes have the same list, so they agree on the lowest ID, and only one node writes the first entry.
//!
//! The argument assumes that the network does not deliver a response from before the first bootstrap to a node that has
//! lost its data since then.
//!
//! **The rule cannot protect a cluster in which no initial node has data**, because nobody asks the members that were
//! added later. In particular, the only node of an initial cluster of one bootstraps whenever its store is empty.
//!
//! # How the runtimes differ
//!
//! The runtimes ask with different messages, which must stay compatible with released versions. `tests/bootstrap.txt` in
//! the repository has the cases that all of them are tested with, and names each exception.
//!
//! **Servers** ask in the handshake, and call [`is_due`]. Their lists must also have the same addresses. A peer refuses
//! a node whose store ID differs from the one in the membership. A node that bootstraps alone first listens for a second,
//! and stops if a member of an existing cluster connects to it. That is best effort: `allow_bootstrap(false)` is the
//! guarantee.
//!
//! **Servers with a peer list** have no node IDs in their settings, so an empty node replaces a lost member instead of being
//! refused. An empty node has no store, only a random store ID in memory. It creates a store once a membership binds a node
//! ID to that store ID, so no node votes under an ID that another store had in the same cluster.
//!
//! - The sorted addresses stand for the node IDs in [`is_due`]. The first node creates a store whose log already has the
//!   configuration and all store IDs, and the others take their node IDs from it.
//! - If a cluster has a leader, that leader removes the member that had the empty node's address, and then commits a new
//!   node ID. If a peer has data but there is no leader, the empty node waits.
//! - A crash can leave a bootstrap without a majority of its store IDs. A store without any entry of a leader is then
//!   discarded, once all peers respond and none has such an entry. It holds no write, and the next bootstrap has other store
//!   IDs, so no vote carries over. After the first election, a lost majority needs `recover`, as at any later time.
//!
//! **The npm package with `firstNodes`** asks with packets whose responses expire, calls [`is_due`], and refuses by store
//! ID. Its members never change, so all of them are initial nodes.
//!
//! **Boards** have no store IDs at the bootstrap, so a board that has lost its data must keep itself out. They ask in two rounds, and
//! keep the responses in a bit set instead of calling [`is_due`]. First, a board with a blank flash formats its store
//! only when all initial nodes respond and none has a log. It stops if one has a log, or another list. Then the board
//! with the lowest ID bootstraps once all have a store. A board outside the initial cluster formats its store when a
//! member confirms that its node ID was never in use. A blank board also listens for an election timeout, and waits while it
//! hears a cluster. That is best effort, and the only protection if all initial nodes are blank.
//! Once a cluster of boards has its cluster ID, it also refuses each empty store that it has not invited.
//!
//! The npm package with dynamic membership does not follow the rule. It bootstraps a cluster of one on `create()`, even if a
//! peer is silent, so the user must give that order only once. It does so unless it has joined a cluster, and at once if it
//! has no transport. Node IDs and cluster IDs are random. So a member that has lost its data joins as another node, and two
//! clusters never mix.

// This module imports no other module of the crate.

/// Returns whether node `id` must bootstrap the cluster now.
///
/// `initial_cluster` has the node IDs in ascending order. `is_new` returns whether one of these nodes is known to be
/// [new](self#the-rule), which a silent node is not. It is also called for `id`.
#[inline]
pub fn is_due(id: u64, initial_cluster: &[u64], is_new: impl FnMut(u64) -> bool) -> bool {
    initial_cluster.first() == Some(&id) && initial_cluster.iter().copied().all(is_new)
}
