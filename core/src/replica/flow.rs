//! Limits how much a leader has in flight to each follower (thesis §10.2.2).
//!
//! For every follower, the node produces calls that reach to the end of the log. This module decides how much of them
//! is sent. It may shorten a call or leave it out, because messages may get lost, and the node repairs that when the
//! follower replies. So mistakes in this module can cost memory and traffic, but never safety.

use alloc::vec::Vec;

use crate::{LogEntries, LogIndex, MessageSeqNo, NodeId, Term};

/// The followers of one term of leadership.
#[derive(Debug, Clone, Default)]
pub(crate) struct Flows {
    term: Option<Term>,
    /// Ids rising.
    rows: Vec<Flow>,
}

#[derive(Debug, Clone)]
struct Flow {
    id: NodeId,
    /// Up to here entries were sent without a gap. Behind it a follower can use none. `None`: not known yet.
    sent: Option<LogIndex>,
    /// The numbers of the calls with entries that are not answered.
    calls: heapless::Deque<MessageSeqNo, 16>,
    /// Calls left out since the last one that was sent.
    left_out: u8,
    /// How many calls were answered lately.
    window: Window,
    repair: Repair,
    /// Number of heartbeats since the last answer.
    silence: u8,
}

/// The last call that the node has sent to this follower alone, because it lacked something.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Repair {
    None,
    /// A call without entries, to find the last common position.
    Probe,
    /// The entries after an index.
    Entries {
        after: LogIndex,
        /// How often they were sent again, up to 3.
        repeats: u8,
        /// Number of heartbeats before which they are not sent once more.
        wait: u8,
    },
}

/// How much of a call to send.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Share {
    /// This number of its entries.
    Entries(usize),
    /// Not even the call.
    Nothing,
}

impl Flows {
    /// Of the calls that are withheld from a follower, one in this many is sent without its entries, to find out
    /// whether the follower is back.
    const PROBE_EVERY: u8 = 16;

    /// Number of heartbeats without an answer after which a follower counts as restarted.
    const SILENCE: u8 = 4;

    /// Goes on to the followers `peers` of a leader of `term`.
    pub(crate) fn follow(&mut self, term: Term, peers: impl Iterator<Item = NodeId>) {
        if self.term.replace(term) != Some(term) {
            self.rows.clear();
        }
        for id in peers {
            if let Err(place) = self.rows.binary_search_by_key(&id, |row| row.id) {
                self.rows.insert(place, Flow::new(id));
            }
        }
    }

    /// Removes nodes that are no longer followers.
    pub(crate) fn retain(&mut self, is_peer: impl Fn(NodeId) -> bool) {
        self.rows.retain(|row| is_peer(row.id));
    }

    /// The follower after `id`, in the order of ids.
    pub(crate) fn next_after(&self, id: Option<NodeId>) -> Option<NodeId> {
        let place = self.rows.partition_point(|row| Some(row.id) <= id);
        self.rows.get(place).map(|row| row.id)
    }

    /// How much to send of a call that is for all followers, if at most `fitting` of its entries fit.
    pub(crate) fn share_of_broadcast(
        &mut self,
        to: NodeId,
        seqno: MessageSeqNo,
        entries: &LogEntries,
        fitting: usize,
        window: usize,
    ) -> Share {
        let Some(row) = self.row_mut(to) else {
            return Share::Entries(fitting);
        };
        if entries.is_empty() {
            return Share::Entries(0);
        }
        let prev = entries.prev_position().index;
        let is_gap = row.sent.is_some_and(|sent| sent < prev);
        if is_gap || row.calls.len() >= window.clamp(1, row.calls.capacity()) {
            let is_left_out = row.left_out > 0;
            row.left_out = row.left_out.wrapping_add(1) % Self::PROBE_EVERY;
            return match is_left_out {
                true => Share::Nothing,
                false => Share::Entries(0),
            };
        }
        row.record_entries(seqno, entries, fitting);
        Share::Entries(fitting)
    }

    /// Records a call to one follower, the first `len` of its entries. Returns whether to send it.
    pub(crate) fn record_repair(
        &mut self,
        to: NodeId,
        seqno: MessageSeqNo,
        entries: &LogEntries,
        len: usize,
    ) -> bool {
        let Some(row) = self.row_mut(to) else {
            return true;
        };
        let is_sent = row.may_repair(entries, len);
        match is_sent {
            true => row.record_entries(seqno, entries, len),
            false => row.sent = Some(entries.prev_position().index),
        }
        is_sent
    }

    /// The followers that have not been sent all entries up to `end`, each with the index of the last entry that was
    /// sent, as far as one more call may be in flight to them. What was sent before `term` says nothing about them.
    pub(crate) fn unfinished_repairs(
        &self,
        term: Term,
        end: LogIndex,
        window: usize,
    ) -> impl Iterator<Item = (NodeId, LogIndex)> {
        let is_current = self.term == Some(term);
        self.rows.iter().filter_map(move |row| {
            let sent = row.sent.filter(|&sent| is_current && sent < end)?;
            row.has_room(window).then_some((row.id, sent))
        })
    }

    /// Records a timeout of the leader.
    pub(crate) fn on_timeout(&mut self) {
        for row in &mut self.rows {
            row.window.on_timeout();
            row.silence = row.silence.saturating_add(1);
            if let Repair::Entries { wait, .. } = &mut row.repair {
                *wait = wait.saturating_sub(1);
            }
        }
    }

    /// Records a reply, which acknowledges all calls up to its sequence number.
    pub(crate) fn record_reply(&mut self, term: Term, from: NodeId, seqno: MessageSeqNo) {
        if self.term != Some(term) {
            return;
        }
        if let Some(row) = self.row_mut(from) {
            // It may have restarted, and be able to take what it could not take before.
            if core::mem::take(&mut row.silence) >= Self::SILENCE {
                row.repair = Repair::None;
            }
            while row.calls.front().is_some_and(|&number| number <= seqno) {
                row.calls.pop_front();
                row.window.record_acknowledged(1);
            }
        }
    }

    /// §7: sends no entries to a follower that needs the snapshot. It would reject them, and they would delay the chunks.
    pub(crate) fn pause_for_snapshot(&mut self, id: NodeId) {
        if let Some(row) = self.row_mut(id) {
            row.sent = Some(LogIndex::ZERO);
        }
    }

    /// §7: continues after `index`, because a follower has stored the whole snapshot up to there.
    ///
    /// The next periodic probe could come after the next compaction, and the follower would need another snapshot.
    pub(crate) fn resume_after_snapshot(&mut self, id: NodeId, index: LogIndex) {
        if let Some(row) = self.row_mut(id)
            && let Some(sent) = row.sent.as_mut().filter(|sent| **sent < index)
        {
            *sent = index;
            row.repair = Repair::None;
            row.left_out = 0;
        }
    }

    /// Records that a follower is up, although it does not answer.
    pub(crate) fn record_alive(&mut self, id: NodeId) {
        if let Some(row) = self.row_mut(id) {
            row.silence = 0;
        }
    }

    fn row_mut(&mut self, id: NodeId) -> Option<&mut Flow> {
        let place = self.rows.binary_search_by_key(&id, |row| row.id).ok()?;
        self.rows.get_mut(place)
    }
}

impl Flow {
    /// Number of heartbeats between later repetitions: just under two seconds with heartbeats of 50 ms. A follower waits
    /// this long at most if it restarts with higher limits too quickly for the leader to notice.
    const LONGEST_WAIT: u8 = 38;

    fn new(id: NodeId) -> Self {
        Self {
            id,
            sent: None,
            calls: heapless::Deque::new(),
            left_out: 0,
            window: Window::default(),
            repair: Repair::None,
            silence: 0,
        }
    }

    /// Returns whether one more call may follow those in flight, before the node finds out that something is lacking.
    fn has_room(&self, window: usize) -> bool {
        let follows = match self.repair {
            Repair::None => true,
            Repair::Probe => false,
            Repair::Entries { after, repeats, .. } => repeats == 0 && self.sent > Some(after),
        };
        let in_flight = self.calls.len();
        let is_answered = u64::try_from(in_flight).is_ok_and(|it| it <= self.window.size());
        follows && is_answered && in_flight < window.clamp(1, self.calls.capacity())
    }

    /// Returns whether to send this follower the first `len` of these entries, which it turns out to lack.
    ///
    /// If it has answered and still lacks the same entries, perhaps it can never take them: they are sent again after
    /// 2, 4 and 8 heartbeats, and then after [`LONGEST_WAIT`](Self::LONGEST_WAIT).
    fn may_repair(&mut self, entries: &LogEntries, len: usize) -> bool {
        let after = entries.prev_position().index;
        if self.sent.is_none_or(|sent| sent > after) {
            self.window.record_loss();
        }
        if len == 0 {
            self.repair = Repair::Probe;
            return true;
        }
        let repeats = match self.repair {
            Repair::Entries { after: last, .. } if last != after => 0,
            Repair::Entries { wait, .. } if wait > 0 => return false,
            Repair::Entries { repeats, .. } => repeats.saturating_add(1).min(3),
            Repair::None | Repair::Probe => 0,
        };
        self.repair = Repair::Entries {
            after,
            repeats,
            wait: if repeats < 3 {
                2 << repeats
            } else {
                Self::LONGEST_WAIT
            },
        };
        true
    }

    fn record_entries(&mut self, seqno: MessageSeqNo, entries: &LogEntries, len: usize) {
        self.sent = Some(entries.prev_position().index.plus(len));
        self.left_out = 0;
        if len > 0 {
            if self.calls.is_full() {
                self.calls.pop_front();
            }
            // There is room now.
            let _ = self.calls.push_back(seqno);
        }
    }
}

/// The amount of data that a follower has acknowledged during the last four heartbeats of the leader.
///
/// The leader may have one message more than this in flight. So the amount doubles with every round trip until the link
/// is busy, and a heartbeat never waits much longer than four heartbeats behind other messages.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Window {
    /// The newest heartbeat first.
    acknowledged: [u32; 4],
}

impl Window {
    /// Returns the acknowledged amount.
    pub(crate) fn size(&self) -> u64 {
        self.acknowledged.iter().map(|&it| u64::from(it)).sum()
    }

    /// Records an acknowledgement.
    pub(crate) fn record_acknowledged(&mut self, amount: u64) {
        let [newest, ..] = &mut self.acknowledged;
        *newest = newest.saturating_add(u32::try_from(amount).unwrap_or(u32::MAX));
    }

    /// Records the leader's next heartbeat.
    pub(crate) fn on_timeout(&mut self) {
        self.acknowledged.rotate_right(1);
        let [newest, ..] = &mut self.acknowledged;
        *newest = 0;
    }

    /// Records a loss: the next message is sent alone.
    pub(crate) fn record_loss(&mut self) {
        *self = Self::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{LogEntry, LogPosition};

    const WINDOW: usize = 2;

    fn flows() -> Flows {
        let mut flows = Flows::default();
        flows.follow(Term::new(1), [NodeId::new(2)].into_iter());
        flows
    }

    /// The part of the broadcast with this number, with the one entry at this index, that the follower gets.
    fn share(flows: &mut Flows, number: u64, index: u64) -> Share {
        let prev = LogPosition {
            term: Term::new(1),
            index: LogIndex::new(index - 1),
        };
        let entries = LogEntries::from_iter(prev, [LogEntry::Command]);
        let seqno = MessageSeqNo::new(number);
        flows.share_of_broadcast(NodeId::new(2), seqno, &entries, 1, WINDOW)
    }

    fn reply(flows: &mut Flows, term: u64, number: u64) {
        flows.record_reply(Term::new(term), NodeId::new(2), MessageSeqNo::new(number));
    }

    #[test]
    fn an_answer_opens_the_window_for_the_call_that_it_answers_and_those_before() {
        for (answered, open) in [(0, 0), (1, 1), (2, 2)] {
            let mut flows = flows();
            for number in 1..=2 {
                assert_eq!(share(&mut flows, number, number), Share::Entries(1));
            }
            reply(&mut flows, 1, answered);
            for number in 3..3 + open {
                assert_eq!(share(&mut flows, number, number), Share::Entries(1));
            }
            assert_eq!(share(&mut flows, 9, 3 + open), Share::Entries(0));
        }
    }

    #[test]
    fn an_answer_of_another_term_opens_nothing() {
        let mut flows = flows();
        for number in 1..=2 {
            share(&mut flows, number, number);
        }
        reply(&mut flows, 2, 2);
        assert_eq!(share(&mut flows, 3, 3), Share::Entries(0));
    }

    #[test]
    fn behind_a_gap_entries_are_of_no_use() {
        let mut flows = flows();
        for number in 1..=3 {
            share(&mut flows, number, number); // the third is withheld
        }
        reply(&mut flows, 1, 3);
        assert_eq!(share(&mut flows, 4, 4), Share::Nothing);
        // A call to it alone closes the gap.
        let prev = LogPosition {
            term: Term::new(1),
            index: LogIndex::new(2),
        };
        let rest = LogEntries::from_iter(prev, [LogEntry::Command, LogEntry::Command]);
        flows.record_repair(NodeId::new(2), MessageSeqNo::new(5), &rest, 2);
        assert_eq!(share(&mut flows, 6, 5), Share::Entries(1));
    }

    #[test]
    fn acknowledgements_count_for_four_heartbeats() {
        let mut window = Window::default();
        window.record_acknowledged(5);
        window.on_timeout();
        window.record_acknowledged(7);
        assert_eq!(window.size(), 12);
        for size in [12, 12, 7, 0] {
            window.on_timeout();
            assert_eq!(window.size(), size);
        }
    }

    #[test]
    fn a_loss_closes_the_window() {
        let mut window = Window::default();
        window.record_acknowledged(u64::MAX);
        window.record_loss();
        assert_eq!(window.size(), 0);
    }
}
