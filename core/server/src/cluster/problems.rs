//! Collects a node's problems, tells which of them exclude it from its cluster, and logs them.

use std::time::{Duration, Instant};

use raftbare::NodeId;
use raftbare::replica::{Payload, Problem, Replica};
use raftbare_service::control_plane::Admission;
use raftbare_service::engine::ConsistencyCheck;
use tokio::sync::watch;
use tokio::time::sleep;
use tracing::{Level, info, warn};

use crate::cluster::problem_table::{Kind, OUTRUN};
use crate::cluster::routine::{ROUTINE_LIMIT, is_routine, summary};
use crate::cluster::status::problem_kind::{kind_of, shown};
use crate::{Finding, Status};

/// Returns the problems of the replica and of its membership, followed by those from peer discovery.
pub(crate) fn of<P: Payload>(
    replica: &Replica<P>,
    is_initial_member: bool,
    discovered: &[Problem],
) -> Vec<Problem> {
    let mut problems: Vec<_> = replica.problems().map(for_operators).collect();
    let node = replica.node();
    if is_initial_member && node.config().voters.is_empty() {
        // Members of the initial cluster normally start a few seconds apart, so this waits for discovery's grace period.
        if !(discovered.is_empty() || discovered.contains(&Problem::NotJoined)) {
            problems.push(Problem::NotFounded);
        }
    } else if !node.config().voters.contains(&node.id()) {
        problems.push(Problem::NotJoined);
    }
    problems.extend(discovered.iter().filter(|problem| match problem {
        // A leader knows from replication which members are unreachable.
        Problem::Unreachable { .. } => !node.role().is_leader(),
        Problem::NotJoined => node.config().voters.is_empty(),
        _ => true,
    }));
    problems
}

/// Replaces the problem whose remedy is an option that servers do not have.
fn for_operators(problem: Problem) -> Problem {
    match problem {
        Problem::MemberOutpaced(node) => Problem::Troubled {
            node,
            trouble: OUTRUN,
        },
        _ => problem,
    }
}

/// Returns the problem that keeps this node out of its cluster, even if all other nodes are up.
pub(crate) fn exclusion(status: &Status) -> Option<Problem> {
    let problem = shown(&status.problems).find(|&problem| match kind_of(problem) {
        Kind::Outdated
        | Kind::CommandUnreadable
        | Kind::CommandNotSkipped
        | Kind::CommandPanicked
        | Kind::StepFailed
        | Kind::Quarantined
        | Kind::LostData => true,
        // The other rows of this kind belong to a node with a peer list, which joins by itself.
        Kind::NotJoined => problem == Problem::NotJoined,
        Kind::FetchingDatabase => !status.has_vote,
        Kind::TwoClusters => status.is_only_server(),
        Kind::RefusedBy => is_refused(status),
        _ => false,
    })?;
    match problem {
        Problem::RefusedBy { .. } => invalid_tls_files(status).or(Some(problem)),
        _ => Some(problem),
    }
}

/// Returns whether this node's peers can open new connections with it.
pub(crate) fn admission(status: &Status) -> Admission {
    if invalid_tls_files(status).is_some() {
        Admission::InvalidTlsFiles
    } else if is_refused(status) {
        Admission::Refused
    } else {
        Admission::Accepted
    }
}

/// Returns whether the members that accept this voter are not a majority.
fn is_refused(status: &Status) -> bool {
    let problems = status.problems.iter();
    let refusals = problems.filter(|it| matches!(it, Problem::RefusedBy { .. }));
    status.has_vote && 2 * refusals.count() >= status.members.len()
}

fn invalid_tls_files(status: &Status) -> Option<Problem> {
    status.problems.iter().copied().find(|&problem| {
        matches!(problem, Problem::Troubled { node, .. } if node.get() == status.id)
            && kind_of(problem) == Kind::CertificateInvalid
    })
}

/// Returns the problem for which this node refuses commands, although it serves all other requests.
///
/// Without durable stores, the leader would only let the commands wait. This tells their senders why, and at once.
pub(crate) fn write_refusal(status: &Status) -> Option<Problem> {
    let mut problems = status.problems.iter().copied();
    problems.find(|it| matches!(kind_of(*it), Kind::NotDurable | Kind::LogFull))
}

pub(crate) const DIVERGED_BACKUP: &str = "this backup has the state of a node that has diverged from the majority: take a backup at another member, too";

/// Returns whether this node itself has diverged from the majority.
pub(crate) fn has_diverged(status: &Status) -> bool {
    is_diverged(status, status.id)
}

/// Returns whether this node's database has a corrupt page.
pub(crate) fn is_corrupt(status: &Status) -> bool {
    status.problems.iter().any(|&problem| {
        // The same kind also names another member that has sent a damaged database.
        let is_own = matches!(problem, Problem::Troubled { node, .. } if node.get() == status.id);
        is_own && kind_of(problem) == Kind::DatabaseCorrupt
    })
}

/// Returns whether the status names node `id` as diverged.
pub(crate) fn is_diverged(status: &Status, id: u64) -> bool {
    let (node, trouble) = (NodeId::new(id), ConsistencyCheck::DIVERGED);
    status
        .problems
        .contains(&Problem::Troubled { node, trouble })
}

/// Returns whether apply is halted at a poison command or at a failed step.
pub(crate) fn is_poison(problem: &Problem) -> bool {
    matches!(kind_of(*problem), Kind::CommandPanicked | Kind::StepFailed)
}

pub(crate) fn is_quarantine(problem: &Problem) -> bool {
    kind_of(*problem) == Kind::Quarantined
}

/// Logs each problem that is present in two samples a second apart, and logs when it is resolved. A [routine](super::routine)
/// problem becomes a warning only if it lasts.
pub(crate) async fn log(id: u64, status: watch::Receiver<Status>) {
    let mut present = Vec::<Sighting>::new();
    loop {
        sleep(Duration::from_secs(1)).await;
        let now = Vec::from_iter(shown(&status.borrow().problems));
        for gone in present.extract_if(.., |it| !now.contains(&it.problem)) {
            if gone.logged.is_some() {
                info!(id, problem = %summary(gone.problem), "a problem is resolved");
            }
        }
        for sighting in &mut present {
            let problem = sighting.problem;
            let is_fault = !is_routine(problem) || sighting.since.elapsed() >= ROUTINE_LIMIT;
            let level = if is_fault { Level::WARN } else { Level::INFO };
            if sighting.logged.replace(level) == Some(level) {
                continue;
            }
            let kind = kind_of(problem).label();
            if is_fault {
                warn!(id, kind, "{}", Finding::of(problem));
            } else {
                info!(id, kind, "{}", summary(problem));
            }
        }
        for problem in now {
            if present.iter().all(|it| it.problem != problem) {
                present.push(Sighting {
                    problem,
                    since: Instant::now(),
                    logged: None,
                });
            }
        }
    }
}

/// A problem that was in each sample since `since`.
struct Sighting {
    problem: Problem,
    since: Instant,
    /// The level of its last line in the log.
    logged: Option<Level>,
}
