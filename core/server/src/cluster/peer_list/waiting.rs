//! [`Wait`]: why a node with a peer list cannot continue. Also the other messages of such a node.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use raftbare::NodeId;
use raftbare::replica::{Problem, Trouble};
use tokio::sync::watch;
use tracing::{info, warn};

use crate::net::handshake::Refusal;
use crate::storage::open::DAMAGED;
use crate::{Status, Stop};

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
    "finds no data at any listed peer, and a peer does not allow a bootstrap: mount the volumes, or restore a backup on one \
     node. Allow the bootstrap only for the first start of a new cluster",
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

/// The reason for a wait.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Wait {
    pub(crate) trouble: Trouble,
    /// The addresses and errors, for the log.
    pub(crate) detail: String,
}

impl Wait {
    pub(crate) fn new(trouble: Trouble, detail: impl Into<String>) -> Self {
        let detail = detail.into();
        Self { trouble, detail }
    }

    fn problem(&self, id: u64) -> Problem {
        let (node, trouble) = (NodeId::new(id), self.trouble);
        Problem::Troubled { node, trouble }
    }

    /// Makes this reason the only problem of a node that is not running.
    pub(crate) fn publish(&self, status: &watch::Sender<Status>) {
        status.send_if_modified(|status| {
            let problems = vec![self.problem(status.id)];
            std::mem::replace(&mut status.problems, problems) != status.problems
        });
    }
}

/// Logs each reason when it first appears, and as a warning while it lasts. Also paces the retries.
#[derive(Debug)]
pub(crate) struct WaitLog {
    /// When each recent reason was last logged.
    logged: HashMap<Wait, Instant>,
    last_news: Instant,
}

impl WaitLog {
    const REPEAT: Duration = Duration::from_secs(30);
    /// The most reasons that are logged within two repeat intervals.
    const MAX_REASONS: usize = 30;

    pub(crate) fn new() -> Self {
        Self {
            logged: HashMap::new(),
            last_news: Instant::now(),
        }
    }

    pub(crate) fn log(&mut self, id: u64, wait: &Wait) {
        self.logged.retain(|_, at| at.elapsed() < 2 * Self::REPEAT);
        let (problem, detail) = (wait.problem(id), &wait.detail);
        match self.logged.get(wait) {
            Some(at) if at.elapsed() >= Self::REPEAT => warn!(detail, "{problem}"),
            None if self.logged.len() < Self::MAX_REASONS => {
                info!(detail, "{problem}");
                self.last_news = Instant::now();
            }
            _ => return,
        }
        self.logged.insert(wait.clone(), Instant::now());
    }

    /// Returns the pause before the next survey. It is longer once nothing changes.
    pub(crate) fn pause(&self) -> Duration {
        match self.last_news.elapsed() < Duration::from_secs(5) {
            true => Duration::from_millis(100),
            false => Duration::from_millis(500),
        }
    }
}

/// Replaces the advice to use `join` and a new node ID, neither of which a node with a peer list has.
pub(crate) fn advise(id: u64, stop: Stop) -> Stop {
    const REJOIN: &str = "move its data directory aside, and start it again with the same settings: it then joins under a \
         new node ID. Keep the old directory until the cluster works, because it can have writes that the cluster lacks";
    let text = if stop == Refusal::Removed(id).to_stop() {
        format!(
            "node {id} was removed from the cluster: by an operator, by `recover`, or because an empty node replaced it while \
             its volume was missing. To add this machine again, {REJOIN}"
        )
    } else if stop == Refusal::IdUsed(id).to_stop() {
        format!(
            "the cluster knows node {id} with another data directory. If the wrong volume is mounted, mount the right one. \
             Otherwise, {REJOIN}"
        )
    } else {
        let damaged = format!(
            "Keep the data directory of this node: it can be the last copy. If the other nodes have a leader, {REJOIN}. If \
             no other node is left, restore a backup into a new directory"
        );
        stop.to_string().replace(DAMAGED, &damaged)
    };
    stop.map_text(|_| text)
}
