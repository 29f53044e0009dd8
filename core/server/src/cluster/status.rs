//! [`Status`]: a node's view of itself and its cluster.

pub(crate) mod blocked;
pub(crate) mod detailed_trouble;
mod finding;
mod json;
pub(crate) mod problem_kind;
mod update;

use raftbare::Role;
use raftbare::replica::Problem;
use raftbare_service::control_plane::FaultTolerance;
use raftbare_service::engine::LeaderChange;
use serde::Serialize;

pub use finding::Finding;
pub(crate) use update::Sources;

/// A node and its cluster, as this node sees them.
///
/// It serializes with the names of its fields. The role is `"leader"`, `"follower"` or `"candidate"`, a leader change is its
/// sentence, and a problem has the fields of its [`Finding`], its whole text as `message`, and the `command` of its remedy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Status {
    /// The node ID of this node. It is 0 while a starting node has none yet.
    pub id: u64,
    /// The role of this node. While its thread is blocked, a node that has other voters is a follower without a leader.
    #[serde(serialize_with = "json::role")]
    pub role: Role,
    /// The leader, if this node knows one.
    pub leader: Option<u64>,
    /// The current Raft term. Each election starts a new term.
    pub term: u64,
    /// The index of the last log entry that this node has applied. A follower can return the leader's answer to a write
    /// before it has applied that write itself.
    #[doc(alias("applied_index", "last_applied"))]
    pub applied: u64,
    /// The [version](crate::StateMachine::VERSION) that the cluster has finalized, as of the applied index.
    pub version: u32,
    /// The version of this node's binary. It is 0 until the node has opened its store.
    pub binary_version: u32,
    /// Whether this node's binary has a version or a format that waits for
    /// [`finalize_upgrade`](crate::Service::finalize_upgrade). A hold is not one of the `problems`.
    pub is_upgrade_held: bool,
    /// The members of the cluster. The list is empty until this node has heard from the cluster.
    pub members: Vec<Member>,
    /// The members whose loss would stop the service now. Check this before you stop a node.
    pub fault_tolerance: FaultTolerance,
    /// Problems that an operator should look at. The leader knows most about other members.
    ///
    /// [`findings`](Self::findings) adds what to do. [`Problem::NoLeader`] is normal for a moment, during an election.
    /// A new problem can take about 100 ms to appear here.
    #[serde(serialize_with = "json::problems")]
    pub problems: Vec<Problem>,
    /// The last eight leader changes, oldest first. Each displays as one sentence that gives the cause.
    #[serde(serialize_with = "json::leader_changes")]
    pub leader_changes: Vec<LeaderChange>,
    /// The log indexes of the last 256 commands that the cluster has skipped, oldest first. They survive restarts.
    pub skipped_commands: Vec<u64>,
    /// The log index of the SQLite command that has blocked this node for over 3 s.
    /// [`skip_command`](crate::Service::skip_command) can interrupt it.
    pub long_command: Option<u64>,
    /// Whether this node is a voter, as opposed to a learner or a node that has not joined.
    #[serde(skip)]
    pub(crate) has_vote: bool,
    /// Whether this node has lacked a committed entry for over a second, according to the leader.
    #[serde(skip)]
    pub(crate) is_lagging: bool,
    /// The term and the index of the last log entry.
    #[serde(skip)]
    pub(crate) last_entry: (u64, u64),
    /// The second set of voters, during joint consensus.
    #[serde(skip)]
    pub(crate) new_voters: Vec<u64>,
}

/// A member of a cluster.
#[doc(alias = "Peer")]
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Member {
    /// The member's node ID.
    pub id: u64,
    /// The address at which this node contacts the member, or the serial device of a witness. It is empty if unknown.
    pub address: String,
    /// The replication lag in log entries, as the leader sees it. It is `None` on other nodes, and for a witness.
    #[doc(alias = "replication_lag")]
    pub lag: Option<u64>,
    /// The last index at which a consistency check found the member's state equal to this node's. It is 0 until then, and
    /// for this node.
    pub equal_at: u64,
    /// Whether the member is a voter. A new member is a learner until it has caught up.
    #[doc(alias("learner", "is_learner"))]
    pub is_voter: bool,
    /// Whether the member is a [witness](crate::Builder::witness), which votes but stores no commands.
    pub is_witness: bool,
    /// For a witness on a board, the number of records that its flash can still take. It is `None` for other members.
    pub writes_left: Option<u64>,
}

impl Status {
    /// Returns the [`problems`](Self::problems) with their remedies. Show these to an operator.
    #[must_use]
    #[doc(alias = "remedies")]
    pub fn findings(&self) -> Vec<Finding> {
        problem_kind::shown(&self.problems)
            .map(Finding::of)
            .collect()
    }

    pub(crate) fn new() -> Self {
        Self {
            id: 0,
            role: Role::Follower,
            leader: None,
            term: 0,
            applied: 0,
            version: 0,
            binary_version: 0,
            is_upgrade_held: false,
            members: Vec::new(),
            fault_tolerance: FaultTolerance::unknown("this node is starting"),
            problems: vec![Problem::NoLeader],
            leader_changes: Vec::new(),
            skipped_commands: Vec::new(),
            long_command: None,
            has_vote: false,
            is_lagging: false,
            last_entry: (0, 0),
            new_voters: Vec::new(),
        }
    }

    /// Returns whether this node is the only member with data, as after `restore`.
    pub(crate) fn is_only_server(&self) -> bool {
        let servers = self.members.iter().filter(|it| !it.is_witness);
        servers.map(|it| it.id).eq([self.id])
    }

    /// Marks the node as stopped.
    pub(crate) fn stop(&mut self) {
        self.role = Role::Follower;
        self.leader = None;
        self.fault_tolerance = FaultTolerance::unknown("this node has stopped");
    }
}
