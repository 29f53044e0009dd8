//! [`WitnessPolicy`]: decides when a leader relies on its witness.
//!
//! | The other servers | The leader |
//! |---|---|
//! | make progress | slows down to their pace (`throttle`) |
//! | are silent or stuck (`servers`) | checks its own network (`connectivity`), and then uses the witness or gives way |
//!
//! Safety does not depend on any of this: the policy only delays commits, and lets a leader step down.
//!
//! While both servers keep up, the witness learns no log positions, and writes to its store only at elections. When it stands
//! in, the first six batches of writes wait until it has stored their position, and then it stores a grant (see
//! `raftbare::witness`). It becomes idle again when the other server has nearly caught up, and writes wait while that server
//! closes the remaining gap. If the leader loses the witness while it stands in, and the other server returns, the cluster
//! continues on two disks, but only this leader can be elected until it reaches the witness.

use raftbare::replica::Payload;
use raftbare::{NodeId, Term};

use super::timing::Timing;
use crate::engine::Engine;
use crate::raw::RawMachine;

mod connectivity;
mod servers;
mod throttle;

use connectivity::{Connectivity, Verdict};
use servers::Servers;
use throttle::Throttle;

/// Keeps writes on two disks where that is possible, and the leadership on a server that has a network.
///
/// It needs [`Diagnostics`](crate::engine::Diagnostics) on all servers: their health reports tell a slow server from a dead one.
#[derive(Debug)]
pub struct WitnessPolicy {
    max_delay_ms: Option<u64>,
    /// `None` unless this node leads a cluster with a witness.
    leadership: Option<Leadership>,
    /// Until this time, this node starts no election.
    gives_way_until_ms: Option<u64>,
}

#[derive(Debug)]
struct Leadership {
    term: Term,
    servers: Servers,
    throttle: Throttle,
    connectivity: Connectivity,
}

impl WitnessPolicy {
    /// A suitable delay for clients that try another node after two seconds.
    pub const MAX_DELAY_MS: u64 = 1_500;

    /// Creates a policy that delays a write for at most `max_delay_ms`. With `None`, the leader does not slow down.
    #[must_use]
    pub fn new(max_delay_ms: Option<u64>) -> Self {
        Self {
            max_delay_ms,
            leadership: None,
            gives_way_until_ms: None,
        }
    }

    /// Call this when a packet, or a part of a packet, arrives from another node.
    pub fn on_packet(&mut self, from: NodeId, now_ms: u64) {
        if let Some(it) = &mut self.leadership {
            it.servers.on_packet(from, now_ms);
        }
    }

    /// Returns whether the runtime should begin to check its network, unless a check is running.
    #[must_use]
    pub fn wants_check(&self) -> bool {
        self.leadership
            .as_ref()
            .is_some_and(|it| it.connectivity.wants_check())
    }

    /// Returns whether this node leads, and would not give way, because all its checks in this term have failed.
    #[must_use]
    pub fn ignores_check(&self) -> bool {
        self.leadership
            .as_ref()
            .is_some_and(|it| it.connectivity.has_only_failed())
    }

    /// Reports the result of the check that began at `began_ms`. A check that takes over a second has failed.
    pub fn on_check(&mut self, is_connected: bool, began_ms: u64, now_ms: u64) {
        if let Some(it) = &mut self.leadership {
            it.connectivity.on_check(is_connected, began_ms, now_ms);
        }
    }

    /// Call this before each turn. Returns whether this node has just given way.
    pub fn step<M: RawMachine, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        now_ms: u64,
    ) -> bool {
        // Twice the longest election timeout.
        let give_way_ms = engine.driver.election_ms().saturating_mul(4);
        let silent_ms = Timing::of(engine).stretch(Servers::SILENT_MS);
        let replica = engine.replica_mut();
        if self
            .gives_way_until_ms
            .take_if(|it| *it <= now_ms)
            .is_some()
        {
            replica.give_way(false);
        }
        let (node, term) = (replica.node(), replica.node().current_term());
        let applies = node.role().is_leader() && node.peers().any(|id| replica.is_witness(id));
        self.leadership.take_if(|it| !applies || it.term != term);
        if !applies {
            replica.set_witness_limit(None);
            return false;
        }
        let it = self.leadership.get_or_insert_with(|| Leadership {
            term,
            servers: Servers::new(silent_ms),
            throttle: Throttle::default(),
            connectivity: Connectivity::default(),
        });
        // A server is stuck before a write is overdue, so that the check of the network comes first.
        let stuck_ms = (self.max_delay_ms.unwrap_or(0).saturating_mul(2) / 3).max(silent_ms);
        let stored = it.servers.step(replica, stuck_ms, now_ms);
        let limit = self
            .max_delay_ms
            .and_then(|delay_ms| it.throttle.limit(replica, stored, delay_ms, now_ms));
        let is_in_use = replica.witnesses().may_be_ahead(node);
        let verdict = it.connectivity.step(stored.is_none() && !is_in_use, now_ms);
        match verdict {
            Verdict::Proceed => replica.set_witness_limit(limit),
            Verdict::Wait => replica.set_witness_limit(Some(node.commit_index())),
            Verdict::GiveWay => {
                replica.give_way(true);
                self.gives_way_until_ms = Some(now_ms.saturating_add(give_way_ms));
            }
        }
        verdict == Verdict::GiveWay
    }
}
