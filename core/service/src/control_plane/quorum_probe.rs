//! [`QuorumProbe`]: repeats a linearizable read, as evidence that this node is in contact with a quorum.
//!
//! The role does not prove that, because a partitioned leader keeps its role and its followers for seconds.

use raftbare::replica::Payload;

use crate::engine::{Engine, RequestId};
use crate::maintenance::timing::Timing;
use crate::raw::RawMachine;

/// The quorum counts as lost after this long without evidence. An ordinary election is shorter.
const QUORUM_TIMEOUT_MS: u64 = 1_500;
const INTERVAL_MS: u64 = 100;
/// A longer gap between two turns is a stall of this node, such as a slow command, and says nothing about the others.
const MAX_GAP_MS: u64 = 250;

/// Who waits for the results of the probe. A node probes only for subscribers, who all share its reads.
#[derive(Debug, Clone, Copy, Default)]
pub struct Subscribers {
    /// A watch must end if the quorum is lost.
    pub watches: bool,
    /// A task runs under the lease of the leader.
    pub leases: bool,
}

/// The results of the probe.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct QuorumContact {
    /// Whether the node has neither completed a read nor applied an entry for 1.5 s, [stretched](Timing::stretch).
    pub is_lost: bool,
    /// `None` unless this node is the leader, and a quorum has confirmed that.
    pub leadership: Option<Leadership>,
}

/// A term of this node as the leader. Its times are rounded so that a lease which rests on them only gets shorter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Leadership {
    /// The term.
    pub term: u64,
    /// The end of the term's first read, which follows its first commit. Each read that an earlier leader can still
    /// complete has started before.
    pub since_ms: u64,
    /// The start of the last completed read. No later leader was elected before.
    pub confirmed_ms: u64,
}

/// The probe has at most one read in flight. Its reads are not calls, so they do not delay a shutdown or count as requests.
///
/// After each step, `leadership` is `None` or has the term in which this node leads now.
#[derive(Debug, Default)]
pub(super) struct QuorumProbe {
    read: Option<Read>,
    /// The start of the read in flight, or else of the last attempt.
    started_ms: u64,
    /// How long reads have been in flight since the last evidence.
    silence_ms: u64,
    is_lost: bool,
    leadership: Option<Leadership>,
    last_step_ms: u64,
    /// The applied index at the last step.
    applied: u64,
}

#[derive(Debug, Clone, Copy)]
struct Read {
    id: RequestId,
    /// The term in which this node was the leader when the read started, if it was.
    own_term: Option<u64>,
    /// Whether the read has succeeded. It is set only between the answer and the next step.
    has_succeeded: Option<bool>,
}

impl QuorumProbe {
    pub(super) fn contact(&self) -> QuorumContact {
        QuorumContact {
            is_lost: self.is_lost,
            leadership: self.leadership,
        }
    }

    /// Returns whether this request is the probe's read.
    pub(super) fn awaits(&self, id: RequestId) -> bool {
        self.read.is_some_and(|read| read.id == id)
    }

    pub(super) fn on_answer(&mut self, has_succeeded: bool) {
        if let Some(read) = &mut self.read {
            read.has_succeeded = Some(has_succeeded);
        }
    }

    /// Call this after each turn of the engine.
    pub(super) fn step<M: RawMachine, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        subscribers: Subscribers,
        now_ms: u64,
    ) {
        let node = engine.replica().node();
        let own_term = node.role().is_leader().then(|| node.current_term().get());
        self.leadership.take_if(|it| Some(it.term) != own_term);
        if self.read.is_some() {
            self.silence_ms += now_ms.saturating_sub(self.last_step_ms).min(MAX_GAP_MS);
        }
        if let Some(read) = self.read.take_if(|read| read.has_succeeded.is_some())
            && read.has_succeeded == Some(true)
        {
            self.silence_ms = 0;
            // After a change of the term, another leader may have confirmed the read.
            if let Some(term) = own_term.filter(|_| read.own_term == own_term) {
                self.confirm(term, now_ms);
            }
        }
        if engine.applied() > self.applied {
            self.silence_ms = 0;
        }
        self.is_lost = self.silence_ms >= Timing::of(engine).stretch(QUORUM_TIMEOUT_MS);
        self.applied = engine.applied();
        self.last_step_ms = now_ms;
        debug_assert!(self.leadership.is_none_or(|it| Some(it.term) == own_term));

        // A silence is followed to its end, so that the next subscriber finds no outdated loss.
        let is_wanted = self.silence_ms > 0
            || subscribers.watches
            || (subscribers.leases && own_term.is_some());
        if is_wanted && self.read.is_none() && now_ms >= self.started_ms + INTERVAL_MS {
            self.started_ms = now_ms;
            self.read = engine.read(now_ms).ok().map(|id| Read {
                id,
                own_term,
                has_succeeded: None,
            });
        }
    }

    fn confirm(&mut self, term: u64, now_ms: u64) {
        // The clock rounds down, so the replies can have arrived up to a millisecond after `now_ms`.
        let since_ms = self.leadership.map_or(now_ms + 1, |it| it.since_ms);
        self.leadership = Some(Leadership {
            term,
            since_ms,
            confirmed_ms: self.started_ms,
        });
    }
}
