//! Exhaustive searches of two servers and a witness within small bounds, and the deliberate bugs around a witness.
//!
//! These searches start with new nodes and delay any number of messages. `grant.rs` has those that commit under a grant.

use raftbare_explore::bounds::{Bounds, disks};
use raftbare_explore::explorer::Explorer;
use raftbare_explore::trace;
use raftbare_explore::witness::WitnessFlaw;

/// Only server 1 can lead term 1, which leaves out mirror images.
const FIRST_TERM_IS_TAKEN: &str = "restart 1,3 t0 vote - snapshot {1,2,3} log 0/0[]\n\
                                   restart 2 t1 vote 1 snapshot {1,2,3} log 0/0[]";

/// The witness steps in at the first timeout of a leader, so two timeouts reach a commit with it, and three an election
/// after that.
fn bounds(max_term: u64, timeouts: u8, change: impl FnOnce(&mut Bounds)) -> Bounds {
    let mut bounds = Bounds {
        has_witness: true,
        max_term,
        timeouts,
        ..Bounds::default()
    };
    change(&mut bounds);
    bounds
}

pub(crate) fn is_long() -> bool {
    std::env::var_os("RAFTBARE_LONG").is_some()
}

#[test]
fn no_state_breaks_a_guarantee_or_keeps_a_server_from_taking_over() {
    let mut all = vec![
        bounds(2, 2, |it| it.crashes = 2),
        bounds(2, 2, |it| (it.crashes, it.has_async_storage) = (1, true)),
        bounds(2, 3, |it| {
            it.disks = disks(FIRST_TERM_IS_TAKEN).expect("a start");
        }),
        bounds(1, 2, |it| it.commands = 1),
        bounds(1, 2, |it| it.snapshots = 1),
        bounds(2, 2, |it| it.is_stable = true),
    ];
    if is_long() {
        all.extend([
            bounds(2, 3, |it| it.crashes = 1),
            bounds(1, 2, |it| (it.commands, it.crashes) = (1, 1)),
            bounds(1, 2, |it| (it.commands, it.has_async_storage) = (1, true)),
            bounds(1, 2, |it| it.reads = 1),
        ]);
    }
    for bounds in all {
        let report = Explorer::new(bounds.clone()).run(usize::MAX, |_| {});
        let report = report.unwrap_or_else(|found| {
            let script = trace::script(&bounds, &found.path);
            panic!("{}\n{script}", found.violation)
        });
        println!("{bounds}: {report}");
        assert!(report.is_complete && report.states > 1_000);
    }
}

#[test]
fn every_flaw_is_found_as_the_harm_that_it_does() {
    let crash = bounds(1, 2, |it| it.crashes = 1);
    let slow_disk = bounds(1, 2, |it| it.has_async_storage = true);
    let flaws = [
        (
            WitnessFlaw::PositionsAtOnce,
            &crash,
            "The other server can take over",
        ),
        (
            WitnessFlaw::PositionsBeforeOwnDisk,
            &slow_disk,
            "Own disk first",
        ),
        (WitnessFlaw::VotesBeforeStoring, &crash, "Election Safety"),
        (WitnessFlaw::LosesNewestRecord, &crash, "Election Safety"),
        (
            WitnessFlaw::AcknowledgesBeforeStoring,
            &crash,
            "Committed is stored",
        ),
    ];
    for (flaw, correct, property) in flaws {
        let flawed = Bounds {
            witness_flaw: Some(flaw),
            ..correct.clone()
        };
        let found = Explorer::new(flawed).run(usize::MAX, |_| {});
        let found = found.expect_err("the flaw is within the bounds");
        let (steps, states) = (found.path.len(), found.report.states);
        println!(
            "{flaw:?}: {steps} steps, {states} states: {}",
            found.violation
        );
        assert_eq!(found.violation.property, property, "{flaw:?}");
        // The bug is the cause: without it, no violation is found this early.
        let verdict = Explorer::new(correct.clone()).run(states, |_| {});
        assert!(verdict.is_ok(), "{flaw:?}: {verdict:?}");
    }
}
