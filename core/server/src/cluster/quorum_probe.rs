//! [`QuorumProbe`]: repeats a linearizable read, as evidence that this node is in contact with a quorum.
//!
//! The role is no such evidence, because a partitioned leader keeps its role and its followers for seconds.

use std::time::{Duration, Instant};

use raftbare::replica::Payload;
use raftbare_service::StateMachine;
use raftbare_service::engine::{Engine, Error, RequestId};
use tokio::sync::watch;

/// The quorum counts as lost after this long without evidence. An ordinary election is shorter.
const QUORUM_TIMEOUT: Duration = Duration::from_millis(1_500);
const INTERVAL: Duration = Duration::from_millis(100);
/// A longer gap between two turns is a stall of this node, such as a slow command, and says nothing about the others.
const MAX_GAP: Duration = Duration::from_millis(250);

/// The results of the probe. The node probes only for subscribers, who all share its reads.
#[derive(Debug, Clone, Default)]
pub(crate) struct Quorum {
    /// Whether the node has neither completed a read nor applied an entry for [`QUORUM_TIMEOUT`].
    pub(crate) is_lost: watch::Sender<bool>,
    /// `None` unless this node is the leader, and a quorum has confirmed that.
    pub(crate) leadership: watch::Sender<Option<Leadership>>,
}

/// A term of this node as the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Leadership {
    pub(crate) term: u64,
    /// The end of the term's first read, which follows its first commit. Each read that an earlier leader can still
    /// complete has started before.
    pub(crate) since: Instant,
    /// The start of the last completed read. No later leader was elected before.
    pub(crate) confirmed: Instant,
}

/// The node's side of [`Quorum`]. Its reads are not calls, so they do not delay a shutdown or count as requests.
#[derive(Debug)]
pub(crate) struct QuorumProbe {
    quorum: Quorum,
    /// The read in flight, with the term if this node was the leader at its start.
    read: Option<(RequestId, Option<u64>)>,
    read_started: Instant,
    /// How long the probe has waited for evidence.
    silence: Duration,
    last_turn: Instant,
    applied: u64,
}

impl QuorumProbe {
    pub(crate) fn new(quorum: Quorum) -> Self {
        Self {
            quorum,
            read: None,
            read_started: Instant::now(),
            silence: Duration::ZERO,
            last_turn: Instant::now(),
            applied: 0,
        }
    }

    /// Call this after each turn, with the turn's answers.
    pub(crate) fn step<M: StateMachine, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        answers: &[(RequestId, Result<Vec<u8>, Error>)],
        now_ms: u64,
    ) {
        let (node, now) = (engine.replica().node(), Instant::now());
        let own_term = node.role().is_leader().then(|| node.current_term().get());
        let mut leadership = self
            .quorum
            .leadership
            .borrow()
            .filter(|it| Some(it.term) == own_term);
        let mut has_evidence = engine.applied() > self.applied;
        if let Some((id, term)) = self.read {
            self.silence += (now - self.last_turn).min(MAX_GAP);
            if let Some((_, answer)) = answers.iter().find(|it| it.0 == id) {
                self.read = None;
                has_evidence |= answer.is_ok();
                // After a change of the term, another leader may have confirmed the read.
                if let Some(term) = term.filter(|_| answer.is_ok() && term == own_term) {
                    leadership = Some(Leadership {
                        term,
                        since: leadership.map_or(now, |it| it.since),
                        confirmed: self.read_started,
                    });
                }
            }
        }
        if has_evidence {
            self.silence = Duration::ZERO;
        }
        (self.last_turn, self.applied) = (now, engine.applied());
        publish(&self.quorum.is_lost, self.silence >= QUORUM_TIMEOUT);
        publish(&self.quorum.leadership, leadership);

        // A silence is followed to its end, so that the next subscriber finds no outdated loss.
        let is_wanted = !self.silence.is_zero()
            || !self.quorum.is_lost.is_closed()
            || (own_term.is_some() && !self.quorum.leadership.is_closed());
        if is_wanted && self.read.is_none() && now - self.read_started >= INTERVAL {
            self.read = engine.read(now_ms).ok().map(|id| (id, own_term));
            self.read_started = now;
        }
    }
}

/// Wakes the subscribers only for a change.
fn publish<T: Copy + PartialEq>(sender: &watch::Sender<T>, value: T) {
    sender.send_if_modified(|it| std::mem::replace(it, value) != value);
}
