//! The first answer to a request: a ticket or a refusal. Proposals then wait by position, and reads by their tokens.

use alloc::collections::{BinaryHeap, VecDeque};
use alloc::vec::Vec;
use core::fmt;
use core::hash::{BuildHasherDefault, Hasher};

use hashbrown::HashMap;

use crate::{LogIndex, LogPosition, NodeId, ReadToken, Term};

/// Identifies a proposal. Its outcome is returned once, as [`Apply`](super::Output::Apply),
/// [`ConfigCommitted`](super::Output::ConfigCommitted), [`Rejected`](super::Output::Rejected) or
/// [`Unknown`](super::Output::Unknown).
///
/// **This can take forever:** while no majority of the voters is connected, nothing can be decided. So give clients a
/// timeout of your own, and then call [`Replica::forget`](super::Replica::forget).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Ticket(pub(crate) LogPosition);

impl Ticket {
    /// The position of the entry. Once the entry is stored, the position is unique in the cluster; before that, until
    /// this replica restarts.
    #[must_use]
    pub fn position(self) -> LogPosition {
        self.0
    }
}

/// How a change of the configuration has ended, in [`Output::ConfigCommitted`](super::Output::ConfigCommitted).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub enum ChangeOutcome {
    /// The change is complete.
    Done(Ticket),
    /// The new node of [`add_member`](super::Replica::add_member) is removed again, because it has not answered, or
    /// because [`remove_member`](super::Replica::remove_member) was called for it. That call has returned the same ticket.
    Abandoned(Ticket),
}

impl ChangeOutcome {
    /// The ticket of the change, whichever way it has ended.
    #[must_use]
    pub const fn ticket(self) -> Ticket {
        match self {
            Self::Done(ticket) | Self::Abandoned(ticket) => ticket,
        }
    }
}

/// Identifies a read. Its outcome is returned once, as [`ReadReady`](super::Output::ReadReady) or
/// [`ReadLost`](super::Output::ReadLost). Unique until the replica is restarted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ReadTicket {
    number: u64,
    index: LogIndex,
}

impl fmt::Display for Ticket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "proposal {}", self.0)
    }
}

impl ReadTicket {
    /// The number of the read, counted from 1.
    #[must_use]
    pub fn number(self) -> u64 {
        self.number
    }

    /// thesis §6.4: the read index. Once [`ReadReady`](super::Output::ReadReady) has returned this ticket, any member that has
    /// [applied](super::Replica::state_index) the log up to here can answer the read.
    ///
    /// The commit index at the start of the read is not a substitute: that of a new leader can lag behind acknowledged writes.
    #[must_use]
    pub fn index(self) -> LogIndex {
        self.index
    }
}

impl fmt::Display for ReadTicket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "read {}", self.number)
    }
}

/// Pending proposals. A hash map, because they are added and resolved out of order around a leader change.
#[derive(Debug, Clone)]
pub(crate) struct Proposals {
    /// The terms of the proposals at each index. An index has several only if this node lost and regained leadership
    /// before the earlier proposal was decided.
    waiting: HashMap<LogIndex, heapless::Vec<Term, 4>, BuildHasherDefault<IndexHasher>>,
}

impl Proposals {
    pub(crate) fn new() -> Self {
        Self {
            waiting: HashMap::with_hasher(BuildHasherDefault::default()),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.waiting.len()
    }

    pub(crate) fn free_if_empty(&mut self) {
        if self.waiting.is_empty() {
            *self = Self::new();
        }
    }

    /// Adds the proposal at this position. If too many wait at its index, the oldest one is removed and returned.
    #[cfg_attr(not(target_os = "none"), inline)]
    pub(crate) fn insert(&mut self, position: LogPosition) -> Option<Ticket> {
        let terms = self.waiting.entry(position.index).or_default();
        let oldest = terms.is_full().then(|| terms.remove(0));
        // There is room now.
        let _ = terms.push(position.term);
        oldest.map(|term| {
            Ticket(LogPosition {
                term,
                index: position.index,
            })
        })
    }

    /// Ends the wait for this proposal. Returns whether it was waiting.
    pub(crate) fn remove(&mut self, ticket: Ticket) -> bool {
        let LogPosition { term, index } = ticket.0;
        let Some(terms) = self.waiting.get_mut(&index) else {
            return false;
        };
        let is_waiting = terms.contains(&term);
        terms.retain(|&other| other != term);
        if terms.is_empty() {
            self.waiting.remove(&index);
        }
        is_waiting
    }

    /// The terms of the proposals that waited for this index, which is decided now.
    #[inline]
    pub(crate) fn take(&mut self, index: LogIndex) -> Option<heapless::Vec<Term, 4>> {
        self.waiting.remove(&index)
    }

    /// Removes the proposals that a snapshot up to `index` covers, and returns them in order.
    pub(crate) fn take_through(&mut self, index: LogIndex) -> Vec<Ticket> {
        self.take_if(&|position| position.index <= index)
    }

    /// The proposals of terms before this one, in order.
    pub(crate) fn take_older(&mut self, term: Term) -> Vec<Ticket> {
        self.take_if(&|position| position.term < term)
    }

    fn take_if(&mut self, is_taken: &dyn Fn(LogPosition) -> bool) -> Vec<Ticket> {
        // The table has no order of its own. A heap sorts with 3 kB less code than `sort_unstable`.
        let mut taken = BinaryHeap::new();
        self.waiting.retain(|&index, terms| {
            terms.retain(|&term| {
                let stays = !is_taken(LogPosition { term, index });
                if !stays {
                    taken.push((index, term));
                }
                stays
            });
            !terms.is_empty()
        });
        let ticket = |&(index, term)| Ticket(LogPosition { term, index });
        taken.into_sorted_vec().iter().map(ticket).collect()
    }
}

/// A deterministic multiplicative hash, which spreads consecutive log indexes.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct IndexHasher(u64);

impl Hasher for IndexHasher {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        for &byte in bytes {
            self.write_u64(u64::from(byte));
        }
    }

    fn write_u64(&mut self, number: u64) {
        // 2^64 divided by the golden ratio; the upper half of the product is the well mixed one.
        let product = (self.0 ^ number).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        self.0 = product ^ product >> 32;
    }
}

/// Reads that wait, oldest first: they become ready in this order.
#[derive(Debug, Clone, Default)]
pub(crate) struct Reads {
    waiting: VecDeque<ReadToken>,
    /// The number of the last read that has ended. The waiting reads have the next numbers.
    ended: u64,
}

impl Reads {
    pub(crate) fn len(&self) -> usize {
        self.waiting.len()
    }

    pub(crate) fn insert(&mut self, token: ReadToken) -> ReadTicket {
        self.waiting.push_back(token);
        ReadTicket {
            number: self.ended.saturating_add(self.waiting.len() as u64),
            index: token.index,
        }
    }

    pub(crate) fn free_if_empty(&mut self) {
        if self.waiting.is_empty() {
            self.waiting = VecDeque::new();
        }
    }

    pub(crate) fn first(&self) -> Option<ReadToken> {
        self.waiting.front().copied()
    }

    pub(crate) fn take_first(&mut self) -> Option<ReadTicket> {
        let token = self.waiting.pop_front()?;
        self.ended = self.ended.saturating_add(1);
        Some(ReadTicket {
            number: self.ended,
            index: token.index,
        })
    }
}

/// The reason why a proposal or a read was rejected. The replica keeps no state for the request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Refusal {
    /// This replica is not the leader: try at the leader, if it is known.
    NotLeader(Option<NodeId>),
    /// The payload is longer than this number of bytes,
    /// [`ReplicaOptions::max_call_bytes`](super::ReplicaOptions::max_call_bytes).
    TooLong(usize),
    /// [`ReplicaOptions::max_uncommitted`](super::ReplicaOptions::max_uncommitted) entries are not committed
    /// yet: try again when some are. If this does not change, there is no majority.
    TooManyUncommitted,
    /// The log has as many entries after the snapshot as
    /// [`ReplicaOptions::max_log`](super::ReplicaOptions::max_log) allows: try again after the next snapshot.
    LogFull,
    /// [`ReplicaOptions::max_waiting`](super::ReplicaOptions::max_waiting) proposals or reads are waiting for
    /// their answers.
    TooManyWaiting,
    /// Leadership is being transferred to this node: try again there, or here if the transfer fails.
    Transferring(NodeId),
    /// Leadership cannot be transferred to this node: see
    /// [`Node::transfer_leadership`](crate::Node::transfer_leadership).
    Target(NodeId),
    /// The configuration must not follow the current one: see
    /// [`Node::propose_config`](crate::Node::propose_config). Or it has no voters, or more members than
    /// [`ReplicaOptions::limits`](super::ReplicaOptions::limits) allow.
    Config,
    /// The store has failed and this replica has stopped. Restart it from its store.
    Stopped,
    /// The change needs a majority of the old voters and of the new voters, and one of them has not answered recently. So the
    /// change could be neither committed nor undone. Start the missing voters, or remove them first.
    NoMajority,
    /// Another change of the members is in progress, or this leader has just been removed: try again later. If the change
    /// waits for a new member that is down, removing that member ends the change.
    ChangeInProgress,
}

impl Refusal {
    /// Returns whether the same request can succeed later, here or at another node, without any change to it.
    ///
    /// If not, repeating it is useless: the request itself is invalid, or this replica must be restarted.
    ///
    /// ```
    /// use raftbare::replica::Refusal;
    ///
    /// assert!(Refusal::TooManyUncommitted.is_temporary());
    /// assert!(!Refusal::TooLong(32_768).is_temporary());
    /// ```
    #[must_use]
    pub const fn is_temporary(self) -> bool {
        match self {
            Self::NotLeader(_)
            | Self::TooManyUncommitted
            | Self::LogFull
            | Self::TooManyWaiting
            | Self::Transferring(_)
            | Self::NoMajority
            | Self::ChangeInProgress => true,
            Self::TooLong(_) | Self::Target(_) | Self::Config | Self::Stopped => false,
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotLeader(Some(leader)) => {
                write!(f, "this node does not lead: try at node {leader}")
            }
            Self::NotLeader(None) => {
                f.write_str("this node does not lead, and knows of no leader: try again later")
            }
            Self::TooLong(max) => write!(f, "the command is longer than {max} bytes"),
            Self::TooManyUncommitted => {
                f.write_str("too many commands are not committed yet: try again later")
            }
            Self::LogFull => f.write_str("the log is full: try again after the next snapshot"),
            Self::TooManyWaiting => f.write_str("too many requests are waiting: try again later"),
            Self::Transferring(target) => {
                write!(
                    f,
                    "leadership is being handed over to node {target}: try there"
                )
            }
            Self::Target(target) => {
                write!(
                    f,
                    "node {target} cannot take over: it is not another voter, or a transfer is in progress"
                )
            }
            Self::Config => f.write_str(
                "invalid configuration change: only one change at a time, \
                 and it must start from the current voters",
            ),
            Self::Stopped => f.write_str("the store of this node has failed: restart it"),
            Self::NoMajority => f.write_str(
                "too few voters answer for a majority before and after this change: start the missing voters, or remove them first",
            ),
            Self::ChangeInProgress => {
                f.write_str("another change of the members is in progress: try again later, or remove a new member that is down")
            }
        }
    }
}

impl core::error::Error for Refusal {}

/// A rejected proposal, with its payload.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Refused<P> {
    /// The payload of the rejected proposal.
    pub payload: P,
    /// The reason.
    pub reason: Refusal,
}

impl<P> fmt::Display for Refused<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.reason.fmt(f)
    }
}

impl<P: fmt::Debug> core::error::Error for Refused<P> {}
