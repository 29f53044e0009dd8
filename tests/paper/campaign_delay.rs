//! A voter that sits out some timeouts before it campaigns: all else is as the paper has it.

use raftbare::Node;
use raftbare_tests::values::{
    append_call, at, campaign_now, commands, drain, follower, id, pre_vote_call, stable, vote,
    vote_call,
};

/// Ends at 1/4.
const LOG: &str = "snapshot {1,2,3} log 0/0[term(1) cmd*3]";

fn delayed(mut node: Node, timeouts: u8) -> Node {
    let mut options = *node.options();
    options.campaign_delay = timeouts;
    node.set_options(options);
    node
}

/// Fires the timer until the node asks for votes. Returns the number of timeouts before that one.
fn timeouts_sat_out(node: &mut Node) -> usize {
    let campaigns = |_: &usize| {
        drain(node);
        node.handle_election_timeout();
        node.actions().broadcast_message.is_some()
    };
    (0..1_000).find(campaigns).expect("it campaigns")
}

#[test]
fn a_node_waits_for_each_campaign_delay_once() {
    let plain = follower(1, 2, None, LOG);
    for timeouts in 0..=u8::MAX {
        for node in [plain.clone(), stable(plain.clone(), 8)] {
            let mut node = delayed(node, timeouts);
            assert_eq!(timeouts_sat_out(&mut node), usize::from(timeouts));
            assert_eq!(timeouts_sat_out(&mut node), 0);
        }
    }
}

#[test]
fn a_leader_restarts_the_delay_also_if_a_new_term_follows() {
    for has_new_term in [false, true] {
        let mut node = delayed(follower(1, 2, None, LOG), 3);
        node.handle_election_timeout();
        node.handle_message(append_call(2, 2, 1, 0, commands(at(1, 4), 0)));
        if has_new_term {
            node.handle_message(vote_call(3, 3, 1, at(1, 4)));
        }
        assert_eq!(timeouts_sat_out(&mut node), 3);
    }
}

#[test]
fn its_own_leadership_restarts_the_delay() {
    let mut node = delayed(follower(1, 2, None, LOG), 3);
    timeouts_sat_out(&mut node);
    node.handle_message(vote(2, 3, 1));
    assert!(node.role().is_leader());
    node.handle_message(vote(2, 4, 1));
    assert_eq!(timeouts_sat_out(&mut node), 3);
}

#[test]
fn candidates_that_do_not_win_do_not_restart_the_delay() {
    let mut node = delayed(follower(1, 2, None, LOG), 3);
    node.handle_election_timeout();
    node.handle_message(vote_call(2, 3, 1, at(1, 3)));
    node.handle_election_timeout();
    node.handle_message(vote_call(3, 4, 1, at(1, 4)));
    assert_eq!(node.voted_for(), Some(id(3)));
    assert_eq!(timeouts_sat_out(&mut node), 1);
}

#[test]
fn it_grants_pre_votes_from_its_first_timeout_on() {
    let mut node = delayed(stable(follower(1, 2, None, LOG), 8), 3);
    node.handle_message(append_call(2, 2, 1, 0, commands(at(1, 4), 0)));
    node.handle_election_timeout();
    drain(&mut node);
    node.handle_message(pre_vote_call(3, 3, 1, at(1, 4)));
    assert!(node.role().is_follower());
    assert!(node.actions().send_messages.contains_key(&id(3)));
}

#[test]
fn the_only_voter_and_the_target_of_a_transfer_do_not_wait() {
    let alone = "snapshot {1} log 0/0[term(1) cmd*3]";
    let mut node = delayed(follower(1, 2, None, alone), 3);
    node.handle_election_timeout();
    assert!(node.role().is_leader());

    let mut node = delayed(follower(1, 2, None, LOG), 3);
    node.handle_message(append_call(2, 2, 1, 0, commands(at(1, 4), 0)));
    node.handle_message(campaign_now(2, 2, 2, at(1, 4)));
    assert!(node.role().is_candidate());
    assert_eq!(timeouts_sat_out(&mut node), 0);
}

#[test]
fn nodes_that_return_after_an_outage_still_go_first() {
    let grant = |node: &mut Node| {
        let call = node.actions().broadcast_message.clone().expect("it asks");
        let mut voter = follower(2, 2, None, LOG);
        voter.handle_message(call);
        node.handle_message(voter.actions().send_messages[&id(1)].clone());
    };
    let mut node = delayed(stable(follower(1, 2, None, LOG), 8), 3);
    assert_eq!(timeouts_sat_out(&mut node), 3);
    assert_eq!(timeouts_sat_out(&mut node), 0);
    grant(&mut node);
    assert_eq!(node.current_term().get(), 2);
    assert_eq!(timeouts_sat_out(&mut node), 3);
    grant(&mut node);
    assert_eq!(node.current_term().get(), 3);
}
