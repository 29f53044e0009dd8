//! An operator follows the remedies of real nodes literally, after faults of machines, binaries and people.
//!
//! - No acknowledged write is lost, except by a command with `--accept-data-loss` that the faults have made necessary.
//! - The doctor reports two clusters as soon as it reaches both.
//! - A bounded number of steps leads to three healthy voters with equal states.
//!
//! `RAFTBARE_OPERATOR_MINUTES` sets the length of the [`search`], and `RAFTBARE_SEED` its first seed. A seed chooses the
//! faults, but not the scheduling. `RAFTBARE_OPERATOR_WORKERS` sets how many stories run at a time.

mod actions;
mod advice;
#[path = "../deployment/tls/authority.rs"]
mod authority;
mod binary;
mod certificates;
mod checks;
mod follow;
mod history;
mod inject;
mod knowledge;
mod site;
mod story;

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};
use std::{panic, thread};

use raftbare_kit::wait;
use raftbare_server::Remedy;

use crate::bugs::Bug;
use advice::{Advice, Condition};
use certificates::Defect;
use follow::Operator;
use site::{HOSTS, Site};
use story::Fault::{self, *};
use story::{Setup, Story};

/// The remedies that the fixed stories must need. The operator in `tests/sim` exercises the others, except `unlist`,
/// which follows no fault.
const EXERCISED: [&str; 15] = [
    "backup",
    "correct_all_binaries",
    "correct_settings",
    "free_disk_space",
    "mount_volume",
    "recover",
    "rejoin",
    "remove",
    "renew_certificate",
    "replace",
    "replace_database",
    "restart",
    "restart_machine",
    "restore",
    "stop",
];
/// The stories that a search runs at a time. They mostly wait.
const WORKERS: u64 = 4;

const MEMORY: Setup = Setup {
    has_sqlite: false,
    has_witness: false,
    has_tls: false,
    holds_upgrades: false,
    adviser: None,
};
const SQLITE: Setup = Setup {
    has_sqlite: true,
    ..MEMORY
};

fn story(setup: Setup, rounds: &[&[Fault]]) -> Story {
    Story {
        setup,
        rounds: rounds.iter().map(|it| it.to_vec()).collect(),
    }
}

#[test]
fn remedies_repair_the_cluster_in_the_scripted_incidents() {
    binary::run_if_child();
    let witness = |setup| Setup {
        has_witness: true,
        ..setup
    };
    let advised = |setup| Setup {
        adviser: Some(1),
        ..setup
    };
    let tls = |setup| Setup {
        has_tls: true,
        ..setup
    };
    let stories = [
        story(
            tls(MEMORY),
            &[
                &[
                    BadCertificate(1, Defect::Expired),
                    BadCertificate(2, Defect::Expired),
                    BadCertificate(3, Defect::Expired),
                ],
                &[BadCertificate(1, Defect::OtherAuthority), Kill(2)],
                &[
                    BadCertificate(1, Defect::OtherKey),
                    LostVolume(2),
                    LostVolume(3),
                ],
            ],
        ),
        story(
            advised(tls(witness(MEMORY))),
            &[
                &[BadCertificate(3, Defect::NotYetValid), Kill(3)],
                &[
                    BadCertificate(1, Defect::ServerOnly),
                    BadCertificate(2, Defect::OtherHost),
                ],
            ],
        ),
        story(
            advised(MEMORY),
            &[
                &[FullDisk(1), WrongFlag(2)],
                &[FailingSync(3)],
                &[BugOn(2, Bug::Hang)],
                &[Deleted(1)],
            ],
        ),
        story(
            SQLITE,
            &[
                &[DamagedDatabase(1)],
                &[RestoreAll(2)],
                &[LostMachine(1), LostVolume(2)],
            ],
        ),
        story(
            MEMORY,
            &[&[LostMachine(1), NeighborsVolume(1)], &[HastyRecovery]],
        ),
        story(
            witness(MEMORY),
            &[
                &[BugOn(1, Bug::Diverge), BugOn(2, Bug::Panic)],
                &[BugOn(1, Bug::Diverge)],
                &[LostMachine(3)],
            ],
        ),
        story(
            advised(witness(SQLITE)),
            &[
                &[Unmounted(1), Unmounted(2)],
                &[LostVolume(1), LostVolume(2)],
            ],
        ),
        story(
            witness(SQLITE),
            &[&[
                Unmounted(1),
                Pause(10_000),
                Compaction,
                DamagedDatabase(1),
                DamagedDatabase(2),
            ]],
        ),
    ];
    let counts = Counts::default();
    thread::scope(|scope| {
        for story in &stories {
            scope.spawn(|| counts.add(&expect_healing(story, "a fixed story")));
        }
    });
    let counts = counts.0.into_inner().unwrap();
    println!("{counts:?}");
    for action in EXERCISED {
        assert!(
            counts.contains_key(action),
            "no story has needed `{action}`"
        );
    }
}

#[test]
fn remedies_heal_a_majority_of_deleted_stores() {
    let two: &[Fault] = &[Deleted(1), Deleted(2), Pause(2_000)];
    let three: &[Fault] = &[Deleted(1), Deleted(2), Deleted(3), Pause(2_000)];
    let pair = Setup {
        has_witness: true,
        ..MEMORY
    };
    // One of the two servers leads.
    let each: &[&[Fault]] = &[&[Deleted(1), Pause(2_000)], &[Deleted(2), Pause(2_000)]];
    thread::scope(|scope| {
        for story in [story(MEMORY, &[two, three]), story(pair, each)] {
            scope.spawn(move || expect_healing(&story, "deleted stores"));
        }
    });
}

#[test]
fn advice_to_wipe_the_side_with_the_data_is_found() {
    let swap_sides = |advice: &mut Advice| {
        for step in &mut advice.steps {
            if let Some(Condition::Unwanted { cluster }) = &mut step.only_if {
                *cluster ^= 1;
            }
        }
    };
    let mut site = Site::new(Setup {
        has_witness: true,
        ..MEMORY
    });
    let error = play(&mut site, &[vec![RestoreAll(1)]], swap_sides).unwrap_err();
    assert!(
        error.starts_with("the advice wipes the last copy"),
        "{error}"
    );
}

#[test]
#[ignore = "takes minutes: run `cargo xtask operator`"]
fn search() {
    let length = Duration::from_secs(60 * crate::number("RAFTBARE_OPERATOR_MINUTES", 10));
    let first = crate::number("RAFTBARE_SEED", 0);
    let (start, seeds) = (Instant::now(), AtomicU64::new(first));
    let (counts, failed) = (Counts::default(), Mutex::new(Vec::new()));
    let next =
        || Some(seeds.fetch_add(1, Relaxed)).filter(|it| *it == first || start.elapsed() < length);
    let work = || {
        while let Some(seed) = next() {
            let rerun =
                format!("RAFTBARE_SEED={seed} RAFTBARE_OPERATOR_MINUTES=0 cargo xtask operator");
            match panic::catch_unwind(|| expect_healing(&Story::of_seed(seed), &rerun)) {
                Ok(followed) => {
                    counts.add(&followed);
                    println!(
                        "{:.0?} of {length:?}: seed {seed} is healed in {} steps",
                        start.elapsed(),
                        followed.len()
                    );
                }
                Err(_) => failed.lock().unwrap().push(seed),
            }
        }
    };
    thread::scope(|scope| {
        (0..crate::number("RAFTBARE_OPERATOR_WORKERS", WORKERS))
            .for_each(|_| drop(scope.spawn(work)));
    });
    println!("{:?}", counts.0.lock().unwrap());
    let failed = failed.into_inner().unwrap();
    assert!(failed.is_empty(), "these seeds have failed: {failed:?}");
}

/// How often each kind of remedy was followed.
#[derive(Default)]
struct Counts(Mutex<BTreeMap<String, u32>>);

impl Counts {
    fn add(&self, followed: &[Remedy]) {
        for remedy in followed {
            let action = serde_json::json!(remedy)["action"]
                .as_str()
                .unwrap()
                .to_owned();
            *self.0.lock().unwrap().entry(action).or_default() += 1;
        }
    }
}

fn expect_healing(story: &Story, name: &str) -> Vec<Remedy> {
    let mut site = Site::new(story.setup);
    site.note(format_args!("{name}\n{story:?}"));
    play(&mut site, &story.rounds, |_| ()).unwrap_or_else(|error| {
        site.note(&error);
        panic!("{error} ({name})")
    })
}

/// Bootstraps a cluster, and plays the rounds. Returns the remedies that were followed, or the violated property.
fn play(
    site: &mut Site,
    rounds: &[Vec<Fault>],
    tamper: fn(&mut Advice),
) -> Result<Vec<Remedy>, String> {
    HOSTS.for_each(|host| site.start(host));
    site.allows_bootstrap = false;
    wait::blocking("the cluster bootstraps", || {
        site.poll();
        checks::is_healed(site).unwrap().then_some(())
    });
    let mut followed = Vec::new();
    for faults in rounds {
        site.tidy_up();
        site.history.backup = wait::blocking("a backup is written", || {
            let file = format!("backup-{}", site.serial());
            site.run(1, &format!("raftbare-ctl backup {file}"))
                .ok()
                .map(|_| file)
        });
        faults.iter().for_each(|fault| inject::inject(site, *fault));
        followed.extend(Operator::new(site, tamper).heal()?);
    }
    Ok(followed)
}
