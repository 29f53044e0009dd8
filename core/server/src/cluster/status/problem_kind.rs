//! The table of the core's problems, as servers show them: each has a kind, a remedy and a fact.
//!
//! Kinds appear in JSON and in metrics. Alerts and scripts depend on them, so a released kind never changes. The rule for
//! remedies is the same as in [`troubles`].

use raftbare::NodeId;
use raftbare::replica::{Problem, Trouble};
use raftbare_service::engine::{ConsistencyCheck, RollbackWindow};

use super::named_trouble;
use crate::cluster::troubles::{self, STEP_FAILED};
use crate::{Action, Remedy};

/// The kind, the remedy and the fact.
type Row = (&'static str, Remedy, String);

const DOCTOR: Remedy = Action::RunDoctor.here();
/// The kind of a problem from a newer core, or of an application's own trouble.
const OTHER: &str = "other";

#[rustfmt::skip]
pub(super) fn row(problem: Problem) -> Row {
    use Action::{CheckDisk, CheckNetwork, CorrectBinary, CorrectSettings, InstallVersion, Start, Wait};
    match problem {
        Problem::StoreStalled => ("store_stalled", CheckDisk.here(),
            "the store of this node does not finish a batch".into()),
        Problem::NoLeader => ("no_leader", DOCTOR,
            "no leader is known".into()),
        Problem::MemberLostData(node) => ("member_lost_data", DOCTOR,
            format!("node {node} has lost data, so its vote does not count")),
        Problem::MemberSilent(node) => ("member_silent", DOCTOR,
            format!("node {node} does not answer: it is down, blocked or cut off")),
        Problem::MemberTakesNothing(node) => ("member_rejects_entries", CorrectSettings.at(node.get()),
            format!("node {node} takes no log entries. Its limits may be lower than the leader's")),
        Problem::MemberRejectsSnapshot(node) => ("member_rejects_snapshot", DOCTOR,
            format!("the snapshot of this node arrives at node {node} with a wrong checksum")),
        Problem::SnapshotDamaged => ("snapshot_damaged", DOCTOR,
            "the leader's snapshot arrives with a wrong checksum".into()),
        Problem::LostData => ("lost_data", DOCTOR,
            "this node has lost data and is excluded".into()),
        Problem::Unreachable { node } => ("unreachable", Start.at(node.get()),
            format!("this node cannot connect to node {node}. Its log has the address and the reason")),
        Problem::RefusedBy { node } => ("refused_by", DOCTOR,
            format!("node {node} refuses the connections of this node, whose log has the reason")),
        Problem::NotFounded => ("not_bootstrapped", DOCTOR,
            "the cluster does not exist until all first nodes are up for the first time".into()),
        Problem::NotJoined => ("not_joined", DOCTOR,
            "this node is not a member of a cluster yet. Unless it is joining, it needs `join` with the address of a member".into()),
        Problem::NotUpgraded { node, version } => ("not_upgraded", InstallVersion { version }.at(node.get()),
            format!("version {version} waits for node {node}, which runs an older binary or does not answer. \
                     If you are rolling back, ignore this")),
        Problem::Outdated { version } => ("outdated", InstallVersion { version }.here(),
            "this node votes, but has no state, because its binary is too old".into()),
        Problem::CommandUnreadable { index } => ("command_unreadable", CorrectBinary.here(),
            format!("this node votes, but cannot read command {index}. It needs the binary that has written it, or a newer one")),
        Problem::CommandPanicked { index } => ("command_panicked", DOCTOR,
            format!("the state machine has panicked at entry {index}")),
        Problem::CommandNotSkipped { index } => ("command_not_skipped", Wait.here(),
            format!("this node has applied the skipped command {index}, and needs the state of another running member")),
        Problem::MemberStalled { node } => ("member_halted", DOCTOR,
            format!("node {node} applies no commands")),
        Problem::StatesDiffer { node, after, at } => ("states_differ", DOCTOR,
            format!("node {node} has another state, since a command between {after} and {at}. \
                     `apply` must be deterministic (`check` helps; use no HashMap)")),
        Problem::WitnessInUse { witness } => ("witness_in_use", DOCTOR,
            format!("witness {witness} stands in for a server, or has not heard that the server has caught up. This node must \
                     keep running: no other server can be elected with the witness, and new writes can lack a copy")),
        Problem::WitnessAhead { node } => ("witness_ahead", Start.at(node.get()),
            format!("this node cannot be elected, because it may lack entries that node {node} has committed with the witness")),
        Problem::WitnessForeign { witness } => ("witness_foreign", DOCTOR,
            format!("another witness answers in place of witness {witness}, and may be a voter of another cluster. Either the \
                     ID, device or address is wrong, or the servers were restored or have started without their volumes")),
        Problem::WitnessWaits { node } => ("witness_waits", CorrectSettings.at(node.get()),
            format!("the witness waits for node {node}, which must run with raftbare 0.1.4 or newer, and with the same witness")),
        Problem::FetchingDatabase { node } => ("fetching_database", Wait.here(),
            format!("this node copies the database of node {node}. Its log shows the progress")),
        Problem::LinkLost { from, to } => ("link_lost", CheckNetwork.at(to.get()),
            format!("node {to} does not hear node {from}")),
        Problem::Troubled { node, trouble } => of_trouble(node, trouble),
        _ => (OTHER, DOCTOR, problem.to_string()),
    }
}

#[rustfmt::skip]
fn of_trouble(node: NodeId, trouble: Trouble) -> Row {
    use Action::{CheckDisk, ReduceLoad, Wait};
    let as_defined = |kind, remedy| (kind, remedy, Problem::Troubled { node, trouble }.to_string());
    let (kind, action, fact) = match trouble {
        ConsistencyCheck::DIVERGED => ("diverged", Action::Resync,
            "has diverged from the majority of the servers, so its reads and backups can be wrong"),
        ConsistencyCheck::QUARANTINED => ("quarantined", Action::Resync,
            "is quarantined, because it has diverged: it votes, but does not serve"),
        ConsistencyCheck::UNDECIDED => ("divergence_undecided", Action::RunDoctor,
            "differs from another member, and no majority shows which state is right. A recently copied state does not count. \
             If their backups show the right state, `resync --from` can name its node"),
        ConsistencyCheck::KEEPS_STATE => ("keeps_state", Action::CorrectBinary,
            "has panicked at a command that another server has applied, and no majority shows whose state is right. So it keeps \
             its own state, unless `resync --from` names that server. Copy its data directory while it is stopped: if it misses \
             too many writes, the leader's snapshot replaces its state"),
        ConsistencyCheck::WITHHOLDS => ("snapshot_withheld", Action::RunDoctor,
            "has diverged, so it sends no snapshot to a member that needs one. A server of the majority must take over. Only if \
             all those are lost for good, `resync --from` can name this node as its own source"),
        RollbackWindow::CLOSING => return as_defined("rollback_closing", DOCTOR),
        RollbackWindow::CLOSED => return as_defined("rollback_closed", DOCTOR),
        RollbackWindow::DOWNGRADE_FAILED => return as_defined("downgrade_failed", Action::CorrectBinary.at(node.get())),
        RollbackWindow::REPLAY_FAILED => return as_defined("replay_failed", Action::CorrectBinary.at(node.get())),
        Trouble::STALLED_DISK => ("stalled_disk", CheckDisk, "does not finish a write"),
        Trouble::SLOW_DISK => ("slow_disk", CheckDisk, "needs over 500 ms for a write"),
        Trouble::PAUSED => ("paused", Wait,
            "stood still for over 500 ms, as with a stop signal, a debugger, swapping, or a paused virtual machine"),
        Trouble::STARVED => ("starved", ReduceLoad, "waited over 500 ms for a processor"),
        Trouble::BUSY => ("busy", ReduceLoad, "was busy for over 500 ms in one call of `apply` or of a read"),
        Trouble::LAGGING => ("lagging", ReduceLoad, "is over 5 s behind the leader"),
        _ => {
            let (kind, remedy) = troubles::row(named_trouble::general(trouble), node.get()).unwrap_or((OTHER, DOCTOR));
            return as_defined(kind, remedy);
        }
    };
    (kind, action.at(node.get()), format!("node {node} {fact}"))
}

/// Returns the kind of a problem.
pub(crate) fn of(problem: Problem) -> &'static str {
    row(problem).0
}

/// Returns the problems to display. A failed step is also a `CommandPanicked`, on which applications match, but a step
/// cannot be skipped. And a node whose new binary is faulty does not ask for that binary on other nodes.
pub(crate) fn shown(all: &[Problem]) -> impl Iterator<Item = Problem> {
    let is_step = || all.iter().any(|it| named_trouble::is(it, STEP_FAILED));
    let is_faulty = || {
        let faults = [
            RollbackWindow::DOWNGRADE_FAILED,
            RollbackWindow::REPLAY_FAILED,
        ];
        all.iter()
            .any(|it| matches!(it, Problem::Troubled { trouble, .. } if faults.contains(trouble)))
    };
    all.iter().copied().filter(move |it| match it {
        Problem::CommandPanicked { .. } => !is_step(),
        Problem::NotUpgraded { .. } => !is_faulty(),
        _ => true,
    })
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_with_a_faulty_binary_does_not_ask_for_it_elsewhere() {
        let (node, trouble) = (NodeId::new(1), RollbackWindow::REPLAY_FAILED);
        let faulty = Problem::Troubled { node, trouble };
        let old = Problem::NotUpgraded {
            node: NodeId::new(2),
            version: 3,
        };
        assert!(shown(&[old]).eq([old]));
        assert!(shown(&[old, faulty]).eq([faulty]));
    }
}
