//! [`Diagnostics`]: finds out why the leader has changed, and what keeps a member from being healthy.
//!
//! Each node keeps a diary of its own troubles, and sends pulses to the other servers. A new leader says how long it heard
//! nothing from the former one. The former one gives its account as soon as it can be heard again, and any node joins the two.
//! No rule of Raft depends on this. The limits suit election timeouts from 400 ms, and leaders that step down after 3 s.

use raftbare::replica::{Payload, Problem};
use raftbare::{Node, NodeId};

use crate::engine::Engine;
use crate::raw::RawMachine;

mod health;
mod health_report;
mod history;
mod leader_change;
mod peers;
mod stall_log;

pub use history::History;
pub use leader_change::{Cause, LeaderChange};
pub use stall_log::Times;

use health::Health;
use health_report::HealthReport;
use leader_change::{STEP_DOWN_MS, TermEnd};
use peers::Peers;
use stall_log::StallLog;

/// An event explains a change of the leader if it has ended at most this long before.
const RECENT_MS: u64 = 1_000;
/// The same for the silence of the former leader, because the election can take longer.
const ELECTION_MS: u64 = 2_000;
/// A node that stood still during a write takes its disk for slow, and delays its election by up to this time.
const SLOW_ELECTION_MS: u64 = 8_000;
/// The history is repeated this often, for nodes that have missed it.
const HISTORY_MS: u64 = 1_000;

/// Explains changes of the leader, and finds the problems that show only in times.
#[derive(Debug)]
pub struct Diagnostics {
    stall_log: StallLog,
    peers: Peers,
    health: Health,
    history: History,
    /// The last known leader, and its term.
    leader: Option<(NodeId, u64)>,
    /// Whether the store had no entry of a leader at the start.
    is_new: bool,
    /// Whether this node led at the last step.
    is_leader: bool,
    is_shutting_down: bool,
    term_end: Option<TermEnd>,
    /// When this node was last seen handing over, in the time of the diary.
    handover_ms: u64,
    /// When the next pulse is due, and the next one with the history, in the time of the diary.
    report_at_ms: u64,
    history_at_ms: u64,
}

impl Diagnostics {
    /// Begins with a node that has just started.
    #[must_use]
    pub fn new(node: &Node, now_ms: u64) -> Self {
        let (term, last) = (node.current_term().get(), node.log().last_position());
        // With entries of this term, the vote names its leader.
        let leader = node.voted_for().filter(|_| last.term.get() == term);
        let crash = TermEnd {
            term,
            cause: Cause::Crash,
            duration_ms: 0,
        };
        Self {
            stall_log: StallLog::new(now_ms),
            peers: Peers::default(),
            health: Health::default(),
            history: History::after(term),
            leader: leader.map(|id| (id, term)),
            is_new: last.term.get() == 0,
            is_leader: false,
            is_shutting_down: false,
            term_end: (leader == Some(node.id())).then_some(crash),
            handover_ms: 0,
            report_at_ms: 0,
            history_at_ms: 0,
        }
    }

    /// Call this with each packet from another node, and with no bytes when a part of one arrives.
    pub fn on_packet(&mut self, from: NodeId, bytes: &[u8]) {
        let (mut report, now_ms) = (HealthReport::decode(bytes), self.stall_log.now_ms);
        if let Some(report) = &mut report {
            for change in core::mem::take(&mut report.changes) {
                self.history.merge(change, now_ms);
            }
        }
        self.peers.on_packet(from, report, now_ms);
    }

    /// Call this when a shutdown begins.
    pub fn on_shutdown(&mut self) {
        self.is_shutting_down = true;
    }

    /// Returns when the next step is due, if no turn comes before.
    #[must_use]
    pub fn deadline(&self) -> u64 {
        let wait_ms = self.report_at_ms.saturating_sub(self.stall_log.now_ms);
        self.stall_log.deadline(wait_ms)
    }

    /// Call this before each turn. Returns a change for the log: when it is new, and again if its cause arrives later.
    pub fn step<M: RawMachine, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        now_ms: u64,
        times: Times,
    ) -> Option<LeaderChange> {
        self.stall_log
            .step(now_ms, times, engine.driver.batch_began_ms());
        let (node, now_ms, before) = (
            engine.replica().node(),
            self.stall_log.now_ms,
            self.term_end,
        );
        self.record_term_end(engine);
        let has_taken_over = self.track_leader(node);
        let term_ends = self.peers.reports(now_ms).map(|it| (it.0, it.1.term_end));
        for (id, term_end) in term_ends.chain([(node.id(), self.term_end)]) {
            term_end.inspect(|it| self.history.complete(id.get(), *it));
        }
        let announcement = self.history.announce(now_ms);
        if has_taken_over || announcement.is_some() || self.term_end != before {
            (self.report_at_ms, self.history_at_ms) = (now_ms, now_ms);
        }
        if now_ms >= self.report_at_ms {
            self.send_report(engine);
        }
        announcement
    }

    /// Returns the recent changes of the leader.
    #[must_use]
    pub fn history(&self) -> &History {
        &self.history
    }

    /// Returns the problems of this node, and at a leader those of all members.
    pub fn problems(&self) -> impl Iterator<Item = Problem> {
        self.health.problems.iter().copied()
    }

    /// Writes the account of this node's term: when a handover begins, because the node may be gone after it, or else at the
    /// end of the term.
    fn record_term_end<M: RawMachine, P: Payload>(&mut self, engine: &Engine<M, P>) {
        let Some((_, term)) = self.leader.filter(|_| self.is_leader) else {
            return;
        };
        let node = engine.replica().node();
        let is_still_leader = engine.is_leader() && node.current_term().get() == term;
        let handover = match node.transfer_target() {
            _ if !node.config().voters.contains(&node.id()) => Some((Cause::Operator, 0)),
            Some(_) if self.is_shutting_down => Some((Cause::Shutdown, 0)),
            Some(_) if engine.stall().is_some() => Some((Cause::StalledState, 0)),
            Some(_) => Some((Cause::Operator, 0)),
            None => None,
        };
        if handover.is_some() {
            self.handover_ms = self.stall_log.now_ms;
        }
        // With slow disks, the target can still take over after the transfer has timed out.
        let is_pending = self.stall_log.now_ms.saturating_sub(self.handover_ms) <= ELECTION_MS;
        let has_term_end = self.term_end.is_some_and(|it| it.term == term);
        let end = match handover {
            None if has_term_end && is_pending => return,
            None if !is_still_leader => Some(self.diagnose(engine)),
            handover => handover,
        };
        // A handover that has failed is withdrawn. The account of an earlier term stays.
        if end.is_some() || has_term_end {
            self.term_end = end.map(|(cause, duration_ms)| TermEnd {
                term,
                cause,
                duration_ms,
            });
        }
    }

    /// Returns why this node has just lost its leadership, and how long that lasted.
    fn diagnose<M: RawMachine, P: Payload>(&self, engine: &Engine<M, P>) -> (Cause, u64) {
        let (node, now_ms) = (engine.replica().node(), self.stall_log.now_ms);
        let disk_ms = self.stall_log.slow_batch_ms(RECENT_MS);
        let (stalled_ms, stall_cause) = self.stall_log.longest_stall(RECENT_MS);
        let no_quorum_ms = self.peers.majority_silence_ms(node, RECENT_MS, now_ms);
        if disk_ms >= STEP_DOWN_MS.max(stalled_ms) {
            (Cause::Disk, disk_ms)
        } else if stalled_ms >= Peers::SILENT_MS.max(no_quorum_ms / 2) {
            (stall_cause, stalled_ms)
        } else if no_quorum_ms > 0 {
            (Cause::NoMajority, no_quorum_ms)
        } else if engine.stall().is_some() {
            (Cause::StalledState, 0)
        } else {
            (Cause::Unknown, 0)
        }
    }

    /// Notes the leader. If this node has just taken over, it adds the change to the history, and returns `true`.
    fn track_leader(&mut self, node: &Node) -> bool {
        let (term, now_ms) = (node.current_term().get(), self.stall_log.now_ms);
        self.is_leader = node.role().is_leader();
        let Some(leader) = node.leader_id() else {
            return false;
        };
        let former = self.leader.replace((leader, term));
        if !self.is_leader || former == self.leader {
            return false;
        }
        let change = LeaderChange {
            leader: leader.get(),
            term,
            former: former.map(|it| it.0.get()),
            former_term: former.map_or(0, |it| it.1),
            silence_ms: former.and_then(|it| self.silence_of(it)),
            cause: match former {
                Some(_) => None,
                None if self.is_new => Some(Cause::Founding),
                None => Some(Cause::Unknown),
            },
            duration_ms: 0,
        };
        self.history.merge(change, now_ms);
        true
    }

    /// Returns how long the former leader was silent. A node that stood still itself cannot tell.
    fn silence_of(&self, (former, term): (NodeId, u64)) -> Option<u64> {
        let silence_ms = self
            .peers
            .silence_ms(former, ELECTION_MS, self.stall_log.now_ms)?;
        // It has already reported a much longer silence of the others, so its link carries packets, and some were late.
        let is_proof = |it: TermEnd| {
            (it.term, it.cause) == (term, Cause::NoMajority) && silence_ms < it.duration_ms / 2
        };
        let mut reports = self.peers.reports(self.stall_log.now_ms);
        let was_heard = reports.any(|it| it.0 == former && it.1.term_end.is_some_and(is_proof));
        let silence_ms = if was_heard { 0 } else { silence_ms };
        let was_stalled = self.stall_log.longest_stall(ELECTION_MS).0 >= Peers::SILENT_MS;
        // The former leader may have stepped down because it missed this node.
        let was_missed =
            silence_ms == 0 && self.stall_log.longest_stall(SLOW_ELECTION_MS).0 >= STEP_DOWN_MS;
        (!was_stalled && !was_missed).then_some(silence_ms)
    }

    fn send_report<M: RawMachine, P: Payload>(&mut self, engine: &mut Engine<M, P>) {
        let (replica, now_ms) = (engine.driver.replica(), self.stall_log.now_ms);
        self.report_at_ms = now_ms.saturating_add(HealthReport::INTERVAL_MS);
        self.peers.prune(replica.node(), now_ms);
        let mut report = self.health.evaluate(replica, &self.stall_log, &self.peers);
        // A predecessor can still be a member, and would log each pulse as an error.
        if M::predecessor_raw().is_some() && engine.replicated().membership().cluster().is_none() {
            return self.health.forget_links();
        }
        report.term_end = self.term_end;
        if now_ms >= self.history_at_ms {
            self.history_at_ms = now_ms.saturating_add(HISTORY_MS);
            report.changes.extend(self.history.changes());
        }
        if let Ok(bytes) = report.encode() {
            let frames = replica.servers().map(|id| (id, bytes.clone()));
            engine.frames.extend(frames);
        }
    }
}
