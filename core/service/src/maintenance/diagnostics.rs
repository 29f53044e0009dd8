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
use health_report::Pulse;
use leader_change::{Account, STEP_DOWN_MS};
use peers::Contacts;
use stall_log::Diary;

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
    diary: Diary,
    contacts: Contacts,
    health: Health,
    history: History,
    /// The last known leader, and its term.
    leader: Option<(NodeId, u64)>,
    /// Whether the store had no entry of a leader at the start.
    is_new: bool,
    /// Whether this node led at the last step.
    leads: bool,
    is_shutting_down: bool,
    account: Option<Account>,
    /// When this node was last seen handing over, in the time of the diary.
    handover_ms: u64,
    /// When the next pulse is due, and the next one with the history, in the time of the diary.
    pulse_ms: u64,
    history_ms: u64,
}

impl Diagnostics {
    /// Begins with a node that has just started.
    #[must_use]
    pub fn new(node: &Node, now_ms: u64) -> Self {
        let (term, last) = (node.current_term().get(), node.log().last_position());
        // With entries of this term, the vote names its leader.
        let leader = node.voted_for().filter(|_| last.term.get() == term);
        let crash = Account {
            term,
            cause: Cause::Crash,
            duration_ms: 0,
        };
        Self {
            diary: Diary::new(now_ms),
            contacts: Contacts::default(),
            health: Health::default(),
            history: History::after(term),
            leader: leader.map(|id| (id, term)),
            is_new: last.term.get() == 0,
            leads: false,
            is_shutting_down: false,
            account: (leader == Some(node.id())).then_some(crash),
            handover_ms: 0,
            pulse_ms: 0,
            history_ms: 0,
        }
    }

    /// Call this with each packet from another node, and with no bytes when a part of one arrives.
    pub fn on_packet(&mut self, from: NodeId, bytes: &[u8]) {
        let (mut pulse, now_ms) = (Pulse::decode(bytes), self.diary.now_ms);
        if let Some(pulse) = &mut pulse {
            for change in core::mem::take(&mut pulse.changes) {
                self.history.merge(change, now_ms);
            }
        }
        self.contacts.on_packet(from, pulse, now_ms);
    }

    /// Call this when a shutdown begins.
    pub fn on_shutdown(&mut self) {
        self.is_shutting_down = true;
    }

    /// Returns when the next step is due, if no turn comes before.
    #[must_use]
    pub fn deadline(&self) -> u64 {
        let wait_ms = self.pulse_ms.saturating_sub(self.diary.now_ms);
        self.diary.deadline(wait_ms)
    }

    /// Call this before each turn. Returns a change for the log: when it is new, and again if its cause arrives later.
    pub fn step<M: RawMachine, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        now_ms: u64,
        times: Times,
    ) -> Option<LeaderChange> {
        self.diary
            .step(now_ms, times, engine.driver.batch_began_ms());
        let (node, now_ms, before) = (engine.replica().node(), self.diary.now_ms, self.account);
        self.keep_account(engine);
        let has_taken_over = self.follow_leader(node);
        let accounts = self.contacts.pulses(now_ms).map(|it| (it.0, it.1.account));
        for (id, account) in accounts.chain([(node.id(), self.account)]) {
            account.inspect(|it| self.history.complete(id.get(), *it));
        }
        let news = self.history.announce(now_ms);
        if has_taken_over || news.is_some() || self.account != before {
            (self.pulse_ms, self.history_ms) = (now_ms, now_ms);
        }
        if now_ms >= self.pulse_ms {
            self.send_pulse(engine);
        }
        news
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
    fn keep_account<M: RawMachine, P: Payload>(&mut self, engine: &Engine<M, P>) {
        let Some((_, term)) = self.leader.filter(|_| self.leads) else {
            return;
        };
        let node = engine.replica().node();
        let still_leads = engine.is_leader() && node.current_term().get() == term;
        let handover = match node.transfer_target() {
            _ if !node.config().voters.contains(&node.id()) => Some((Cause::Operator, 0)),
            Some(_) if self.is_shutting_down => Some((Cause::Shutdown, 0)),
            Some(_) if engine.stall().is_some() => Some((Cause::StalledState, 0)),
            Some(_) => Some((Cause::Operator, 0)),
            None => None,
        };
        if handover.is_some() {
            self.handover_ms = self.diary.now_ms;
        }
        // With slow disks, the target can still take over after the transfer has timed out.
        let is_pending = self.diary.now_ms.saturating_sub(self.handover_ms) <= ELECTION_MS;
        let has_account = self.account.is_some_and(|it| it.term == term);
        let end = match handover {
            None if has_account && is_pending => return,
            None if !still_leads => Some(self.diagnose(engine)),
            handover => handover,
        };
        // A handover that has failed is withdrawn. The account of an earlier term stays.
        if end.is_some() || has_account {
            self.account = end.map(|(cause, duration_ms)| Account {
                term,
                cause,
                duration_ms,
            });
        }
    }

    /// Returns why this node has just lost its leadership, and how long that lasted.
    fn diagnose<M: RawMachine, P: Payload>(&self, engine: &Engine<M, P>) -> (Cause, u64) {
        let (node, now_ms) = (engine.replica().node(), self.diary.now_ms);
        let disk_ms = self.diary.slow_batch_ms(RECENT_MS);
        let (still_ms, standstill) = self.diary.standstill(RECENT_MS);
        let deaf_ms = self.contacts.majority_silence_ms(node, RECENT_MS, now_ms);
        if disk_ms >= STEP_DOWN_MS.max(still_ms) {
            (Cause::Disk, disk_ms)
        } else if still_ms >= Contacts::SILENT_MS.max(deaf_ms / 2) {
            (standstill, still_ms)
        } else if deaf_ms > 0 {
            (Cause::NoMajority, deaf_ms)
        } else if engine.stall().is_some() {
            (Cause::StalledState, 0)
        } else {
            (Cause::Unknown, 0)
        }
    }

    /// Notes the leader. If this node has just taken over, it adds the change to the history, and returns `true`.
    fn follow_leader(&mut self, node: &Node) -> bool {
        let (term, now_ms) = (node.current_term().get(), self.diary.now_ms);
        self.leads = node.role().is_leader();
        let Some(leader) = node.leader_id() else {
            return false;
        };
        let former = self.leader.replace((leader, term));
        if !self.leads || former == self.leader {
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
            .contacts
            .silence_ms(former, ELECTION_MS, self.diary.now_ms)?;
        // It has already reported a much longer silence of the others, so its link carries packets, and some were late.
        let is_proof = |it: Account| {
            (it.term, it.cause) == (term, Cause::NoMajority) && silence_ms < it.duration_ms / 2
        };
        let mut pulses = self.contacts.pulses(self.diary.now_ms);
        let was_heard = pulses.any(|it| it.0 == former && it.1.account.is_some_and(is_proof));
        let silence_ms = if was_heard { 0 } else { silence_ms };
        let stood_still = self.diary.standstill(ELECTION_MS).0 >= Contacts::SILENT_MS;
        // The former leader may have stepped down because it missed this node.
        let was_missed =
            silence_ms == 0 && self.diary.standstill(SLOW_ELECTION_MS).0 >= STEP_DOWN_MS;
        (!stood_still && !was_missed).then_some(silence_ms)
    }

    fn send_pulse<M: RawMachine, P: Payload>(&mut self, engine: &mut Engine<M, P>) {
        let (replica, now_ms) = (engine.driver.replica(), self.diary.now_ms);
        self.pulse_ms = now_ms.saturating_add(Pulse::EVERY_MS);
        self.contacts.tidy(replica.node(), now_ms);
        let mut pulse = self.health.examine(replica, &self.diary, &self.contacts);
        // A predecessor can still be a member, and would log each pulse as an error.
        if M::predecessor_raw().is_some() && engine.replicated().membership().cluster().is_none() {
            return self.health.forget_links();
        }
        pulse.account = self.account;
        if now_ms >= self.history_ms {
            self.history_ms = now_ms.saturating_add(HISTORY_MS);
            pulse.changes.extend(self.history.changes());
        }
        if let Ok(bytes) = pulse.encode() {
            let frames = replica.servers().map(|id| (id, bytes.clone()));
            engine.frames.extend(frames);
        }
    }
}
