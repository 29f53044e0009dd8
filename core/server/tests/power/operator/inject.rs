//! Makes a [`Fault`] happen. Nothing here repairs a fault.

use std::fs::{self, File};
use std::os::unix::fs::{FileExt as _, symlink};
use std::path::Path;

use raftbare_kit::wait::TIMEOUT;
use rustix::io::Errno;

use super::binary::Order;
use super::certificates;
use super::site::{OUTSIDER, Site};
use super::story::Fault;
use crate::bugs::{Bug, TRIGGERS};

const RESTORE: &str = "raftbare-ctl restore BACKUP_FILE --accept-data-loss";

pub(super) fn inject(site: &mut Site, fault: Fault) {
    site.note(format_args!("FAULT {fault:?}"));
    site.history.volumes_hit += fault.volumes_hit();
    match fault {
        Fault::Pause(millis) => drop(site.pass(millis, |_| false)),
        Fault::Compaction => {
            for _ in 0..if site.setup.has_sqlite { 6 } else { 22 } {
                let number = trigger(site);
                write(site, number, 1_000_000);
            }
        }
        Fault::Kill(host) => site.kill(host),
        Fault::Freeze(host) => site.set_frozen(host, true),
        Fault::FullDisk(host) => break_disk(site, host, Errno::NOSPC, "W *"),
        Fault::FailingSync(host) => break_disk(site, host, Errno::IO, "S *"),
        Fault::WrongFlag(host) => restart(site, host, |it| it[host].has_wrong_flag = true),
        Fault::BadCertificate(host, defect) => certificates::spoil(site, host, defect),
        Fault::LostVolume(host) => restart(site, host, |it| it.replace_volume(host)),
        Fault::LostMachine(host) => {
            site.kill(host);
            site.volume(host).is_gone = true;
        }
        Fault::Unmounted(host) => restart(site, host, |it| _ = it.mount_empty(host)),
        Fault::Deleted(host) => {
            // A process that has not opened its store yet would create a new one in the same volume.
            site.pass(5_000, |it| {
                it[host].standing.voters > 0 || !it[host].is_running
            });
            let volume = site.volume(host);
            let trash = volume.path.join("trash");
            volume.is_gone |= fs::rename(volume.path.join("store"), &trash).is_ok();
            let _ = fs::remove_dir_all(trash);
        }
        Fault::DamagedStore(host) => restart(site, host, |site| {
            let volume = site.volume(host);
            volume.has_damaged_store =
                damage(&volume.path.join("store"), "log-") | damage(&volume.path, "witness-");
        }),
        Fault::DamagedDatabase(host) => restart(site, host, |site| {
            let volume = site.volume(host);
            volume.lacks_database = damage(&volume.path, "state.sqlite");
        }),
        Fault::NeighborsVolume(host) => {
            let neighbor = host % site.setup.servers() + 1;
            restart(site, host, |it| it.mount(host, it[neighbor].volume));
            site.pass(30_000, |it| {
                it[host].standing.voters > 0
                    || !it[host].is_running
                    || it.mounted(host).node.is_none()
            });
            site.start(neighbor);
        }
        Fault::OtherClustersVolume(host) => {
            site.begin_lineage(OUTSIDER);
            site.start(OUTSIDER);
            assert!(site.pass(TIMEOUT.as_millis() as u64, |it| it[OUTSIDER].serves));
            restart(site, host, |it| it.mount(host, it[OUTSIDER].volume));
        }
        Fault::RestoreOne(host) => restart(site, host, |it| _ = restore(it, host)),
        Fault::RestoreAll(wanted) => {
            site.servers().for_each(|host| site.kill(host));
            for host in site.servers() {
                let lineage = restore(site, host);
                if host == wanted {
                    site.history.accept_loss(lineage);
                }
            }
            site.servers().for_each(|host| site.start(host));
        }
        Fault::HastyRecovery => recover_hastily(site),
        Fault::BugOn(host, bug) => {
            let number = trigger(site);
            plant(site, host, bug, number);
            site.history
                .distorted
                .extend((bug == Bug::Diverge).then_some(number));
            write(site, number, 0);
        }
        Fault::BadRelease => {
            let number = trigger(site);
            write(site, number, 0);
            site.servers().for_each(|host| site.kill(host));
            site.servers()
                .for_each(|host| restart(site, host, |it| plant(it, host, Bug::Panic, number)));
        }
        Fault::Poison => {
            let number = trigger(site);
            for host in site.servers() {
                File::create(site.home(host).join(Bug::Panic.file(number))).unwrap();
            }
            site.history.has_poison = true;
            write(site, number, 0);
        }
        Fault::Upgrade(last) => (1..=last).for_each(|host| site.install(host, true)),
        Fault::Rollback(last) => (1..=last).for_each(|host| site.install(host, false)),
    }
}

fn restart(site: &mut Site, host: u64, change: impl FnOnce(&mut Site)) {
    site.kill(host);
    change(site);
    site.start(host);
}

fn trigger(site: &mut Site) -> u32 {
    TRIGGERS.start + site.serial()
}

/// Earlier faults can keep the write from being acknowledged.
fn write(site: &mut Site, number: u32, ballast: usize) {
    let best = site
        .servers()
        .max_by_key(|it| (site.is_awake(*it), site[*it].serves));
    site.order(best.unwrap(), &Order::Write { number, ballast });
    site.pass(2_000, |it| it.history.required().contains(&number));
}

fn plant(site: &mut Site, host: u64, bug: Bug, number: u32) {
    let file = site.home(host).join(bug.file(number));
    File::create(&file).unwrap();
    site[host].bugs.push(file);
}

fn break_disk(site: &Site, host: u64, error: Errno, calls: &str) {
    let _ = fs::remove_file(site.disk_fault(host));
    symlink(
        format!("{} {calls}", error.raw_os_error()),
        site.disk_fault(host),
    )
    .unwrap();
}

/// Overwrites the start of the files with this prefix. Returns whether there are any.
fn damage(directory: &Path, prefix: &str) -> bool {
    let files = directory.read_dir().into_iter().flatten().flatten();
    let files =
        Vec::from_iter(files.filter(|it| it.file_name().to_string_lossy().starts_with(prefix)));
    for file in &files {
        let file = File::options().write(true).open(file.path()).unwrap();
        file.write_all_at(&[0x55; 64], 0).unwrap();
    }
    !files.is_empty()
}

fn restore(site: &mut Site, host: u64) -> u32 {
    site.mount_empty(host);
    site.run(host, RESTORE).unwrap();
    site.begin_lineage(host)
}

fn recover_hastily(site: &mut Site) {
    let leader = site
        .servers()
        .find(|it| site[*it].standing.leads)
        .unwrap_or(1);
    site.set_frozen(leader, true);
    let others = Vec::from_iter(site.servers().filter(|it| *it != leader));
    others.iter().for_each(|host| site.kill(*host));
    let options = certificates::options(site);
    let recover = format!("raftbare-ctl recover --accept-data-loss{options}");
    if site.run(others[0], &recover).is_ok() {
        let lineage = site.begin_lineage(others[0]);
        site.history.accept_loss(lineage);
    }
    others.iter().for_each(|host| site.start(*host));
    site.set_frozen(leader, false);
}
