//! [`Milestone`]: evidence that a search has reached the states for which it exists.

use raftbare::ClusterConfig;

/// An event of a search with a witness. Events of the [opening](crate::bounds::Opening) do not count.
///
/// A commit is *under a grant* if its majority needs a witness that has stored a grant, but not the position of the entry.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Milestone {
    /// The witness with this node ID stores a grant for this leader.
    Grant {
        /// The node ID of the witness.
        witness: u64,
        /// The node ID of the leader.
        leader: u64,
    },
    /// A position ends a grant.
    GrantEnded,
    /// A command is committed under a grant.
    CommandUnderGrant,
    /// This configuration is committed under a grant.
    ConfigUnderGrant(String),
    /// This configuration is committed, and needs no grant.
    Config(String),
    /// After a commit under a grant, the server with this node ID commits an entry in a later term.
    LaterLeader(u64),
    /// The leader whose grant the witness has stored gets a command after the dismissal.
    CommandAfterDismissal,
    /// The leader whose grant the witness has stored gets a read after the dismissal.
    ReadAfterDismissal,
    /// An entry from before the dismissal is committed under a grant after the dismissal.
    CommitAfterDismissal,
}

impl Milestone {
    pub(crate) fn of_config(config: &ClusterConfig, is_under_grant: bool) -> Self {
        match is_under_grant {
            true => Self::ConfigUnderGrant(config.to_string()),
            false => Self::Config(config.to_string()),
        }
    }
}
