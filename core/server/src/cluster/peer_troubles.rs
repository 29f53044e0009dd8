//! The problems of a node that starts from a peer list.

use raftbare::replica::Trouble;

// Each of these texts is displayed after the node's ID, which is 0 until it has one.
pub(crate) const NO_ADDRESS: Trouble = Trouble::new(
    "does not know which of the listed peers it is, and waits until a name resolves to this machine. If this lasts, correct \
     the names or set `address`. Its log has the names",
);
pub(crate) const PEERS_MISSING: Trouble = Trouble::new(
    "has no data, and waits for all listed peers, because a peer that does not answer may have the data: start the \
     missing peers. Its log names them",
);
pub(crate) const WRONG_PEER: Trouble = Trouble::new(
    "waits, because a listed address does not lead to the expected peer: correct the peer list or that peer. Its log has \
     the address and the reason",
);
pub(crate) const LISTS_DIFFER: Trouble = Trouble::new(
    "cannot bootstrap a cluster, because the peer lists differ: give all nodes the same list. Its log shows both lists",
);
pub(crate) const BOOTSTRAP_FORBIDDEN: Trouble = Trouble::new(
    "finds no data at any listed peer, and not all nodes allow a bootstrap: mount the volumes, or restore a backup on one \
     node. Only for the first start of a new cluster, allow it on all nodes: `--allow-bootstrap true`, or `allow_bootstrap(true)`",
);
pub(crate) const CLAIMED: Trouble = Trouble::new(
    "has no data, but an unlisted node of an existing cluster expects a member at its address: mount the volume, or list \
     all members as peers. If this is meant to be a new cluster, stop that node. The log has its address",
);
pub(crate) const BOOTSTRAPPING: Trouble = Trouble::new("waits while the cluster bootstraps");
pub(crate) const NO_LEADER: Trouble = Trouble::new(
    "cannot join, because the cluster has no leader. If this lasts, start the members that are down, or mount their \
     volumes. Only if a majority of the volumes is lost for good: copy the data directory of the most up-to-date survivor, \
     and run `recover` on that node, which gives up the writes that it lacks. Delete no data directory",
);
pub(crate) const TWO_CLUSTERS: Trouble = Trouble::new(
    "finds two different clusters among its listed peers: correct the list, or stop the nodes of the wrong cluster. Until \
     you know which side has your data, delete no data directory. Its log has the addresses",
);
pub(crate) const JOINING: Trouble =
    Trouble::new("is joining the cluster. If this lasts, its log has the reason");
