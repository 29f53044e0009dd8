//! The problems through which a healthy cluster passes at a first start, a restart or a membership change.
//!
//! A fault begins in the same way, so only time tells the two apart. The log mentions such a problem without advice, and
//! warns if it lasts. The status, the metrics and the doctor do not wait.

use std::time::Duration;

use raftbare::replica::Problem;

use super::problem_table::{BOOTSTRAPPING, JOINING, Kind, NO_ADDRESS, PEERS_MISSING};
use super::status::problem_kind::kind_of;
use crate::Finding;

/// How long a routine problem can last before it counts as a fault. This is enough to restart a process or a pod.
pub(crate) const ROUTINE_LIMIT: Duration = Duration::from_secs(30);

pub(crate) fn is_routine(problem: Problem) -> bool {
    match problem {
        Problem::NotFounded | Problem::NotJoined => true,
        Problem::Troubled { trouble, .. }
            if [NO_ADDRESS, PEERS_MISSING, BOOTSTRAPPING, JOINING].contains(&trouble) =>
        {
            true
        }
        _ => matches!(
            kind_of(problem),
            Kind::NoLeader
                | Kind::MemberSilent
                | Kind::Unreachable
                | Kind::LinkLost
                | Kind::Lagging
                | Kind::FetchingDatabase
                | Kind::NeedsCopy
        ),
    }
}

/// Returns the first sentence of a problem, which has no advice.
pub(crate) fn summary(problem: Problem) -> String {
    let mut fact = Finding::of(problem).fact;
    fact.truncate(fact.find(". ").unwrap_or(fact.len()));
    fact
}
