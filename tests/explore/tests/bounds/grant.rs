//! Searches that commit under a grant: with elections, with membership changes, and with `recover`.
//!
//! Each search names the milestones that it must reach, and must be complete within its bounds. `--nocapture` prints the
//! bounds and the size of each search.

use raftbare_explore::bounds::{Bounds, Opening};
use raftbare_explore::explorer::{Explorer, Report};
use raftbare_explore::trace;
use raftbare_explore::witness::Milestone::{
    self, CommandAfterDismissal, CommandUnderGrant, CommitAfterDismissal, Config, ConfigUnderGrant,
    GrantEnded, LaterLeader, ReadAfterDismissal,
};
use raftbare_explore::witness::WitnessFlaw;

use crate::witness::is_long;

/// A search that outgrows this fails as incomplete, before it exhausts the memory.
pub(crate) const MAX_STATES: usize = 4_000_000;

const GRANT: Milestone = Milestone::Grant {
    witness: 3,
    leader: 1,
};
const REMOVE_SERVER: &[&[u64]] = &[&[1, 3]];
const REPLACE_SERVER: &[&[u64]] = &[&[1, 3], &[1, 3, 4]];

/// One term and one delayed message, unless `change` allows more.
pub(crate) fn after(
    opening: Opening,
    targets: &[&[u64]],
    change: impl FnOnce(&mut Bounds),
) -> Bounds {
    let mut bounds = Bounds {
        opening: Some(opening),
        delayed: Some(1),
        max_term: 1,
        ..Bounds::with_witness(targets)
    };
    change(&mut bounds);
    bounds
}

/// Allows a second term, and a crash, after which the old leader can win it too.
fn with_election(bounds: Bounds) -> Bounds {
    Bounds {
        max_term: 2,
        timeouts: bounds.timeouts + 1,
        crashes: 1,
        ..bounds
    }
}

fn with_recover(bounds: Bounds) -> Bounds {
    Bounds {
        recovers: true,
        ..bounds
    }
}

/// Chooses a bound for the normal or the long run.
fn size(normal: u8, long: u8) -> u8 {
    if is_long() { long } else { normal }
}

fn under_grant(configs: &[&str]) -> Vec<Milestone> {
    configs
        .iter()
        .map(|&it| ConfigUnderGrant(it.into()))
        .collect()
}

#[track_caller]
pub(crate) fn search(bounds: &Bounds, milestones: &[Milestone]) -> Report {
    let report = Explorer::new(bounds.clone()).run(MAX_STATES, |_| {});
    let report = report.unwrap_or_else(|found| {
        let script = trace::script(bounds, &found.path);
        panic!("{bounds}: {}\n{script}", found.violation)
    });
    println!("{bounds}: {report}");
    assert!(report.is_complete, "the search is incomplete");
    for milestone in milestones {
        assert!(
            report.reached.contains(milestone),
            "{milestone:?} is not reached"
        );
    }
    report
}

#[track_caller]
fn violated_property(bounds: &Bounds) -> &'static str {
    let found = Explorer::new(bounds.clone()).run(MAX_STATES, |_| {});
    let found = found.expect_err("a violation is within the bounds");
    let (flaw, states) = (bounds.witness_flaw, found.report.states);
    println!("{flaw:?}: {states} states: {}", found.violation);
    found.violation.property
}

#[test]
fn a_grant_begins_and_ends_safely() {
    let all = [
        after(Opening::Leader, &[], |it| {
            (it.timeouts, it.commands, it.delayed) = (1, 3, Some(size(1, 2)));
        }),
        after(Opening::Position, &[], |it| {
            (it.commands, it.delayed) = (2, None);
        }),
        after(Opening::Position, &[], |it| {
            (it.commands, it.crashes, it.has_async_storage) = (2, 1, true);
            it.delayed = Some(size(1, 2));
        }),
        after(Opening::Position, &[], |it| {
            (it.commands, it.duplicates, it.waits) = (2, 1, size(0, 1));
        }),
        after(Opening::Position, &[], |it| {
            (it.commands, it.snapshots) = (2, 1);
        }),
    ];
    for bounds in all {
        search(&bounds, &[GRANT, CommandUnderGrant, GrantEnded]);
    }
}

#[test]
fn later_leaders_have_the_commits_of_a_grant() {
    let mut bounds = with_election(after(Opening::Grant, &[], |it| {
        (it.commands, it.steps_down, it.delayed) = (1, true, Some(2));
    }));
    let milestones = [CommandUnderGrant, LaterLeader(1), LaterLeader(2)];
    search(&bounds, &milestones);
    if is_long() {
        (bounds.max_term, bounds.timeouts, bounds.delayed) = (3, 2, Some(1));
        search(&bounds, &milestones);
    }
}

#[test]
fn the_limit_can_change_at_any_time() {
    let bounds = after(Opening::Position, &[], |it| {
        (it.commands, it.limits) = (2, size(2, 3));
    });
    search(&bounds, &[GRANT, CommandUnderGrant, GrantEnded]);
}

/// With a limit, positions can decrease. A grant must still be above the calls that the leader has forgotten.
#[test]
fn the_witnesses_can_be_set_again_at_any_time() {
    let bounds = after(Opening::Leader, &[], |it| {
        (it.timeouts, it.commands, it.limits) = (1, size(2, 3), 2);
        (it.resets_witnesses, it.delayed) = (true, Some(0));
    });
    search(&bounds, &[GRANT, GrantEnded]);
    let bounds = after(Opening::Position, &[], |it| {
        (it.commands, it.resets_witnesses) = (2, true);
    });
    search(&bounds, &[GRANT, CommandUnderGrant, GrantEnded]);
}

#[test]
fn a_server_is_removed_and_another_is_added_under_a_grant() {
    let configs = under_grant(&["{1,2,3}->{1,3}", "{1,3}", "{1,3}->{1,3,4}", "{1,3,4}"]);
    let bounds = after(Opening::Grant, REPLACE_SERVER, |it| it.commands = 1);
    search(
        &bounds,
        &[&configs[..], &[CommandUnderGrant, GrantEnded]].concat(),
    );
    let mut bounds = with_election(after(Opening::Grant, REPLACE_SERVER, |_| {}));
    bounds.crashes = size(0, 1);
    search(&bounds, &[&configs[..], &[LaterLeader(4)]].concat());
}

#[test]
fn a_third_server_is_added_under_a_grant() {
    let bounds = after(Opening::Grant, &[&[1, 2, 3, 4]], |it| it.timeouts = 1);
    search(&bounds, &under_grant(&["{1,2,3}->{1,2,3,4}", "{1,2,3,4}"]));
}

/// Server 2 can be elected in the joint configuration. A grant that outlasts its removal would block server 1.
#[test]
fn a_leader_that_finishes_its_own_removal_leaves_a_successor() {
    let bounds = with_election(after(Opening::Leader, REMOVE_SERVER, |it| it.timeouts = 1));
    search(&bounds, &[GRANT, Config("{1,3}".into())]);
}

#[test]
fn a_witness_with_a_grant_is_replaced() {
    let new_grant = Milestone::Grant {
        witness: 5,
        leader: 1,
    };
    let milestones = [Config("{1,2,5}".into()), new_grant];
    let mut in_turn = with_election(after(Opening::Grant, &[&[1, 2], &[1, 2, 5]], |_| {}));
    in_turn.crashes = size(0, 1);
    search(&in_turn, &milestones);
    if is_long() {
        let at_once = after(Opening::Grant, &[&[1, 2, 5]], |it| {
            (it.timeouts, it.commands) = (1, 1);
        });
        search(&at_once, &[&milestones[..], &[CommandUnderGrant]].concat());
    }
}

#[test]
fn recover_fences_the_old_leader_and_succeeds_on_one_server() {
    let writes = [
        CommandUnderGrant,
        CommandAfterDismissal,
        CommitAfterDismissal,
    ];
    let all = [
        (
            after(Opening::Position, &[], |it| {
                (it.commands, it.crashes) = (size(2, 3), 1);
            }),
            GRANT,
        ),
        (
            after(Opening::Grant, &[], |it| {
                (it.commands, it.reads) = (size(1, 2), 1);
            }),
            ReadAfterDismissal,
        ),
        (
            after(Opening::Grant, &[], |it| {
                (it.commands, it.limits) = (2, size(1, 2));
            }),
            GrantEnded,
        ),
        (
            after(Opening::Grant, &[], |it| {
                (it.commands, it.has_async_storage) = (2, true);
            }),
            GrantEnded,
        ),
        (
            after(Opening::Grant, REMOVE_SERVER, |it| it.commands = 1),
            ConfigUnderGrant("{1,3}".into()),
        ),
        (
            with_election(after(Opening::Grant, &[], |it| {
                (it.commands, it.reads) = (1, size(0, 1));
            })),
            LaterLeader(2),
        ),
    ];
    for (bounds, milestone) in all {
        search(&with_recover(bounds), &[&writes[..], &[milestone]].concat());
    }
}

/// The witness guide states this limit: server 2 does not know that server 4 has replaced it.
#[test]
fn recover_cannot_fence_servers_that_are_a_majority() {
    let bounds = with_recover(after(Opening::Grant, REPLACE_SERVER, |it| it.commands = 1));
    assert_eq!(violated_property(&bounds), "The old leader is fenced");
}

#[test]
fn neither_the_opening_nor_a_stored_position_counts_as_a_commit_under_a_grant() {
    let idle = search(&after(Opening::Grant, &[], |_| {}), &[]);
    assert!(idle.reached.is_empty());
    let request = search(
        &after(Opening::Position, &[], |it| it.commands = 1),
        &[GRANT],
    );
    assert!(!request.reached.contains(&CommandUnderGrant));
}

#[test]
fn every_flaw_of_a_grant_is_found() {
    let write = after(Opening::Grant, &[], |it| (it.commands, it.crashes) = (1, 1));
    let writes = after(Opening::Position, &[], |it| {
        (it.commands, it.crashes) = (2, 1);
    });
    let late = after(Opening::Leader, &[], |it| {
        (it.timeouts, it.commands, it.duplicates) = (1, 3, 1);
    });
    let replace = after(Opening::Grant, REPLACE_SERVER, |it| it.commands = 1);
    let fenced_write = with_recover(after(Opening::Grant, &[], |it| it.commands = 1));
    let fenced_read = with_recover(after(Opening::Grant, &[], |it| it.reads = 1));
    let restart = with_recover(write.clone());
    let (fenced, only_one) = ("The old leader is fenced", "Only one server is recovered");
    let stored = "Acknowledged is stored";
    let flaws = [
        (WitnessFlaw::GrantOutlivesRecover, &fenced_write, fenced),
        (WitnessFlaw::GrantOutlivesRecover, &fenced_read, fenced),
        (WitnessFlaw::ForgetsDismissal, &restart, only_one),
        (WitnessFlaw::DismissalNamesNoServer, &restart, only_one),
        (WitnessFlaw::ForgetsGrant, &write, stored),
        (
            WitnessFlaw::CountsOldReply,
            &writes,
            "Answered before counted",
        ),
        (WitnessFlaw::EndsGrantAtItsStart, &write, stored),
        (
            WitnessFlaw::LateCallEndsGrant,
            &late,
            "No vote without the commits",
        ),
        (
            WitnessFlaw::GrantIgnoresNewServer,
            &replace,
            "No vote without the commits",
        ),
    ];
    for (flaw, correct, property) in flaws {
        let flawed = Bounds {
            witness_flaw: Some(flaw),
            ..correct.clone()
        };
        assert_eq!(violated_property(&flawed), property, "{flaw:?}");
        search(correct, &[]);
    }
}
