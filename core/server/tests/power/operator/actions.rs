//! Does what the sentence of a remedy says, and no more.

use std::{fs, mem};

use raftbare_server::remedy::Action;

use super::advice::{Advice, Step};
use super::certificates;
use super::knowledge::{copies, unmounted_volume};
use super::site::Site;

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Outcome {
    Done,
    /// There was nothing to do.
    Needless,
    /// The command has failed, and can succeed later.
    Refused,
    Impossible,
}

use Outcome::{Done, Impossible, Needless, Refused};

pub(super) fn perform(site: &mut Site, advice: &Advice, step: &Step) -> Outcome {
    match (step.remedy.action, step.host(site)) {
        (Action::Wait | Action::RunDoctor | Action::CheckNetwork | Action::ReduceLoad, _) => {
            Needless
        }
        (Action::CorrectAllBinaries, _) => {
            if site.servers().all(|it| site[it].bugs.is_empty()) {
                return Needless;
            }
            for host in site.servers() {
                remove_bugs(site, host);
                restart(site, host);
            }
            Done
        }
        (
            Action::Backup
            | Action::Transfer
            | Action::Remove
            | Action::Resync
            | Action::FinalizeUpgrade
            | Action::Skip { .. },
            _,
        ) => run(site, step),
        (Action::Recover, None) => recover_removed_server(site, step),
        (_, Some(host)) => perform_on(site, advice, step, host),
        (_, None) => Impossible,
    }
}

fn perform_on(site: &mut Site, advice: &Advice, step: &Step, host: u64) -> Outcome {
    let node = step.remedy.node;
    match step.remedy.action {
        Action::Start if site[host].is_frozen => {
            site.set_frozen(host, false);
            Done
        }
        // A process that has just exited has its own remedy.
        Action::Start if site[host].is_running || site[host].last_words.is_some() => Needless,
        Action::Start
            if site[host].refusals > 1 || (site.mounted(host).is_gone && node.is_some()) =>
        {
            mount(site, host, node)
        }
        Action::Start | Action::Restart => restart(site, host),
        Action::Stop => {
            site.stop(host);
            Done
        }
        Action::CheckDisk => fs::remove_file(site.disk_fault(host)).map_or(Needless, |()| Done),
        Action::FreeDiskSpace | Action::RestartMachine => {
            let is_full = fs::read_link(site.disk_fault(host))
                .is_ok_and(|it| it.to_string_lossy().contains('W'));
            if is_full == (step.remedy.action == Action::FreeDiskSpace) {
                let _ = fs::remove_file(site.disk_fault(host));
            }
            restart(site, host)
        }
        Action::CorrectSettings if mem::take(&mut site[host].has_wrong_flag) => restart(site, host),
        // The fact names the setting.
        Action::CorrectSettings if advice.names_node("witness_id_used", site.witness_id) => {
            (site.witness_id, site.witness_join) = (unused_id(site), None);
            site.servers().for_each(|host| _ = restart(site, host));
            Done
        }
        // A node does not start with a key that is not its certificate's, and names both files.
        Action::CorrectSettings if advice.mentions(&format!("host-{host}.key")) => {
            certificates::renew(site, host);
            restart(site, host)
        }
        Action::CorrectSettings => Impossible,
        Action::RenewCertificate if site[host].has_bad_certificate => {
            certificates::renew(site, host);
            Done
        }
        Action::RenewCertificate => Needless,
        Action::MountVolume => mount(site, host, node),
        Action::InstallVersion { version } if version < 2 || site[host].has_new_binary => Needless,
        Action::CorrectBinary if remove_bugs(site, host) => restart(site, host),
        Action::CorrectBinary if site[host].has_new_binary || !site[host].had_new_binary => {
            Impossible
        }
        Action::InstallVersion { .. } | Action::CorrectBinary => {
            site.install(host, true);
            Done
        }
        Action::Replace if run(site, step) == Refused => Refused,
        Action::Replace | Action::Rejoin => {
            site.stop(host);
            site.replace_volume(host);
            if site.is_witness(host) {
                let member = site
                    .servers()
                    .max_by_key(|it| site[*it].standing.leads)
                    .unwrap();
                site.witness_join = Some((unused_id(site), site.address(member)));
                site.volume(host).lineage = site.mounted(member).lineage;
            }
            restart(site, host)
        }
        Action::ReplaceDatabase => {
            site.stop(host);
            for suffix in ["", "-wal", "-shm"] {
                let _ = fs::remove_file(
                    site.mounted(host)
                        .path
                        .join(format!("state.sqlite{suffix}")),
                );
            }
            site.volume(host).lacks_database = true;
            restart(site, host)
        }
        Action::Recover => {
            site.servers().for_each(|host| site.stop(host));
            begin_lineage(site, step, host)
        }
        Action::Restore => {
            site.replace_volume(host);
            begin_lineage(site, step, host)
        }
        action => panic!("the operator does not know how to follow {action:?}"),
    }
}

fn recover_removed_server(site: &mut Site, step: &Step) -> Outcome {
    let volume = copies(site).last().unwrap();
    let mounted_at = site.servers().find(|it| site[*it].volume == volume);
    let host = mounted_at.or(site.volumes[volume].owner).unwrap_or(1);
    site.servers().for_each(|host| site.stop(host));
    site.mount(host, volume);
    // `recover` asks for this confirmation that the members are gone.
    fs::remove_file(site.mounted(host).removal_marker()).unwrap();
    begin_lineage(site, step, host)
}

fn run(site: &mut Site, step: &Step) -> Outcome {
    let host = site.host_at(step.run_at.as_ref().unwrap()).unwrap();
    run_on(site, step, host)
}

fn run_on(site: &mut Site, step: &Step, host: u64) -> Outcome {
    site.history.is_finalized |= step.remedy.action == Action::FinalizeUpgrade;
    let flag = if step.remedy.can_lose_data() {
        " --accept-data-loss"
    } else {
        ""
    };
    site.run(host, &(step.command.clone().unwrap() + flag))
        .map_or(Refused, |_| Done)
}

fn begin_lineage(site: &mut Site, step: &Step, host: u64) -> Outcome {
    let outcome = run_on(site, step, host);
    if outcome == Done {
        let lineage = site.begin_lineage(host);
        site.history.accept_loss(lineage);
        site.start(host);
    }
    outcome
}

fn restart(site: &mut Site, host: u64) -> Outcome {
    site.stop(host);
    site.start(host);
    Done
}

fn mount(site: &mut Site, host: u64, node: Option<u64>) -> Outcome {
    unmounted_volume(site, host, node).map_or(Impossible, |volume| {
        site.mount(host, volume);
        restart(site, host)
    })
}

/// Returns whether the binary of this host had a bug.
fn remove_bugs(site: &mut Site, host: u64) -> bool {
    let bugs = mem::take(&mut site[host].bugs);
    for file in &bugs {
        site.stop(host);
        let _ = fs::remove_file(file);
    }
    !bugs.is_empty()
}

/// Servers that join take the next node ID, so this leaves a gap.
fn unused_id(site: &mut Site) -> u64 {
    100 * u64::from(site.serial())
}
