//! The rules for the problems that running members report.

use super::census::{BAD_DISK, BLOCKED, Census, DIVERGED, Reported, SILENT, Server};
use super::{Condition, Diagnosis, Step};
use crate::Action;
use crate::cluster::problem_table::{Kind, NOT_SERVING};

/// The node's binary cannot apply the log.
const HALTED: &[Kind] = &[
    Kind::CommandPanicked,
    Kind::CommandUnreadable,
    Kind::StepFailed,
];
/// The node has a reason of its own to fall behind.
const HELD_UP: &[Kind] = &[
    Kind::SlowDisk,
    Kind::NoDonor,
    Kind::Outdated,
    Kind::NoRoomForCopy,
    Kind::CannotCatchUp,
    Kind::NeedsCopy,
];
/// The new binary may be faulty, so it must not spread, nor return to a node that was rolled back.
const SUSPECT: &[Kind] = &[Kind::ReplayFailed, Kind::DowngradeFailed, Kind::Diverged];

/// Adds the causes among the problems, with their steps. Symptoms are listed only if the diagnosis has no cause at all.
pub(super) fn problems(census: &Census<'_>, diagnosis: &mut Diagnosis) {
    let (symptoms, causes): (Vec<_>, Vec<_>) = census
        .problems()
        .partition(|reported| is_symptom(census, *reported));
    let describe = |diagnosis: &mut Diagnosis, Reported { by, problem }: Reported<'_>| {
        diagnosis.reported_cause(problem, problem.node.or(by.node()), by.quote(problem));
    };
    for cause in causes {
        describe(diagnosis, cause);
        for step in steps(census, cause) {
            diagnosis.step(step);
        }
    }
    if !diagnosis.causes.is_empty() {
        return;
    }
    for symptom in symptoms {
        describe(diagnosis, symptom);
        // The member has resumed. But with a faulty binary, it panics and copies a state again and again.
        if symptom.problem.known_kind() == Kind::MemberHalted
            && let Some(id) = symptom.problem.node
        {
            let correct = census.step(Action::CorrectBinary, id);
            diagnosis.step(Step::wait());
            diagnosis.step(correct.only_if(Condition::HasPanicked));
        }
    }
    for server in census.servers.iter().filter(|it| it.serves == Some(false)) {
        let fact = NOT_SERVING.fact_with(&[("name", &server.name())]);
        diagnosis.cause(Kind::Unknown, server.node(), fact);
    }
}

/// Returns whether a problem follows from something else that the doctor reports.
fn is_symptom(census: &Census<'_>, reported: Reported<'_>) -> bool {
    let Reported { by, problem } = reported;
    let id = reported.subject();
    let is_missing = |id| {
        census
            .member(id)
            .is_some_and(|member| census.is_missing(member))
    };
    let is_out =
        |id| is_missing(id) || census.member(id).is_none() || census.has(id, &[BLOCKED, BAD_DISK]);
    let anywhere = |kinds| census.servers.iter().any(|server| server.reports(kinds));
    match problem.known_kind() {
        _ if is_missing(id) => true,
        Kind::Unreachable if is_only_configured(census, by, id) => false,
        Kind::NoLeader
        | Kind::WitnessInUse
        | Kind::WitnessAhead
        | Kind::SnapshotDamaged
        | Kind::NotJoined => true,
        Kind::MemberSilent
        | Kind::Unreachable
        | Kind::RefusedBy
        | Kind::WitnessWaits
        | Kind::Busy => is_out(id),
        Kind::LinkLost => is_out(id) || problem.remedy.node.is_some_and(is_out),
        Kind::Lagging | Kind::MemberRejectsEntries => {
            let is_fetching = census
                .server(id)
                .is_some_and(|it| it.reports(&[Kind::FetchingDatabase]));
            // A diverged leader withholds its snapshot, and the member that needs that snapshot is not to blame.
            is_out(id)
                || is_fetching
                || anywhere(&[Kind::SnapshotWithheld])
                || census.has(id, &[SILENT, HALTED, HELD_UP])
        }
        // The member's own status is more specific, if it has given one.
        Kind::NeedsCopy => {
            census.server(id).is_some_and(|it| it.serves.is_some())
                || anywhere(&[Kind::SnapshotWithheld])
        }
        Kind::MemberHalted => {
            census.server(id).is_none_or(|it| it.serves.is_some()) || anywhere(&[Kind::Outdated])
        }
        Kind::NotUpgraded => {
            // Once the rollback is closed, a resync copies a state that only the new binary can read.
            let needs_new_binary = census.has(id, &[DIVERGED]) && anywhere(&[Kind::RollbackClosed]);
            is_out(id) || anywhere(HALTED) || (anywhere(SUSPECT) && !needs_new_binary)
        }
        Kind::Hung => by.reports(&[Kind::LongCommand]),
        Kind::StoreStalled => census.has(id, &[&[Kind::StalledDisk]]),
        Kind::Quarantined | Kind::NotDurable => true,
        Kind::Diverged => census.is_corrupt(id),
        // The node gives no status. Whatever the other nodes report about it is more specific.
        Kind::Unknown => true,
        // Once a majority has named the diverged node, the bare differences add nothing.
        Kind::StatesDiffer | Kind::DivergenceUndecided => census
            .problems()
            .any(|it| it.problem.remedy.action == Action::Resync),
        _ => false,
    }
}

/// Returns whether node `id` is in the settings of an up-to-date server, but was never a member, such as a new witness.
fn is_only_configured(census: &Census<'_>, by: Server<'_>, id: u64) -> bool {
    by.serves() && census.member(id).is_none() && !census.reference.removed.contains(&id)
}

/// Returns the steps for a cause. `None` stands for a step that is not safe or not needed now.
fn steps(census: &Census<'_>, reported: Reported<'_>) -> Vec<Option<Step>> {
    let Reported { by, problem } = reported;
    let id = reported.subject();
    let step = |action| census.step(action, id);
    let replace = || census.take_out(Action::Replace, id);
    let backup = |server: Server<'_>| server.serves().then(|| server.step(Action::Backup));
    let restore = || {
        census
            .other_copy(id)
            .is_none()
            .then(|| step(Action::Restore))
    };
    // Nothing is skipped while a running member has applied the command.
    let is_past = |it: &Server<'_>| it.halted_at.is_none() && it.reports(&[Kind::Quarantined]);
    let skip = by
        .halted_at
        .filter(|_| !census.serves() && !census.servers.iter().any(is_past))
        .map(|index| by.step(Action::Skip { index }));
    let single = match problem.known_kind() {
        Kind::Unreachable if is_only_configured(census, by, id) => {
            Step::start(Some(id), "").or(Condition::Lost, step(Action::Rejoin))
        }
        // Both nodes have answered the doctor.
        Kind::MemberSilent | Kind::Unreachable => step(Action::CheckNetwork),
        Kind::RefusedBy | Kind::NeverJoined => step(Action::CorrectSettings),
        // A restart would erase what may be the last copy.
        Kind::Hung | Kind::CommandPanicked
            if by.reports(&[Kind::StoreMissing]) && census.other_copy(id).is_none() =>
        {
            Step::wait()
        }
        // One slow command looks like a hang, and a restart would apply that command again.
        Kind::Hung => step(Action::Restart)
            .only_if(Condition::Overdue)
            .or(Condition::Persists, step(Action::CorrectBinary)),
        Kind::LongCommand => {
            let can_restart = !by.reports(&[Kind::StoreMissing]) || census.other_copy(id).is_some();
            let wait = by.step(Action::Wait).or(Condition::NoCorrectBinary, skip);
            wait.or(
                Condition::Persists,
                can_restart.then(|| by.step(Action::Restart)),
            )
        }
        Kind::CommandPanicked | Kind::CommandUnreadable => {
            step(Action::CorrectBinary).or(Condition::NoCorrectBinary, skip)
        }
        // A finalization cannot be undone, so it follows only when nothing else is wrong.
        Kind::RollbackClosing | Kind::RollbackClosed => {
            let is_ready = census.problems().all(|other| {
                matches!(
                    other.problem.known_kind(),
                    Kind::RollbackClosing | Kind::RollbackClosed
                )
            });
            let finalize = Step::new(Action::FinalizeUpgrade.here(), "");
            return vec![is_ready.then(|| finalize.run_at(census.reference.address))];
        }
        // Without a donor, only a replay of its own log can leave the command out.
        Kind::CommandNotSkipped if !census.serves() && !by.reports(&[Kind::StoreMissing]) => {
            step(Action::Restart)
        }
        // A node without a state may not know the asker as a member, and its binary can be too old or too new.
        Kind::MemberHalted => {
            step(Action::RunDoctor).or(Condition::Persists, step(Action::CorrectBinary))
        }
        // A node that joins does not know the asker as a member yet.
        Kind::NeedsCopy => step(Action::RunDoctor),
        Kind::ListedElsewhere => step(Action::MountVolume).only_if(Condition::VolumeMissing),
        Kind::NoDonor if census.other_copy(id).is_some() => Step::wait(),
        Kind::NoDonor => step(Action::MountVolume).or(Condition::AllLost, restore()),
        Kind::WitnessSurplus => {
            let remove = step(Action::Remove).run_at(census.reference.address);
            return vec![census.can_spare(id).then_some(remove)];
        }
        Kind::StoreMissing => {
            let remount = || {
                by.serves()
                    .then(|| step(Action::MountVolume).or(Condition::AllLost, restore()))
            };
            return vec![backup(by), replace().or_else(remount)];
        }
        Kind::DatabaseCorrupt => {
            let repair = census.take_out(Action::ReplaceDatabase, id);
            let is_stuck = census.has(id, &[DIVERGED]) && census.other_copy(id).is_none();
            let keep = is_stuck.then(|| step(Action::KeepState));
            let check = step(Action::CheckDisk).or(Condition::NoneIntact, keep);
            return vec![Some(check.or(Condition::AllLost, restore())), repair];
        }
        Kind::MemberRejectsSnapshot => {
            let transfer = census
                .other_copy(by.id)
                .map(|it| it.step(Action::Transfer).run_at(by.address));
            let replace = census.take_out(Action::Replace, by.id);
            let restore = (transfer.is_none() && by.serves()).then(|| by.step(Action::Restore));
            return vec![
                backup(by),
                Some(by.step(Action::CheckDisk).or(Condition::AllLost, restore)),
                transfer,
                replace,
            ];
        }
        Kind::StatesDiffer => {
            let correct = Step::new(Action::CorrectAllBinaries.here(), "");
            // The leader sends its snapshot to the replacement.
            let transfer = (by.serves() && census.servers.len() > 2)
                .then(|| by.step(Action::Transfer).only_if(Condition::RightState));
            return vec![
                backup(by),
                Some(correct),
                transfer,
                replace().map(|it| it.only_if(Condition::WrongState)),
            ];
        }
        // The servers have never added this witness, so it may be the last trace of their real cluster.
        Kind::WitnessForeign => {
            let mount = by
                .step(Action::MountVolume)
                .only_if(Condition::VolumeMissing);
            return vec![
                Some(mount),
                Some(step(Action::Rejoin).only_if(Condition::Retired)),
            ];
        }
        // The remedy of the table applies. That includes the kinds of newer releases.
        _ => match problem.remedy.action {
            Action::RunDoctor | Action::Wait => return Vec::new(),
            Action::Resync => {
                // A resync is refused while it would rule out a rollback, and a replacement would replay the same log with the
                // same new binary.
                let is_new = census.server(id).is_some_and(|it| it.is_upgrade_held);
                let resync = step(Action::Resync).or(Condition::Persists, replace());
                return vec![is_new.then(|| step(Action::CorrectBinary)), Some(resync)];
            }
            Action::CheckDisk => step(Action::CheckDisk).or(Condition::Lost, replace()),
            Action::CorrectAllBinaries => Step::new(problem.remedy, ""),
            action => census.step(action, problem.remedy.node.unwrap_or(by.id)),
        },
    };
    vec![Some(single)]
}
