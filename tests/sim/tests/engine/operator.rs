//! A simulated operator follows the remedies of `raftbare-server` literally, during and after random faults.
//!
//! The engines, the witness, the checks of the handshake, the table of remedies and the doctor's rules are the product's.
//! What a server does with sockets and files is modelled in `links`, `status` and `offline`. The servers have explicit node
//! IDs, and do not bootstrap again.
//!
//! `RAFTBARE_SEED=7` or `RAFTBARE_SEEDS=100..200` selects seeds. `RAFTBARE_LONG=1` runs 10,000.

mod actions;
mod binary_checks;
mod clients;
mod coverage;
mod data_checks;
mod faults;
mod health;
mod ledger;
mod links;
mod offline;
mod person;
mod planted;
mod status;
mod world;

use std::any::Any;
use std::io::{Write as _, stderr};
use std::panic::{AssertUnwindSafe, catch_unwind};

use coverage::{Check, Coverage};
use planted::Planted;
use world::World;

use crate::seeds::{seeds_or, selected_seeds};

/// After the last fault, the operator asks for advice at most this often.
const MAX_ROUNDS: usize = 30;

/// Returns the world at its end, and the number of rounds after the last fault, or the check that has failed.
fn run(seed: u64, planted: Option<Planted>) -> (World, Result<usize, String>) {
    let mut world = World::new(seed, planted);
    let result = catch_unwind(AssertUnwindSafe(|| {
        world.bootstrap();
        while world.faults_left > 0 {
            world.inject_fault();
            world.pause();
            if world.chance(300) {
                world.follow_advice();
            }
        }
        let rounds = (1..=MAX_ROUNDS).find(|_| {
            world.pass(2_000);
            !world.follow_advice() && world.illness().is_none()
        });
        if rounds.is_none() && world.has_only_a_damaged_copy() {
            world.checked.insert(Check::OnlyADamagedCopy);
            return 0;
        }
        rounds.unwrap_or_else(|| panic!("the remedies do not heal: {:?}", world.illness()))
    }));
    (world, result.map_err(|it| message(&*it)))
}

fn message(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(ToString::to_string);
    text.or_else(|| panic.downcast_ref().cloned())
        .unwrap_or_default()
}

/// The number of seeds outside a long run. They must find each planted fault.
const SHORT_RUN_SEEDS: u64 = 500;

#[test]
fn following_the_remedies_is_safe_and_heals() {
    let count = std::env::var_os("RAFTBARE_LONG").map_or(SHORT_RUN_SEEDS, |_| 10_000);
    let seeds = seeds_or(0..count);
    let (mut coverage, mut failures, mut most_rounds) = (Coverage::default(), Vec::new(), 0);
    for seed in seeds.clone() {
        let (world, result) = run(seed, None);
        coverage.add(&world.followed, &world.checked);
        match result {
            Ok(rounds) => most_rounds = most_rounds.max(rounds),
            Err(failure) => {
                if failures.is_empty() {
                    println!("The story of seed {seed}:\n{}", world.story());
                }
                failures.push(format!("seed {seed}: {failure}"));
            }
        }
        if seed % 1_000 == 999 && seed + 1 < seeds.end {
            // The test harness captures only the print macros.
            let _ = writeln!(
                stderr(),
                "operator: {} of {} seeds, {} failed",
                seed + 1,
                seeds.end,
                failures.len()
            );
        }
    }
    println!("At most {most_rounds} rounds. {coverage:?}");
    assert!(
        failures.is_empty(),
        "{}\nTo repeat one: RAFTBARE_SEED=<seed> cargo test -p raftbare-sim --test engine following_the_remedies",
        failures.join("\n")
    );
    if selected_seeds().is_none() {
        coverage.assert_complete();
    }
}

fn assert_found(planted: Planted, check: &str) {
    let applies = |seed| {
        planted != Planted::GrantOutlivesRecover || World::new(seed, None).setup.servers == 2
    };
    let fails = |seed: &u64| {
        applies(*seed)
            && run(*seed, Some(planted))
                .1
                .is_err_and(|it| it.contains(check))
    };
    let seed = (0..SHORT_RUN_SEEDS)
        .find(fails)
        .expect("no seed finds the planted fault");
    println!("seed {seed} finds {planted:?}");
    assert_eq!(run(seed, None).1.err(), None, "the seed fails anyway");
}

#[test]
fn advice_to_wipe_the_side_with_the_data_is_found() {
    assert_found(Planted::WipeTheOtherSide, "the last copy");
}

#[test]
fn an_automatic_skip_without_evidence_is_found() {
    assert_found(Planted::SkipWithoutEvidence, "lacks the acknowledged write");
}

#[test]
fn a_grant_that_outlives_recover_is_found() {
    assert_found(Planted::GrantOutlivesRecover, "was fenced");
}

#[test]
fn a_seed_reproduces_its_run() {
    for seed in seeds_or(0..5) {
        assert_eq!(run(seed, None).0.story(), run(seed, None).0.story());
    }
}
