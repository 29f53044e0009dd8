//! The rules for the problems that running members report.

use super::census::{BAD_DISK, BLOCKED, Census, SILENT, Server};
use super::{Condition, Diagnosis, Step};
use crate::{Action, Finding};

/// The node's binary cannot apply the log.
const HALTED: &[&str] = &["command_panicked", "command_unreadable", "step_failed"];
/// The new binary may be faulty, so it must not spread, nor return to a node that was rolled back.
const SUSPECT: &[&str] = &["replay_failed", "downgrade_failed", "diverged"];

pub(super) fn problems(census: &Census<'_>, diagnosis: &mut Diagnosis) {
    let (symptoms, causes): (Vec<_>, Vec<_>) = census
        .problems()
        .partition(|(by, it)| is_symptom(census, *by, it));
    let describe = |diagnosis: &mut Diagnosis, by: Server<'_>, problem: &Finding| {
        diagnosis.cause(&problem.kind, problem.node.or(by.node()), by.quote(problem));
    };
    for (by, problem) in causes {
        describe(diagnosis, by, problem);
        for step in steps(census, by, problem) {
            diagnosis.step(step);
        }
    }
    if !diagnosis.causes.is_empty() {
        return;
    }
    for (by, problem) in symptoms {
        describe(diagnosis, by, problem);
        // The member has resumed. But with a faulty binary, it panics and copies a state again and again.
        if let Some(id) = problem.node.filter(|_| problem.kind == "member_halted") {
            let correct = census.step(Action::CorrectBinary, id);
            diagnosis.step(Step::new(Action::Wait.here(), ""));
            diagnosis.step(correct.only_if(Condition::HasPanicked));
        }
    }
    for server in census.servers.iter().filter(|it| it.serves == Some(false)) {
        let fact = format!(
            "{} does not serve, and the doctor cannot know why. An election may be under way",
            server.name()
        );
        diagnosis.cause("unknown", server.node(), fact);
    }
}

/// Returns whether a problem follows from something else that the doctor reports.
fn is_symptom(census: &Census<'_>, by: Server<'_>, problem: &Finding) -> bool {
    let id = problem.node.unwrap_or(by.id);
    let is_missing = |id| census.member(id).is_some_and(|it| census.is_missing(it));
    let is_out =
        |id| is_missing(id) || census.member(id).is_none() || census.has(id, &[BLOCKED, BAD_DISK]);
    let anywhere = |kinds| census.servers.iter().any(|it| it.reports(kinds));
    match &*problem.kind {
        _ if is_missing(id) => true,
        "unreachable" if is_only_configured(census, by, id) => false,
        "no_leader" | "witness_in_use" | "witness_ahead" | "snapshot_damaged" | "not_joined" => {
            true
        }
        "member_silent" | "unreachable" | "refused_by" | "witness_waits" | "busy" => is_out(id),
        "link_lost" => is_out(id) || problem.remedy.node.is_some_and(is_out),
        "lagging" | "member_rejects_entries" => {
            is_out(id)
                || anywhere(&["snapshot_withheld"])
                || census.has(
                    id,
                    &[SILENT, HALTED, &["slow_disk", "no_donor", "outdated"]],
                )
                || census
                    .server(id)
                    .is_some_and(|it| it.reports(&["fetching_database"]))
        }
        "member_halted" => {
            census.server(id).is_none_or(|it| it.serves.is_some()) || anywhere(&["outdated"])
        }
        "not_upgraded" => is_out(id) || anywhere(HALTED) || anywhere(SUSPECT),
        "hung" => by.reports(&["long_command"]),
        "store_stalled" => census.has(id, &[&["stalled_disk"]]),
        "quarantined" => true,
        "states_differ" | "divergence_undecided" => census
            .problems()
            .any(|it| it.1.remedy.action == Action::Resync),
        _ => false,
    }
}

/// Returns whether node `id` is in the settings of an up-to-date server, but was never a member, such as a new witness.
fn is_only_configured(census: &Census<'_>, by: Server<'_>, id: u64) -> bool {
    by.serves() && census.member(id).is_none() && !census.reference.removed.contains(&id)
}

fn steps(census: &Census<'_>, by: Server<'_>, problem: &Finding) -> Vec<Option<Step>> {
    let id = problem.node.unwrap_or(by.id);
    let step = |action| census.step(action, id);
    let replace = || census.take_out(Action::Replace, id);
    let backup = |it: Server<'_>| it.serves().then(|| it.step(Action::Backup));
    let wait = || Step::new(Action::Wait.here(), "");
    let restore = || {
        census
            .other_copy(id)
            .is_none()
            .then(|| step(Action::Restore))
    };
    // Nothing is skipped while a running member has applied the command.
    let is_past = |it: &Server<'_>| it.halted_at.is_none() && it.reports(&["quarantined"]);
    let skip = by
        .halted_at
        .filter(|_| !census.serves() && !census.servers.iter().any(is_past))
        .map(|index| by.step(Action::Skip { index }));
    let only = match &*problem.kind {
        "unreachable" if is_only_configured(census, by, id) => {
            Step::start(Some(id), "").or(Condition::Lost, step(Action::Rejoin))
        }
        // Both nodes have answered the doctor.
        "member_silent" | "unreachable" => step(Action::CheckNetwork),
        "refused_by" | "never_joined" => step(Action::CorrectSettings),
        // A restart would erase what may be the last copy.
        "hung" | "command_panicked"
            if by.reports(&["store_missing"]) && census.other_copy(id).is_none() =>
        {
            wait()
        }
        "hung" => step(Action::Restart)
            .only_if(Condition::Overdue)
            .or(Condition::Persists, step(Action::CorrectBinary)),
        "long_command" => {
            let can_restart = !by.reports(&["store_missing"]) || census.other_copy(id).is_some();
            let wait = by.step(Action::Wait).or(Condition::NoCorrectBinary, skip);
            wait.or(
                Condition::Persists,
                can_restart.then(|| by.step(Action::Restart)),
            )
        }
        "command_panicked" | "command_unreadable" => {
            step(Action::CorrectBinary).or(Condition::NoCorrectBinary, skip)
        }
        // A finalization cannot be undone, so it follows only when nothing else is wrong.
        "rollback_closing" | "rollback_closed" => {
            let is_ready = census
                .problems()
                .all(|it| it.1.kind.starts_with("rollback_"));
            let finalize = Step::new(Action::FinalizeUpgrade.here(), "");
            return vec![is_ready.then(|| finalize.run_at(census.reference.address))];
        }
        // Without a donor, only a replay of its own log can leave the command out.
        "command_not_skipped" if !census.serves() && !by.reports(&["store_missing"]) => {
            step(Action::Restart)
        }
        // A node without a state may not know the asker as a member, and its binary can be too old or too new.
        "member_halted" => {
            step(Action::RunDoctor).or(Condition::Persists, step(Action::CorrectBinary))
        }
        "listed_elsewhere" => step(Action::MountVolume).only_if(Condition::VolumeMissing),
        "no_donor" if census.other_copy(id).is_some() => wait(),
        "no_donor" => step(Action::MountVolume).or(Condition::AllLost, restore()),
        "witness_surplus" => {
            let remove = step(Action::Remove).run_at(census.reference.address);
            return vec![census.can_spare(id).then_some(remove)];
        }
        "store_missing" => {
            let remount = || {
                by.serves()
                    .then(|| step(Action::MountVolume).or(Condition::AllLost, restore()))
            };
            return vec![backup(by), replace().or_else(remount)];
        }
        "database_corrupt" => {
            let repair = census.take_out(Action::ReplaceDatabase, id);
            return vec![
                Some(step(Action::CheckDisk).or(Condition::AllLost, restore())),
                repair,
            ];
        }
        "member_rejects_snapshot" => {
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
        "states_differ" => {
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
        "witness_foreign" => {
            let mount = by
                .step(Action::MountVolume)
                .only_if(Condition::VolumeMissing);
            return vec![
                Some(mount),
                Some(step(Action::Rejoin).only_if(Condition::Retired)),
            ];
        }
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
    vec![Some(only)]
}
