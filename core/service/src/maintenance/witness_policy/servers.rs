//! [`Servers`]: tells a slow server from a server that is silent or stuck.

use alloc::collections::{BTreeMap, BTreeSet};

use raftbare::replica::{Payload, Replica};
use raftbare::{LogIndex, NodeId};

/// The other servers, as the leader of one term sees them.
#[derive(Debug)]
pub(super) struct Servers {
    servers: BTreeMap<NodeId, Server>,
    /// [`SILENT_MS`](Self::SILENT_MS), stretched for the election timeout.
    silent_ms: u64,
}

#[derive(Debug, Default)]
struct Server {
    match_index: u64,
    /// Without another packet, the server is silent from this time on.
    silent_at_ms: u64,
    /// Without more progress, the server is stuck from this time on. A new leader waits for no server before it has responded.
    stuck_at_ms: u64,
}

impl Servers {
    /// Longer than the interval of health reports, and no longer than the patience of `Witnesses`.
    pub(super) const SILENT_MS: u64 = 300;

    pub(super) fn new(silent_ms: u64) -> Self {
        let servers = BTreeMap::new();
        Self { servers, silent_ms }
    }

    pub(super) fn on_packet(&mut self, from: NodeId, now_ms: u64) {
        if let Some(server) = self.servers.get_mut(&from) {
            server.silent_at_ms = now_ms.saturating_add(self.silent_ms);
        }
    }

    /// Returns the highest index that a majority has stored without the witnesses, or `None` if too few servers make
    /// progress. A server that receives a snapshot does not count, because slower writes would not speed that up.
    pub(super) fn step<P: Payload>(
        &mut self,
        replica: &Replica<P>,
        stuck_ms: u64,
        now_ms: u64,
    ) -> Option<u64> {
        let node = replica.node();
        let last_index = node.log().last_position().index.get();
        self.servers.retain(|id, _| node.config().contains(*id));
        for id in replica.servers() {
            let server = self.servers.entry(id).or_default();
            let index = node.match_index(id).map_or(0, LogIndex::get);
            // One batch of entries can occupy a narrow link for many seconds.
            if index > server.match_index || index == last_index || replica.is_link_busy(id) {
                server.stuck_at_ms = now_ms.saturating_add(stuck_ms);
            }
            server.match_index = index;
        }
        let index_of = |id: &NodeId| {
            let Some(server) = self.servers.get(id) else {
                return (*id == node.id()).then_some(last_index);
            };
            let works = now_ms < server.silent_at_ms.min(server.stuck_at_ms);
            (works && replica.snapshot_progress(*id).is_none()).then_some(server.match_index)
        };
        let majority_index = |voters: &BTreeSet<NodeId>| {
            let indexes = || voters.iter().filter_map(index_of);
            indexes()
                .filter(|index| indexes().filter(|other| other >= index).count() > voters.len() / 2)
                .max()
        };
        let config = node.config();
        let sets = [&config.voters, &config.new_voters].into_iter();
        sets.filter(|it| !it.is_empty()).map(majority_index).min()?
    }
}
