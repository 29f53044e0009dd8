//! [`Diagnostics`]: finds the cause of each leader change, and the health problems of members.
//!
//! Each node keeps a [`StallLog`] of its own pauses and slow writes, and sends a [`HealthReport`] to the other servers.
//! A new leader reports how long the former leader was silent. The former leader reports how its term ended as soon as
//! it is reachable again, and every node combines the two reports.
//!
//! Raft does not depend on any of this. The thresholds suit election timeouts from 400 ms, and leaders that step down
//! after 3 s or more. They measure gaps between packets, which a long round trip does not widen.

use raftbare::replica::{Payload, Problem};
use raftbare::{LogPosition, Node, NodeId};

use crate::engine::Engine;
use crate::peer_frame::PeerFrame;
use crate::raw::RawMachine;
use crate::state::entry::Entry;
use crate::state::membership::MemberState;

mod clock_offsets;
mod health;
mod health_report;
mod history;
mod leader_change;
mod peers;
mod stall_log;

pub use history::History;
pub use leader_change::{Cause, LeaderChange};
pub use stall_log::Times;

use clock_offsets::Shift;
use health::Health;
use health_report::HealthReport;
use leader_change::{ClockCheck, STEP_DOWN_MS, TermEnd};
use peers::Peers;
use stall_log::StallLog;

/// An event explains a leader change if the event has ended at most this long before.
const RECENT_MS: u64 = 1_000;
/// Like [`RECENT_MS`], for the silence of the former leader, because the election can take longer.
const ELECTION_MS: u64 = 2_000;
/// A node that was paused during a write takes its disk for slow, and delays its election by up to this time.
const SLOW_ELECTION_MS: u64 = 8_000;
/// The history is resent at this interval, for nodes that have missed it.
const HISTORY_MS: u64 = 1_000;

/// Finds the causes of leader changes, and the problems that show only in timing, such as slow disks and lost links.
#[derive(Debug)]
pub struct Diagnostics {
    stall_log: StallLog,
    peers: Peers,
    health: Health,
    history: History,
    /// The last known leader, and its term.
    leader: Option<(NodeId, u64)>,
    /// Whether the log had no entry of any leader when this process started.
    is_new: bool,
    /// The end of the log when this process started, until the first step.
    stored_end: Option<LogPosition>,
    /// Whether this node was the leader at the last step.
    is_leader: bool,
    is_shutting_down: bool,
    /// How this node's last term as the leader has ended.
    term_end: Option<TermEnd>,
    /// The process time of `term_end`.
    term_end_ms: u64,
    /// When this node last heard no reports, or its term ended, on the stall log's clock.
    unheard_ms: u64,
    /// When a leadership transfer of this node was last in progress, on the stall log's clock.
    transfer_ms: u64,
    /// When the next health report is due, on the stall log's clock.
    report_at_ms: u64,
    /// When the next health report with the history is due, on the stall log's clock.
    history_at_ms: u64,
}

impl Diagnostics {
    /// Creates the diagnostics for a node that has just started.
    #[must_use]
    pub fn new(node: &Node, now_ms: u64) -> Self {
        let (term, last) = (node.current_term().get(), node.log().last_position());
        // If the log has entries of this term, the vote names the term's leader. Term 0 has none.
        let leader = node
            .voted_for()
            .filter(|_| term > 0 && last.term.get() == term);
        let crash = TermEnd {
            term,
            cause: Cause::Crash,
            duration_ms: 0,
            clock: ClockCheck::Unknown,
        };
        Self {
            stall_log: StallLog::new(now_ms),
            peers: Peers::default(),
            health: Health::default(),
            history: History::after(term),
            leader: leader.map(|id| (id, term)),
            is_new: last.term.get() == 0,
            stored_end: Some(last),
            is_leader: false,
            is_shutting_down: false,
            term_end: (leader == Some(node.id())).then_some(crash),
            term_end_ms: now_ms,
            unheard_ms: 0,
            transfer_ms: 0,
            report_at_ms: 0,
            history_at_ms: 0,
        }
    }

    /// Call this with each packet from another node, and with no bytes when a part of a packet arrives.
    pub fn on_packet(&mut self, from: NodeId, bytes: &[u8]) {
        self.on_bytes(from);
        match PeerFrame::decode(bytes) {
            PeerFrame::Health(body) => self.on_report(from, body),
            PeerFrame::Engine([]) => self.peers.on_part(from),
            _ => {}
        }
    }

    /// Records that a peer was heard.
    pub(crate) fn on_bytes(&mut self, from: NodeId) {
        self.peers.on_bytes(from, self.stall_log.now_ms);
    }

    /// Records the body of a [`PeerFrame::Health`], after [`on_bytes`](Self::on_bytes). A damaged report is dropped.
    pub(crate) fn on_report(&mut self, from: NodeId, body: &[u8]) {
        let Some(mut report) = HealthReport::decode(body) else {
            return;
        };
        for change in core::mem::take(&mut report.changes) {
            self.history.merge(change, self.stall_log.now_ms);
        }
        self.peers.on_report(from, report);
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

    /// Call this before each turn. Returns a leader change to log: once when it is new, and again if its cause arrives
    /// later.
    pub fn step<M: RawMachine, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        now_ms: u64,
        times: Times,
    ) -> Option<LeaderChange> {
        let stored_end = self.stored_end.take();
        if stored_end.is_some_and(|it| is_written_offline(engine, it)) {
            (self.leader, self.term_end, self.is_new) = (None, None, true);
        }
        self.stall_log
            .step(now_ms, times, engine.driver.batch_began_ms());
        self.peers.compare_clocks(now_ms);
        let (node, now_ms, before) = (
            engine.replica().node(),
            self.stall_log.now_ms,
            self.term_end,
        );
        self.record_term_end(engine);
        self.check_clock();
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

    /// Returns whether a packet has arrived from this peer within the last two seconds.
    #[must_use]
    pub fn hears(&self, peer: NodeId) -> bool {
        let silence_ms = self.peers.silence_ms(peer, 0, self.stall_log.now_ms);
        silence_ms.is_some_and(|it| it < 2_000)
    }

    /// Returns the recent leader changes.
    #[must_use]
    pub fn history(&self) -> &History {
        &self.history
    }

    /// Returns the problems of this node, and on the leader the problems of all members.
    pub fn problems(&self) -> impl Iterator<Item = Problem> {
        self.health.problems.iter().copied()
    }

    /// Records how this node's term ends. A transfer is recorded when it begins, because the node may be gone
    /// afterwards.
    fn record_term_end<M: RawMachine, P: Payload>(&mut self, engine: &Engine<M, P>) {
        let Some((_, term)) = self.leader.filter(|_| self.is_leader) else {
            return;
        };
        let node = engine.replica().node();
        let is_still_leader = engine.is_leader() && node.current_term().get() == term;
        let transfer = match node.transfer_target().is_some() || engine.was_transferring {
            _ if !node.config().voters.contains(&node.id()) => Some((Cause::Operator, 0)),
            true if self.is_shutting_down => Some((Cause::Shutdown, 0)),
            true if engine.stall().is_some() => Some((Cause::StalledState, 0)),
            true => Some((Cause::Operator, 0)),
            false => None,
        };
        if transfer.is_some() {
            self.transfer_ms = self.stall_log.now_ms;
        }
        // With slow disks, the target can still take over after the transfer has timed out.
        let is_pending = self.stall_log.now_ms.saturating_sub(self.transfer_ms) <= ELECTION_MS;
        let has_term_end = self.term_end.is_some_and(|it| it.term == term);
        let end = match transfer {
            None if has_term_end && is_pending => return,
            None if !is_still_leader => Some(self.diagnose(engine)),
            transfer => transfer,
        };
        // The record of a failed transfer is withdrawn. The record of an earlier term stays.
        if end.is_some() || has_term_end {
            self.term_end = end.map(|(cause, duration_ms)| TermEnd {
                term,
                cause,
                duration_ms,
                clock: match cause {
                    // A stall that is too short or too early to be blamed can still have started the election.
                    Cause::Unknown if self.stall_log.longest_stall(ELECTION_MS).0 > 0 => {
                        ClockCheck::Unknown
                    }
                    Cause::NoMajority | Cause::Unknown => ClockCheck::Pending,
                    _ => ClockCheck::Unknown,
                },
            });
            self.term_end_ms = self.stall_log.process_ms();
            self.unheard_ms = self.stall_log.now_ms;
        }
    }

    /// Finds out whether a term that has ended without a local cause has ended in a pause that stopped the clock.
    fn check_clock(&mut self) {
        let Some(end) = (self.term_end.as_mut()).filter(|it| it.clock == ClockCheck::Pending)
        else {
            return;
        };
        let now_ms = self.stall_log.now_ms;
        if self.peers.reports(now_ms).next().is_none() {
            self.unheard_ms = now_ms;
        }
        let mut shifts = self.peers.shifts_across(self.term_end_ms);
        end.clock = match shifts.find(|it| *it != Shift::Unknown) {
            // A smaller shift can be a queue on the link that has drained.
            Some(Shift::Missed(ms @ STEP_DOWN_MS..)) => {
                (end.cause, end.duration_ms) = (Cause::Pause, ms);
                ClockCheck::Unknown
            }
            Some(Shift::Steady) if !self.peers.has_missed_time() => ClockCheck::Ran,
            None if now_ms.saturating_sub(self.unheard_ms) < ELECTION_MS => ClockCheck::Pending,
            _ => ClockCheck::Unknown,
        };
    }

    /// Returns why this node has just lost its leadership, and how long the cause lasted.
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

    /// Tracks the leader. If this node has just taken over, adds the change to the history and returns `true`.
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

    /// Returns how long the former leader was silent, or `None` if this node was stalled itself and cannot tell.
    fn silence_of(&self, (former, term): (NodeId, u64)) -> Option<u64> {
        let silence_ms = self
            .peers
            .silence_ms(former, ELECTION_MS, self.stall_log.now_ms)?;
        // If the former leader has already reported a much longer silence of the others, its outgoing link works, and
        // some packets were only late.
        let is_proof = |end: TermEnd| {
            (end.term, end.cause) == (term, Cause::NoMajority) && silence_ms < end.duration_ms / 2
        };
        let mut reports = self.peers.reports(self.stall_log.now_ms);
        let was_heard = reports.any(|it| it.0 == former && it.1.term_end.is_some_and(is_proof));
        let silence_ms = if was_heard { 0 } else { silence_ms };
        let was_stalled = self.stall_log.longest_stall(ELECTION_MS).0 >= Peers::SILENT_MS
            || self.peers.has_missed_time();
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
        report.term_end = self.term_end;
        report.sent_ms = Some(self.stall_log.process_ms());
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

/// Returns whether a log that ends at `end` is as a restore or a recovery has left it. No process has led its last term, whose
/// last entry has no timestamp or address. It names this node after a restore, and a removed member after a recovery.
fn is_written_offline<M: RawMachine, P: Payload>(engine: &Engine<M, P>, end: LogPosition) -> bool {
    let node = engine.replica().node();
    let Some(Entry::Member { time_ms: 0, member }) = engine.entry_at(end.index.get()) else {
        return false;
    };
    let is_restored = (1..end.term.get()).contains(&node.log().snapshot_position().term.get())
        && member.id == node.id().get();
    member.address.is_empty() && (is_restored || member.standing == MemberState::Removed)
}
