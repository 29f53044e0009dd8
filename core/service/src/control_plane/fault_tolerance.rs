//! [`FaultTolerance`]: whether the cluster would survive the next failure.
//!
//! Each server reports its working links. The leader adds what it knows from replication, tries the loss of each voter,
//! and sends the result to the other servers. Raft does not depend on any of this.

mod quorums;
mod report;
mod tracker;

use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};

pub use report::Admission;
pub use tracker::LocalHealth;
pub(super) use tracker::ToleranceTracker;

/// Whether the cluster would survive the loss of one more member. It displays as one line.
///
/// A failure takes about two seconds to show.
///
/// The cluster survives a loss if a remaining server has applied the log and reaches a majority. That majority cannot include a
/// server that has lacked a committed entry for over a second, or a witness that could not vote in time. The result is unknown
/// while this node is starting or blocked, has no recent result from a leader, or a member does not report its health.
///
/// For two servers and a witness, whose loss can take three seconds to show, that means:
///
/// | Condition | Critical members |
/// |---|---|
/// | the follower is down, is over a second behind, or has lost its store | the leader and the witness |
/// | the follower is less behind, but the witness still stands in | the leader |
/// | one server does not reach the witness | the other server |
/// | the witness is down, cannot write, or needs over 300 ms to store a vote | both servers |
#[doc(alias("redundancy", "failure_tolerance", "ok_to_stop"))]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct FaultTolerance {
    /// The node ID of each member whose loss would stop the service now, or `None` if this node cannot know.
    ///
    /// Waiting for a lagging server to catch up, or for a witness with slow storage, counts as a stop.
    pub critical_members: Option<Vec<u64>>,
    /// Why members are critical, or why that is unknown. The texts are not stable.
    pub reasons: Vec<String>,
}

impl FaultTolerance {
    /// Returns whether the cluster is known to survive the loss of any one member.
    #[must_use]
    pub fn survives_any_loss(&self) -> bool {
        self.critical_members.as_ref().is_some_and(Vec::is_empty)
    }

    /// This is not a stable API.
    #[doc(hidden)]
    pub fn unknown(reason: impl Into<String>) -> Self {
        Self {
            critical_members: None,
            reasons: vec![reason.into()],
        }
    }
}

impl fmt::Display for FaultTolerance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.critical_members.as_deref() {
            None => f.write_str("unknown")?,
            Some([]) => return f.write_str("any one member can fail"),
            Some(ids) => {
                let ids = Vec::from_iter(ids.iter().map(u64::to_string)).join(" or ");
                write!(f, "the loss of node {ids} would stop the service")?;
            }
        }
        write!(f, " ({})", self.reasons.join("; "))
    }
}
