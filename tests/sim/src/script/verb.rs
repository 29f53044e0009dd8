//! The verbs of a script.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use raftbare::{
    ClusterConfig, CommitStatus, Log, LogEntries, LogIndex, LogPosition, Message, MessageSeqNo,
    NodeId, NodeOptions, ReadStatus, Role, Term,
};

use crate::flaw::Flaw;
use crate::write::Report;

/// A command: one line of a script. The table in [`script`](crate::script) says what each does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verb {
    /// `start`
    Start(Ids),
    /// `witness`
    Witness(Ids),
    /// `restart`, from the node's own disk or from this one.
    Restart(Ids, Option<Stored>),
    /// `crash`
    Crash(Ids),
    /// `create`, or its alias `found`.
    Create(NodeId, BTreeSet<NodeId>),
    /// `timeout`
    Timeout(Ids),
    /// `propose`
    Propose(NodeId, u64),
    /// `config`
    Config(NodeId, ClusterConfig),
    /// `heartbeat`
    Heartbeat(NodeId),
    /// `transfer`, or its abort.
    Transfer(NodeId, Option<NodeId>),
    /// `read`
    Read(NodeId),
    /// `reads`
    Reads(NodeId),
    /// `status`
    Status(NodeId, LogPosition),
    /// `snapshot`
    Snapshot(NodeId),
    /// `deliver`
    Deliver(Messages),
    /// `settle`: runs until the network is quiescent.
    Settle(Links),
    /// `lose`
    Lose(Messages),
    /// `duplicate`
    Duplicate(Messages),
    /// `hold`
    Hold(Messages),
    /// `release`
    Release(Messages),
    /// `truncate`
    Truncate(usize, Messages),
    /// `cut`
    Cut(Links),
    /// `mend`: heals a partition.
    Mend(Links),
    /// `inject` with a message.
    Inject(NodeId, Message),
    /// `inject` with a snapshot.
    InjectSnapshot(NodeId, LogPosition, ClusterConfig),
    /// `manual`
    Manual(Ids),
    /// `take`
    Take(NodeId, usize),
    /// `auto`
    Auto(Ids),
    /// `tear`: a torn write.
    Tear(NodeId, usize),
    /// `write`
    Write(Ids, usize),
    /// `report`, of the latest writes or with this report.
    Report(Ids, Option<Report>),
    /// `flaw`: injects a bug.
    Flaw(Ids, Option<Flaw>),
    /// `options`
    Options(Ids, NodeOptions),
    /// `pending`
    Pending(NodeId),
    /// `show`
    Show(Ids),
    /// `count`
    Count(Links),
    /// `expect`
    Expect(Ids, Vec<Fact>),
}

/// Nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ids {
    /// All of them.
    All,
    /// These, in this order.
    These(Vec<NodeId>),
}

impl Ids {
    /// Returns whether this node is included.
    #[must_use]
    pub fn contains(&self, id: NodeId) -> bool {
        match self {
            Self::All => true,
            Self::These(ids) => ids.contains(&id),
        }
    }
}

/// Links between nodes. Each direction is a link of its own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Links {
    /// The senders.
    pub from: Ids,
    /// The receivers.
    pub to: Ids,
    /// Whether the reverse direction is included.
    pub both_ways: bool,
}

impl Links {
    /// All links.
    pub const ALL: Self = Self {
        from: Ids::All,
        to: Ids::All,
        both_ways: false,
    };

    /// Returns whether this link is included.
    #[must_use]
    pub fn contains(&self, from: NodeId, to: NodeId) -> bool {
        (self.from.contains(from) && self.to.contains(to))
            || (self.both_ways && self.from.contains(to) && self.to.contains(from))
    }
}

/// A selection of messages and snapshots in flight.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Messages {
    /// The links that they are on.
    pub links: Links,
    /// The selection among the messages on those links.
    pub which: Which,
}

/// Which messages of some links.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Which {
    /// All.
    All,
    /// The message at this position in the queue: 1 is the oldest.
    Nth(usize),
    /// The messages with this sequence number.
    Number(MessageSeqNo),
}

/// The content of a disk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stored {
    /// The term.
    pub term: Term,
    /// The vote.
    pub voted_for: Option<NodeId>,
    /// The snapshot's position and configuration, and the entries after it.
    pub log: Log,
}

/// An assertion about a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fact {
    /// It is crashed.
    Down,
    /// It is in a pre-vote.
    PreCandidate,
    /// Its role.
    Role(Role),
    /// Its term.
    Term(Term),
    /// Its vote.
    Vote(Option<NodeId>),
    /// Its commit index.
    Commit(LogIndex),
    /// The last position of its log.
    Last(LogPosition),
    /// The configuration in force.
    Config(ClusterConfig),
    /// The entries of its log.
    Log(LogEntries),
    /// Its log is that of this node.
    Like(NodeId),
    /// The status of the entry at this position.
    Status(LogPosition, CommitStatus),
    /// It leads, and has this match index for this node.
    Match(NodeId, LogIndex),
    /// The index up to which its log is durable, as far as it knows.
    Durable(LogIndex),
    /// It leads, and has detected that this node has lost acknowledged entries.
    Lost(NodeId),
    /// The status of its newest read.
    Read(ReadStatus),
}
