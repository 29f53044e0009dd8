//! "A server can be elected": the clusters that violate it, and a search for each exception.

use raftbare_explore::bounds::{Bounds, Opening};
use raftbare_explore::exception::Exception;
use raftbare_explore::explorer::Explorer;
use raftbare_explore::trace;
use raftbare_sim::script::Script;

use crate::grant::{MAX_STATES, after, search};
use crate::ids;

/// Expects a state in which no server can be elected during this outage. Returns the script that leads there.
#[track_caller]
fn find_deadlock(bounds: &Bounds, outage: &str) -> String {
    let found = Explorer::new(bounds.clone()).run(MAX_STATES, |_| {});
    let found = found.expect_err("a violation is within the bounds");
    let (violation, script) = (&found.violation, trace::script(bounds, &found.path));
    println!("{bounds}: {} states: {violation}", found.report.states);
    assert_eq!(violation.property, "A server can be elected", "{script}");
    assert!(violation.detail.starts_with(outage), "{script}");
    script
}

/// Expects that the search passes only because of this exception.
#[track_caller]
fn assert_needs(exception: Exception, mut bounds: Bounds, outage: &str) {
    search(&bounds, &[]);
    bounds.denied_exception = Some(exception);
    find_deadlock(&bounds, outage);
}

/// Searches in which a leader loses an entry that it has sent, and then needs the vote of a server that never leads.
fn power_cuts() -> [Bounds; 2] {
    let one_may_lead = Bounds {
        max_term: 1,
        timeouts: 2,
        crashes: 1,
        never_leads: ids(&[2, 3]),
        ..Bounds::default()
    };
    let removal = Bounds {
        timeouts: 1,
        changes: 1,
        target: ids(&[1, 2]),
        never_leads: ids(&[2]),
        ..one_may_lead.clone()
    };
    [one_may_lead, removal]
}

#[test]
fn never_leads_can_block_all_elections_with_all_nodes_up() {
    for bounds in power_cuts() {
        let script = find_deadlock(&bounds, "with all nodes up");
        assert!(script.contains("crash "), "{script}");
        let script = script + "timeout 2\nexpect 2 follower\n";
        let played = Script::parse(&script).expect("it is a script").play();
        played.unwrap_or_else(|failure| panic!("{failure}\n{script}"));
    }
}

#[test]
fn a_campaign_delay_blocks_no_majority() {
    for mut bounds in power_cuts() {
        bounds.leads_last = std::mem::take(&mut bounds.never_leads);
        search(&bounds, &[]);
    }
}

#[test]
fn a_server_that_never_leads_can_block_the_successor_of_a_failed_leader() {
    let bounds = Bounds {
        timeouts: 1,
        never_leads: ids(&[3]),
        ..Bounds::default()
    };
    assert_needs(Exception::WinnerNeverLeads, bounds, "with 1 down");
}

#[test]
fn a_witness_that_is_ahead_waits_for_the_failed_leader() {
    let bounds = after(Opening::Leader, &[], |it| {
        (it.timeouts, it.commands) = (1, 1);
    });
    assert_needs(Exception::WitnessIsAhead, bounds, "with 1 down");
}

/// Changes under a grant, at a leader whose disk can lack entries that it has sent.
fn change_under_grant(targets: &[&[u64]]) -> Bounds {
    after(Opening::Grant, targets, |it| {
        (it.commands, it.has_async_storage, it.delayed) = (1, true, Some(0));
    })
}

#[test]
fn a_third_server_can_block_the_holder_of_a_grant() {
    let bounds = change_under_grant(&[&[1, 2, 3, 4]]);
    assert_needs(Exception::GrantHolderIsBehind, bounds, "with 4 down");
}

#[test]
fn one_change_from_a_witness_to_a_second_server_can_block_all_elections() {
    let bounds = change_under_grant(&[&[1, 3], &[1, 4]]);
    let exception = Exception::OnlyServerChangesSeveralVoters;
    assert_needs(exception, bounds, "with all nodes up");
}

#[test]
fn a_leader_that_removes_itself_under_a_grant_can_block_all_elections() {
    let bounds = change_under_grant(&[&[2, 3]]);
    assert_needs(Exception::LeaderRemovesItself, bounds, "with all nodes up");
}
