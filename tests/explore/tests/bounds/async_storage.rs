//! Exhaustive searches with asynchronous storage and with disks that lose data, and the deliberate bugs of such storage.

use raftbare_explore::bounds::{Bounds, disks};
use raftbare_explore::explorer::Explorer;
use raftbare_explore::trace;
use raftbare_sim::server::AsyncStorageFlaw;

/// Three new servers, one of which may become the leader of term 1.
fn base() -> Bounds {
    Bounds {
        has_async_storage: true,
        max_term: 1,
        timeouts: 1,
        ..Bounds::default()
    }
}

/// Searches each of these bounds exhaustively. Returns the total number of states.
fn explore(all: impl IntoIterator<Item = Bounds>) -> usize {
    let mut states = 0;
    for bounds in all {
        let report = Explorer::new(bounds.clone()).run(usize::MAX, |_| {});
        let report = report.unwrap_or_else(|found| {
            let script = trace::script(&bounds, &found.path);
            panic!("{}\n{script}", found.violation)
        });
        println!("{bounds}: {report}");
        assert!(report.is_complete);
        states += report.states;
    }
    states
}

/// A change to the voters 1 and 2 is in progress: server 3 does not know of it yet, and all three are voters.
const JOINT: &str = "restart 1,2 t1 vote 1 snapshot {1,2,3} log 0/0[term(1) config({1,2,3}->{1,2})]\n\
                     restart 3 t1 vote 1 snapshot {1,2,3} log 0/0[term(1)]";

/// Server 3 has an entry that the others lack, and that the next leader overwrites.
const CONFLICT: &str = "restart 1,2 t2 vote - snapshot {1,2,3} log 0/0[term(1)]\n\
                        restart 3 t2 vote 3 snapshot {1,2,3} log 0/0[term(1) term(2)]";

#[test]
fn thesis_10_2_1_no_state_with_async_storage_breaks_a_guarantee() {
    let states = explore([
        Bounds {
            max_term: 2,
            timeouts: 2,
            ..base()
        },
        Bounds {
            commands: 1,
            crashes: 1,
            ..base()
        },
        Bounds {
            disks: disks(CONFLICT).expect("a start"),
            max_term: 3,
            crashes: 1,
            duplicates: 1,
            ..base()
        },
        Bounds {
            disks: disks(JOINT).expect("a start"),
            max_term: 2,
            crashes: 1,
            is_stable: true,
            ..base()
        },
        Bounds {
            disks: disks(JOINT).expect("a start"),
            max_term: 2,
            timeouts: 2,
            is_stable: true,
            ..base()
        },
    ]);
    assert!(states >= 2_600_000, "{states}");
}

#[test]
fn thesis_3_8_no_state_with_lost_data_breaks_a_guarantee_of_their_leader() {
    let forgets = Bounds {
        crashes: 1,
        forgets: true,
        ..base()
    };
    let states = explore([
        forgets.clone(),
        Bounds {
            has_async_storage: false,
            commands: 1,
            ..forgets.clone()
        },
        Bounds {
            has_async_storage: false,
            timeouts: 2,
            ..forgets
        },
    ]);
    assert!(states >= 300_000, "{states}");
}

/// The smallest bounds in which the bug shows.
fn bounds(flaw: AsyncStorageFlaw) -> Bounds {
    let base = Bounds {
        async_storage_flaw: Some(flaw),
        ..base()
    };
    match flaw {
        AsyncStorageFlaw::LogReportedEarly | AsyncStorageFlaw::HardStateReportedEarly => base,
        AsyncStorageFlaw::WritesOutOfOrder => Bounds {
            commands: 1,
            ..base
        },
        AsyncStorageFlaw::ReportedByIndex => Bounds {
            disks: disks(CONFLICT).expect("a start"),
            max_term: 3,
            duplicates: 1,
            ..base
        },
    }
}

#[test]
fn thesis_10_2_1_every_bug_of_async_storage_is_found() {
    for &flaw in AsyncStorageFlaw::ALL {
        let bounds = bounds(flaw);
        let found = Explorer::new(bounds.clone()).run(400_000, |_| {});
        let found = found.expect_err(&format!("{flaw:?} is not found"));
        let (steps, states) = (found.path.len(), found.report.states);
        println!(
            "{flaw:?}: {} in {steps} steps, {states} states",
            found.violation
        );
        // The bug is the cause: without it, no violation is found this early.
        let correct = Bounds {
            async_storage_flaw: None,
            ..bounds
        };
        let verdict = Explorer::new(correct).run(states, |_| {});
        assert!(verdict.is_ok(), "{flaw:?}: {verdict:?}");
    }
}
