//! [`Calls`]: the index at which each call of a leader ended.

use crate::{LogIndex, MessageSeqNo};

/// Maps the sequence number of each broadcast to the index at which it ended, as a step function.
///
/// Invariant: both the sequence numbers and the indexes of the steps ascend.
///
/// The size is bounded: when the list is full, every other step is dropped. A coarser list detects a loss a few calls
/// later, when a call whose step remains is answered, but it never reports a false loss.
#[derive(Debug, Default, Clone, PartialEq, Eq, Hash)]
pub(super) struct Calls(heapless::Vec<Step, 32>);

/// The call `seqno`, and all later broadcasts, reach at least to `last_index`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct Step {
    seqno: MessageSeqNo,
    last_index: LogIndex,
}

impl Calls {
    /// The call `seqno`, and those after it until the next record, end at `last_index`.
    pub(super) fn record(&mut self, seqno: MessageSeqNo, last_index: LogIndex) {
        if let Some(newest) = self.0.last_mut() {
            if newest.last_index == last_index {
                return;
            }
            // A pending call grows with each proposal.
            if newest.seqno >= seqno {
                newest.last_index = last_index;
                return;
            }
        }
        if self.0.is_full() {
            // Keep the oldest step, so that every call has a step. The newest step has an odd position, and is kept too.
            let mut position = 0_usize;
            self.0.retain(|_| {
                let keep = position == 0 || position % 2 == 1;
                position = position.saturating_add(1);
                keep
            });
        }
        // There is room now.
        let _ = self.0.push(Step { seqno, last_index });
    }

    /// A lower bound for the index at which the call `seqno` ended.
    pub(super) fn end_of(&self, seqno: MessageSeqNo) -> Option<LogIndex> {
        let later = self.0.partition_point(|step| step.seqno <= seqno);
        self.0.get(..later)?.last().map(|step| step.last_index)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_list_of_calls_gets_coarser_and_never_claims_too_much() {
        let mut calls = Calls::default();
        for number in 1..=1_000 {
            calls.record(MessageSeqNo::new(number), LogIndex::new(10 * number));
            assert_eq!(
                calls.end_of(MessageSeqNo::new(number)),
                Some(LogIndex::new(10 * number))
            );
            for earlier in 1..=number {
                let end = calls
                    .end_of(MessageSeqNo::new(earlier))
                    .expect("the oldest step stays");
                assert!(end <= LogIndex::new(10 * earlier));
            }
        }
    }

    #[test]
    fn a_call_that_grows_keeps_its_one_step() {
        let mut calls = Calls::default();
        for last_index in 1..=10 {
            calls.record(MessageSeqNo::new(5), LogIndex::new(last_index));
        }
        assert_eq!(calls.0.len(), 1);
        assert_eq!(calls.end_of(MessageSeqNo::new(5)), Some(LogIndex::new(10)));
    }

    #[test]
    fn a_call_without_entries_needs_no_step() {
        let mut calls = Calls::default();
        for number in 1..=100 {
            calls.record(MessageSeqNo::new(number), LogIndex::new(7));
        }
        assert_eq!(calls.0.len(), 1);
        calls.record(MessageSeqNo::new(100), LogIndex::new(8));
        assert_eq!(calls.end_of(MessageSeqNo::new(99)), Some(LogIndex::new(7)));
        assert_eq!(calls.end_of(MessageSeqNo::new(100)), Some(LogIndex::new(8)));
    }
}
