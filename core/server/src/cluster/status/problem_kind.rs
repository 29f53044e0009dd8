//! The names of problems in JSON and in metrics. Alerts and scripts depend on them, so a released name never changes.

use raftbare::replica::{Problem, Trouble};

use super::blocked::{HUNG, LONG_WORK};
use super::named_trouble;
use crate::cluster::peer_troubles;
use crate::cluster::witness_links::{
    CHECK_FAILS, ID_USED, RECOVERED_ELSEWHERE, RECOVERY_UNFINISHED, STORAGE_FAILED, STORAGE_SLOW,
    SUPERSEDED, SURPLUS,
};
use crate::storage::open::STORE_MISSING;

/// Returns the kind of a problem.
pub(crate) fn of(problem: Problem) -> &'static str {
    match problem {
        Problem::StoreStalled => "store_stalled",
        Problem::NoLeader => "no_leader",
        Problem::MemberLostData(_) => "member_lost_data",
        Problem::MemberSilent(_) => "member_silent",
        Problem::MemberTakesNothing(_) => "member_rejects_entries",
        Problem::MemberRejectsSnapshot(_) => "member_rejects_snapshot",
        Problem::SnapshotDamaged => "snapshot_damaged",
        Problem::LostData => "lost_data",
        Problem::Unreachable { .. } => "unreachable",
        Problem::RefusedBy { .. } => "refused_by",
        Problem::NotFounded => "not_bootstrapped",
        Problem::NotJoined => "not_joined",
        Problem::NotUpgraded { .. } => "not_upgraded",
        Problem::Outdated { .. } => "outdated",
        Problem::CommandUnreadable { .. } => "command_unreadable",
        Problem::CommandPanicked { .. } => "command_panicked",
        Problem::CommandNotSkipped { .. } => "command_not_skipped",
        Problem::MemberStalled { .. } => "member_halted",
        Problem::StatesDiffer { .. } => "states_differ",
        Problem::WitnessInUse { .. } => "witness_in_use",
        Problem::WitnessAhead { .. } => "witness_ahead",
        Problem::WitnessForeign { .. } => "witness_foreign",
        Problem::WitnessWaits { .. } => "witness_waits",
        Problem::FetchingDatabase { .. } => "fetching_database",
        Problem::LinkLost { .. } => "link_lost",
        Problem::Troubled { trouble, .. } => of_trouble(trouble),
        _ => OTHER,
    }
}

/// The kind of a step of a schema at which apply is halted.
pub(crate) const STEP_FAILED: &str = "step_failed";

/// Returns the problems to display. A failed step is also a `CommandPanicked`, on which applications match, but whose advice
/// is wrong for a step.
pub(crate) fn shown(all: &[Problem]) -> impl Iterator<Item = Problem> {
    let is_step = || all.iter().any(|it| of(*it) == STEP_FAILED);
    all.iter()
        .copied()
        .filter(move |it| !(matches!(it, Problem::CommandPanicked { .. }) && is_step()))
}

/// The kind of a problem that has no name of its own. Its message tells it apart.
const OTHER: &str = "other";

fn of_trouble(trouble: Trouble) -> &'static str {
    match trouble {
        Trouble::STALLED_DISK => "stalled_disk",
        Trouble::SLOW_DISK => "slow_disk",
        Trouble::PAUSED => "paused",
        Trouble::STARVED => "starved",
        Trouble::BUSY => "busy",
        Trouble::LAGGING => "lagging",
        STORE_MISSING => "store_missing",
        peer_troubles::TWO_CLUSTERS => "two_clusters",
        ID_USED => "witness_id_used",
        HUNG => "hung",
        LONG_WORK => "long_work",
        RECOVERED_ELSEWHERE => "recovered_elsewhere",
        RECOVERY_UNFINISHED => "recovery_unfinished",
        SUPERSEDED => "witness_superseded",
        STORAGE_SLOW => "witness_storage_slow",
        STORAGE_FAILED => "witness_storage_failed",
        CHECK_FAILS => "connectivity_check_fails",
        SURPLUS => "witness_surplus",
        peer_troubles::PEERS_MISSING
        | peer_troubles::LISTS_DIFFER
        | peer_troubles::BOOTSTRAP_FORBIDDEN
        | peer_troubles::CLAIMED
        | peer_troubles::BOOTSTRAPPING => "not_bootstrapped",
        peer_troubles::NO_ADDRESS | peer_troubles::WRONG_PEER | peer_troubles::JOINING => {
            "not_joined"
        }
        peer_troubles::NO_LEADER => "no_leader",
        _ => named_trouble::kind_of(trouble).unwrap_or(OTHER),
    }
}

/// Returns the node that a problem names. For a lost link, that is the sender.
pub(crate) fn node_of(problem: Problem) -> Option<u64> {
    match problem {
        Problem::MemberLostData(node)
        | Problem::MemberSilent(node)
        | Problem::MemberTakesNothing(node)
        | Problem::MemberRejectsSnapshot(node)
        | Problem::Unreachable { node }
        | Problem::RefusedBy { node }
        | Problem::NotUpgraded { node, .. }
        | Problem::MemberStalled { node }
        | Problem::StatesDiffer { node, .. }
        | Problem::WitnessInUse { witness: node }
        | Problem::WitnessAhead { node }
        | Problem::WitnessForeign { witness: node }
        | Problem::WitnessWaits { node }
        | Problem::FetchingDatabase { node }
        | Problem::Troubled { node, .. }
        | Problem::LinkLost { from: node, .. } => Some(node.get()),
        _ => None,
    }
}
