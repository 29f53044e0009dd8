//! [`Lines`]: a server's links to its witnesses.
//!
//! A witness only responds, so each server has one bidirectional link to it, over a serial port or TCP. The membership says
//! which nodes are witnesses, and their store IDs. The leader adds a witness that is in its configuration but not yet a
//! member.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftbare::NodeId;
use raftbare::replica::{Payload, Problem, Replica};
use raftbare_service::engine::{Roster, Standing};
use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::task::AbortHandle;
use tracing::warn;

mod endpoint;
mod verify_witness;

pub(crate) use endpoint::{Place, Wire};
pub(crate) use verify_witness::{
    RECOVERED_ELSEWHERE, RECOVERY_UNFINISHED, SUPERSEDED, Seen, Verdict, is_of_cluster,
};

/// The most messages queued for a link. Further messages are dropped, and the next heartbeat makes up for them.
const QUEUE: usize = 16;

/// Spawns the task of a link, given the witness's node ID, its endpoint, and the queue of messages for it.
pub(crate) type Spawn = Arc<dyn Fn(u64, Place, Receiver<Vec<u8>>) -> AbortHandle + Send + Sync>;

/// The node thread's side of the witness links.
pub(crate) struct Lines {
    /// The configured endpoints. They override the endpoints in the membership.
    given: BTreeMap<u64, Place>,
    lines: BTreeMap<u64, Line>,
    spawn: Spawn,
}

/// A handle to the task of one link. Dropping it closes the link.
struct Line {
    place: Place,
    calls: Sender<Vec<u8>>,
    task: AbortHandle,
    seen: Seen,
}

impl Drop for Line {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Lines {
    pub(crate) fn new(given: BTreeMap<u64, Place>, spawn: Spawn) -> Self {
        let lines = BTreeMap::new();
        Self {
            given,
            lines,
            spawn,
        }
    }

    /// Opens and closes links to match the membership, and tells the replica which members are witnesses.
    pub(crate) fn follow<P: Payload>(&mut self, roster: &Roster, replica: &mut Replica<P>) {
        self.given.retain(|&id, _| is_free_for_witness(id, roster));
        let listed = roster.members().iter().filter_map(|member| {
            let address = member.witness_address()?;
            Some((member.id, Place::of_roster(address)))
        });
        let mut places: BTreeMap<_, _> = listed.collect();
        replica.set_witnesses(places.keys().copied().map(NodeId::new));
        places.extend(self.given.clone());
        self.lines
            .retain(|id, line| places.get(id) == Some(&line.place));
        for (id, place) in places {
            self.lines.entry(id).or_insert_with(|| {
                let (calls, waiting) = mpsc::channel(QUEUE);
                Line {
                    task: (self.spawn)(id, place.clone(), waiting),
                    seen: Seen::default(),
                    place,
                    calls,
                }
            });
        }
    }

    /// Queues a message for a witness, or drops it if the queue is full. Returns `false` if `to` is not a witness.
    pub(crate) fn send(&self, to: u64, message: &[u8]) -> bool {
        let line = self.lines.get(&to);
        line.inspect(|it| drop(it.calls.try_send(message.to_vec())))
            .is_some()
    }

    /// Stores the latest report from the task of a link.
    pub(crate) fn note(&mut self, id: u64, seen: Seen) {
        if let Some(line) = self.lines.get_mut(&id) {
            line.seen = seen;
        }
    }

    /// Returns the endpoint of a witness, and the latest report about it.
    pub(crate) fn get(&self, id: u64) -> Option<(&Place, &Seen)> {
        self.lines.get(&id).map(|it| (&it.place, &it.seen))
    }

    /// Appends the problems that concern witnesses.
    pub(crate) fn add_problems<P: Payload>(
        &self,
        replica: &Replica<P>,
        problems: &mut Vec<Problem>,
    ) {
        let node = replica.node();
        for (&id, Line { seen, .. }) in &self.lines {
            if let Some(problem) = seen.problem {
                // The link's diagnosis is more specific than the replica's.
                problems
                    .retain(|it| ![problem, Problem::MemberSilent(NodeId::new(id))].contains(it));
                problems.push(problem);
            }
        }
        let is_ahead = |line: &Line| {
            let needed = line.seen.record.map(|it| it.position_for(node.id()));
            needed > Some(node.log().last_position())
        };
        if node.leader_id().is_none() && self.lines.values().any(is_ahead) {
            let is_only = replica.servers().count() == 1;
            let is_missing =
                |&node: &NodeId| is_only || problems.contains(&Problem::Unreachable { node });
            let missing: Vec<_> = replica.servers().filter(is_missing).collect();
            problems.extend(
                missing
                    .into_iter()
                    .map(|node| Problem::WitnessAhead { node }),
            );
        }
    }
}

/// Returns whether a witness can have this node ID, and logs a warning if not.
fn is_free_for_witness(id: u64, roster: &Roster) -> bool {
    let Some(other) = roster.get(id).filter(|it| it.witness_address().is_none()) else {
        return true;
    };
    let reason = match other.standing {
        Standing::Removed => "was removed",
        _ => "is a server",
    };
    warn!(
        "node {id} {reason}: take witness {id} out of the settings, or give it a number that was never used"
    );
    false
}
