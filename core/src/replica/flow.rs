//! Limits how much a leader has in flight to each follower (thesis §10.2.2).
//!
//! For every follower, the node produces calls that reach to the end of the log. This module decides how much of them
//! is sent. It may shorten a call or leave it out, because messages may get lost, and the node repairs that when the
//! follower replies. So mistakes in this module can cost memory and traffic, but never safety.

use alloc::vec::Vec;

use super::catch_up::CatchUp;
use super::window::Window;
use crate::ids::place_of;
use crate::{LogEntries, LogIndex, MessageSeqNo, NodeId, Term};

/// Flow control for the followers of one term of leadership.
#[derive(Debug, Clone, Default)]
pub(crate) struct Flows {
    term: Option<Term>,
    /// Sorted by node ID.
    flows: Vec<Flow>,
}

/// Flow control for one follower. Its state follows from the fields:
///
/// | State | Condition | Ends when |
/// |---|---|---|
/// | replicating | `sent_index` reaches the start of the broadcast, or is unknown | entries are withheld, or a repair lowers `sent_index` |
/// | paused | `in_flight` is at its limit | a reply arrives |
/// | catching up | `sent_index` is before the start of the broadcast | repairs have closed the gap |
/// | awaiting a snapshot | the same, with `sent_index` forced to zero | the snapshot is stored, or a repair begins |
///
/// Only a replicating follower gets the entries of a broadcast. Invariant: heartbeats and probes pass in every state, so the
/// node always gets the reply that starts a repair.
#[derive(Debug, Clone)]
pub(crate) struct Flow {
    pub(crate) id: NodeId,
    /// The last entry that was sent without a gap. The follower would reject a call that starts later. `None`: not known yet.
    sent_index: Option<LogIndex>,
    /// The sequence numbers of the unanswered calls with entries, oldest first.
    in_flight: heapless::Deque<MessageSeqNo, 16>,
    /// How many of those were sent before the node last went back. The window has already closed for their loss.
    superseded: u8,
    /// Number of consecutive broadcasts whose entries were withheld, modulo [`Flows::PROBE_EVERY`].
    withheld: u8,
    /// Limits `in_flight` further while the follower catches up.
    window: Window,
    /// The index in the last reply. A reply that repeats it rejects its call.
    replied_index: LogIndex,
    last_repair: LastRepair,
    /// Number of heartbeats since the last reply or other sign of life.
    silent_timeouts: u8,
    catch_up: CatchUp,
}

/// The latest call to this follower alone. The node decides what to repair; this state only paces the repairs.
///
/// | Event | New state |
/// |---|---|
/// | a call without entries | `Probe` |
/// | entries after the same index as before, during the backoff | unchanged, and the call is dropped |
/// | the same, after the backoff | `Entries`, with one more retry and a longer backoff |
/// | any other entries | `Entries`, without retries |
/// | the follower has stored a snapshot, or replies after [`Flows::RESTART_SILENCE`] | `None` |
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LastRepair {
    None,
    /// A call without entries, to find the last common position.
    Probe,
    /// The entries after an index.
    Entries {
        after: LogIndex,
        /// Number of retransmissions, up to 3.
        retries: u8,
        /// Number of heartbeats until the next retransmission is allowed.
        backoff: u8,
    },
}

/// How much of a broadcast one follower gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Admission {
    /// Send the call, truncated to this number of entries.
    Send(usize),
    /// Send no message.
    Skip,
}

impl Flows {
    /// Of the calls that are withheld from a follower, one in this many is sent without its entries, to find out
    /// whether the follower is back.
    const PROBE_EVERY: u8 = 16;

    /// Number of heartbeats without a reply after which a follower counts as restarted.
    const RESTART_SILENCE: u8 = 4;

    /// Returns whether the flows are those of this term and of exactly these peers, which are in ascending order.
    pub(crate) fn are_for(&self, term: Term, peers: impl Iterator<Item = NodeId>) -> bool {
        self.term == Some(term) && self.flows.iter().map(|flow| flow.id).eq(peers)
    }

    /// Adds a flow for each of `peers` that has none. A new term first discards all flows.
    ///
    /// A repair can outlive its flow, if the follower is removed and added again. `repair_start` returns the index before
    /// the entries of such a pending repair, so that the follower does not get them with a broadcast too.
    pub(crate) fn add_followers(
        &mut self,
        term: Term,
        peers: impl Iterator<Item = NodeId>,
        repair_start: impl Fn(NodeId) -> Option<LogIndex>,
    ) {
        if self.term.replace(term) != Some(term) {
            self.flows.clear();
        }
        for id in peers {
            if let Err(slot) = self.flows.binary_search_by_key(&id, |flow| flow.id) {
                self.flows.insert(slot, Flow::new(id, repair_start(id)));
            }
        }
    }

    /// Removes nodes that are no longer followers.
    pub(crate) fn retain(&mut self, is_peer: impl Fn(NodeId) -> bool) {
        self.flows.retain(|flow| is_peer(flow.id));
    }

    /// The flow at this place in the order of node IDs.
    #[inline]
    pub(crate) fn nth(&mut self, place: usize) -> Option<&mut Flow> {
        self.flows.get_mut(place)
    }

    /// Records a call to one follower, the first `len` of its entries. Returns whether to send it.
    pub(crate) fn admit_repair(
        &mut self,
        to: NodeId,
        seqno: MessageSeqNo,
        entries: &LogEntries,
        len: usize,
    ) -> bool {
        let Some(flow) = self.flow_mut(to) else {
            return true;
        };
        let is_sent = flow.begin_repair(entries, len);
        if is_sent {
            flow.record_entries(seqno, entries, len);
        } else {
            flow.sent_index = Some(entries.prev_position().index);
        }
        is_sent
    }

    /// Returns the followers that have not been sent all entries up to `end` and whose window allows another call, each
    /// with the last index sent. Ignores flows from before `term`.
    pub(crate) fn unfinished_repairs(
        &self,
        term: Term,
        end: LogIndex,
        max_in_flight: usize,
    ) -> impl Iterator<Item = (NodeId, LogIndex)> {
        let is_current = self.term == Some(term);
        self.flows.iter().filter_map(move |flow| {
            let sent = flow.sent_index.filter(|&sent| is_current && sent < end)?;
            flow.may_pipeline(max_in_flight).then_some((flow.id, sent))
        })
    }

    /// Records a timeout of the leader.
    pub(crate) fn on_timeout(&mut self, commit_index: LogIndex) {
        for flow in &mut self.flows {
            if flow.sent_index >= Some(commit_index) {
                flow.catch_up.record_up_to_date();
            }
            flow.window.on_timeout();
            flow.silent_timeouts = flow.silent_timeouts.saturating_add(1);
            if let LastRepair::Entries { backoff, .. } = &mut flow.last_repair {
                *backoff = backoff.saturating_sub(1);
            }
        }
    }

    /// Records a reply with this index, which answers all calls up to its sequence number.
    #[inline]
    pub(crate) fn record_reply(
        &mut self,
        term: Term,
        from: NodeId,
        seqno: MessageSeqNo,
        index: LogIndex,
    ) {
        if self.term != Some(term) {
            return;
        }
        if let Some(flow) = self.flow_mut(from) {
            // The follower may have restarted with higher limits, and accept the entries now.
            if flow.silent_timeouts >= Self::RESTART_SILENCE {
                flow.last_repair = LastRepair::None;
            }
            flow.silent_timeouts = 0;
            // After a lost call, the follower rejects all later ones. The node goes back only at the reply to its last repair,
            // so until then, rejections must not make room for further repairs.
            let is_rejection = flow.replied_index == index;
            flow.replied_index = index;
            while flow.in_flight.front().is_some_and(|&call| call <= seqno) {
                let is_new_loss = is_rejection && flow.superseded == 0;
                flow.remove_oldest_call();
                match is_new_loss {
                    true => flow.window.record_loss(),
                    false => flow.window.record_acknowledged(1),
                }
            }
        }
    }

    /// §7: sends no entries to a follower that needs the snapshot. It would reject them, and they would delay the chunks.
    pub(crate) fn pause_for_snapshot(&mut self, id: NodeId) {
        if let Some(flow) = self.flow_mut(id) {
            flow.sent_index = Some(LogIndex::ZERO);
        }
    }

    /// §7: continues after `index`, because a follower has stored the whole snapshot up to there.
    ///
    /// The next periodic probe could come after the next compaction, and the follower would need another snapshot.
    pub(crate) fn resume_after_snapshot(&mut self, id: NodeId, index: LogIndex) {
        if let Some(flow) = self.flow_mut(id)
            && let Some(sent) = flow.sent_index.as_mut().filter(|sent| **sent < index)
        {
            *sent = index;
            flow.last_repair = LastRepair::None;
            flow.withheld = 0;
        }
    }

    /// Records that a follower is up, although it does not answer.
    pub(crate) fn record_alive(&mut self, id: NodeId) {
        if let Some(flow) = self.flow_mut(id) {
            flow.silent_timeouts = 0;
        }
    }

    pub(crate) fn catch_up(&self, id: NodeId) -> Option<&CatchUp> {
        let slot = place_of(&self.flows, id, |flow| flow.id)?;
        self.flows.get(slot).map(|flow| &flow.catch_up)
    }

    pub(crate) fn catch_up_mut(&mut self, id: NodeId) -> Option<&mut CatchUp> {
        self.flow_mut(id).map(|flow| &mut flow.catch_up)
    }

    #[cfg_attr(not(target_os = "none"), inline)]
    fn flow_mut(&mut self, id: NodeId) -> Option<&mut Flow> {
        let slot = place_of(&self.flows, id, |flow| flow.id)?;
        self.flows.get_mut(slot)
    }
}

impl Flow {
    /// Number of heartbeats between later retransmissions: just under two seconds with heartbeats of 50 ms. A follower waits
    /// this long at most if it restarts with higher limits too quickly for the leader to notice.
    const MAX_BACKOFF: u8 = 38;

    fn new(id: NodeId, sent_index: Option<LogIndex>) -> Self {
        Self {
            id,
            sent_index,
            in_flight: heapless::Deque::new(),
            superseded: 0,
            withheld: 0,
            window: Window::default(),
            replied_index: LogIndex::ZERO,
            last_repair: LastRepair::None,
            silent_timeouts: 0,
            catch_up: CatchUp::NEW,
        }
    }

    /// Decides and records how much of a broadcast this follower gets, if `fitting` of its entries fit into a message.
    #[inline]
    pub(crate) fn admit_broadcast(
        &mut self,
        seqno: MessageSeqNo,
        entries: &LogEntries,
        fitting: usize,
        max_in_flight: usize,
    ) -> Admission {
        if entries.is_empty() {
            return Admission::Send(0);
        }
        let prev = entries.prev_position().index;
        let is_gap = self.sent_index.is_some_and(|sent| sent < prev);
        if is_gap || self.in_flight.len() >= max_in_flight.clamp(1, self.in_flight.capacity()) {
            let is_probe_due = self.withheld == 0;
            self.withheld = self.withheld.wrapping_add(1) % Flows::PROBE_EVERY;
            return if is_probe_due {
                Admission::Send(0)
            } else {
                Admission::Skip
            };
        }
        self.record_entries(seqno, entries, fitting);
        Admission::Send(fitting)
    }

    /// Returns whether one more call may follow those in flight. A probe or a retransmission needs its reply first.
    fn may_pipeline(&self, max_in_flight: usize) -> bool {
        let is_advancing = match self.last_repair {
            LastRepair::None => true,
            LastRepair::Probe => false,
            LastRepair::Entries { after, retries, .. } => {
                retries == 0 && self.sent_index > Some(after)
            }
        };
        let in_flight = self.in_flight.len();
        let is_in_window = u64::try_from(in_flight).is_ok_and(|calls| calls <= self.window.size());
        is_advancing
            && is_in_window
            && in_flight < max_in_flight.clamp(1, self.in_flight.capacity())
    }

    /// Takes the transition of [`LastRepair`] for the first `len` of these entries. Returns whether to send them.
    ///
    /// A follower that replies and still lacks the same entries may be unable to accept them. So they are sent again after
    /// 2, 4 and 8 heartbeats, and then after [`MAX_BACKOFF`](Self::MAX_BACKOFF).
    fn begin_repair(&mut self, entries: &LogEntries, len: usize) -> bool {
        let after = entries.prev_position().index;
        if self.sent_index.is_none_or(|sent| sent > after) {
            self.window.record_loss();
            self.superseded = u8::try_from(self.in_flight.len()).unwrap_or(0);
        }
        if len == 0 {
            self.last_repair = LastRepair::Probe;
            return true;
        }
        let retries = match self.last_repair {
            LastRepair::Entries { after: last, .. } if last != after => 0,
            LastRepair::Entries { backoff, .. } if backoff > 0 => return false,
            LastRepair::Entries { retries, .. } => retries.saturating_add(1).min(3),
            LastRepair::None | LastRepair::Probe => 0,
        };
        self.last_repair = LastRepair::Entries {
            after,
            retries,
            backoff: if retries < 3 {
                2 << retries
            } else {
                Self::MAX_BACKOFF
            },
        };
        true
    }

    #[inline]
    fn record_entries(&mut self, seqno: MessageSeqNo, entries: &LogEntries, len: usize) {
        self.sent_index = Some(entries.prev_position().index.plus(len));
        self.withheld = 0;
        if len > 0 {
            if self.in_flight.is_full() {
                self.remove_oldest_call();
            }
            // There is room now.
            let _ = self.in_flight.push_back(seqno);
        }
    }

    #[inline]
    fn remove_oldest_call(&mut self) {
        self.in_flight.pop_front();
        self.superseded = self.superseded.saturating_sub(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{LogEntry, LogPosition};

    const MAX_IN_FLIGHT: usize = 2;

    fn flows() -> Flows {
        let mut flows = Flows::default();
        flows.add_followers(Term::new(1), [NodeId::new(2)].into_iter(), |_| None);
        flows
    }

    /// Offers the follower a broadcast with sequence number `number` and one entry at `index`.
    fn admit(flows: &mut Flows, number: u64, index: u64) -> Admission {
        let prev = LogPosition {
            term: Term::new(1),
            index: LogIndex::new(index - 1),
        };
        let entries = LogEntries::from_iter(prev, [LogEntry::Command]);
        let seqno = MessageSeqNo::new(number);
        flows.flows[0].admit_broadcast(seqno, &entries, 1, MAX_IN_FLIGHT)
    }

    fn reply(flows: &mut Flows, term: u64, number: u64) {
        let (seqno, index) = (MessageSeqNo::new(number), LogIndex::new(number));
        flows.record_reply(Term::new(term), NodeId::new(2), seqno, index);
    }

    #[test]
    fn an_answer_opens_the_window_for_the_call_that_it_answers_and_those_before() {
        for (answered, open) in [(0, 0), (1, 1), (2, 2)] {
            let mut flows = flows();
            for number in 1..=2 {
                assert_eq!(admit(&mut flows, number, number), Admission::Send(1));
            }
            reply(&mut flows, 1, answered);
            for number in 3..3 + open {
                assert_eq!(admit(&mut flows, number, number), Admission::Send(1));
            }
            assert_eq!(admit(&mut flows, 9, 3 + open), Admission::Send(0));
        }
    }

    #[test]
    fn a_reply_from_another_term_does_not_open_the_window() {
        let mut flows = flows();
        for number in 1..=2 {
            admit(&mut flows, number, number);
        }
        reply(&mut flows, 2, 2);
        assert_eq!(admit(&mut flows, 3, 3), Admission::Send(0));
    }

    #[test]
    fn entries_after_a_gap_are_withheld_until_a_repair() {
        let mut flows = flows();
        for number in 1..=3 {
            admit(&mut flows, number, number); // the third is withheld
        }
        reply(&mut flows, 1, 3);
        assert_eq!(admit(&mut flows, 4, 4), Admission::Skip);
        // A repair closes the gap.
        let prev = LogPosition {
            term: Term::new(1),
            index: LogIndex::new(2),
        };
        let rest = LogEntries::from_iter(prev, [LogEntry::Command, LogEntry::Command]);
        flows.admit_repair(NodeId::new(2), MessageSeqNo::new(5), &rest, 2);
        assert_eq!(admit(&mut flows, 6, 5), Admission::Send(1));
    }
}
