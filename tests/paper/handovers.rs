//! thesis §3.10: how a leadership transfer succeeds in a cluster, and how it fails.
//!
//! The leader stops accepting proposals, brings the target's log up to date, and sends the target a *campaign request*
//! (`CampaignNow`, the thesis's `TimeoutNow`). The target then starts an election at once. A transfer that fails may cost time or an
//! election, but never safety.
//!
//! In each test, node 1 is the old leader. `nodes[0]` is node 1, and a leader's election timeout is its heartbeat timer.

use raftbare::{Message, MessageKind, Node, NodeOptions, StableLeadership};
use raftbare_tests::cluster::{run, run_with, sent};
use raftbare_tests::values::{
    append_call, append_reply, at, commands, drain, follower, id, leader, stable, take_events,
    term, vote, with_events, with_options,
};

const LOG: &str = "snapshot {1,2,3} log 0/0[term(1)]";

/// The node that receives the leadership, unless a test names another.
const TARGET: u64 = 2;
/// The node of a cluster of three that is neither the old leader nor the target.
const BYSTANDER: u64 = 3;

/// Returns nodes that report events. Node 1 leads in term 1, and has replicated its whole log.
fn cluster(size: u64, options: NodeOptions) -> Vec<Node> {
    let ids: Vec<_> = (1..=size).map(id).collect();
    let start = |&id| {
        with_events(with_options(Node::start(id), |node_options| {
            *node_options = options;
        }))
    };
    let mut nodes: Vec<_> = ids.iter().map(start).collect();
    nodes[0].create_cluster(&ids);
    run(&mut nodes, |_, _| true);
    heartbeat_round(&mut nodes);
    take_events(&mut nodes[0]);
    nodes
}

/// Returns options without stable leadership (pre-vote and check-quorum), and with it.
fn option_sets() -> [NodeOptions; 2] {
    let mut stable = NodeOptions::default();
    stable.stable_leadership = Some(StableLeadership::default());
    [NodeOptions::default(), stable]
}

/// Lets each leader send a heartbeat, and delivers all messages.
fn heartbeat_round(nodes: &mut [Node]) {
    for node in nodes.iter_mut().filter(|node| node.role().is_leader()) {
        node.handle_election_timeout();
    }
    run(nodes, |_, _| true);
}

fn is_campaign_request(message: &Message) -> bool {
    message.kind() == MessageKind::CampaignNow
}

/// This includes campaign requests, which are a kind of `RequestVoteCall`.
fn is_vote_request(message: &Message) -> bool {
    matches!(message, Message::RequestVoteCall { .. })
}

/// Takes all messages of node 1, and returns its only campaign request, which must be for [`TARGET`].
fn take_campaign_request(nodes: &mut [Node]) -> Message {
    let messages = sent(&mut nodes[..1]).into_iter();
    let mut requests = messages.filter(|(_, _, message)| is_campaign_request(message));
    let (_, to, request) = requests.next().expect("a campaign request");
    assert_eq!((to, requests.next()), (TARGET, None));
    request
}

/// Takes all messages of a node, and returns whether one is a campaign request.
fn sends_campaign_request(node: &mut Node) -> bool {
    let messages = sent(std::slice::from_mut(node));
    messages
        .iter()
        .any(|(_, _, message)| is_campaign_request(message))
}

/// Delivers the messages for `receiver`, and drops the others.
fn deliver_to(receiver: &mut Node, messages: Vec<(u64, u64, Message)>) {
    for (_, to, message) in messages {
        if to == receiver.id().get() {
            receiver.handle_message(message);
        }
    }
}

/// A transfer takes exactly one term, and the old leader reports it as done.
#[test]
fn thesis_3_10_leadership_passes_by_one_election() {
    for options in option_sets() {
        let mut nodes = cluster(5, options);
        nodes[0].propose_command(); // the target must get this entry before the campaign request
        assert!(nodes[0].transfer_leadership(id(4)));
        run(&mut nodes, |_, _| true);
        assert!(nodes[3].role().is_leader());
        assert!(nodes.iter().all(|node| node.current_term() == term(2)));
        assert_eq!(
            take_events(&mut nodes[0]),
            [
                "stepped down from t1: there is a higher term",
                "transfer to 4: done"
            ]
        );
        assert!(!nodes[3].propose_command().is_invalid());
    }
}

/// A voter grants the target its vote, even if it has just had a heartbeat from the old leader.
#[test]
fn thesis_3_10_heartbeats_that_arrive_while_the_target_campaigns_do_not_keep_it_from_winning() {
    for options in option_sets() {
        let mut nodes = cluster(3, options);
        nodes[0].transfer_leadership(id(TARGET));
        let request = take_campaign_request(&mut nodes);
        nodes[1].handle_message(request);
        let vote_requests = sent(&mut nodes[1..2]);
        nodes[0].handle_election_timeout();
        let heartbeats = sent(&mut nodes[..1]);
        let bystander = &mut nodes[2];
        deliver_to(bystander, heartbeats);
        drain(bystander);
        deliver_to(bystander, vote_requests);
        run(&mut nodes, |_, _| true);
        assert!(nodes[1].role().is_leader());
        assert_eq!(nodes[1].current_term(), term(2));
    }
}

/// The target can win without the old leader's vote. The old leader steps down by its next heartbeat at the latest.
#[test]
fn thesis_3_10_an_old_leader_that_misses_the_vote_request_steps_down_by_its_next_heartbeat() {
    for options in option_sets() {
        let mut nodes = cluster(3, options);
        nodes[0].transfer_leadership(id(TARGET));
        run_with(&mut nodes, |_, to, message| {
            to != 1 || !is_vote_request(message)
        });
        heartbeat_round(&mut nodes);
        assert!(nodes[1].role().is_leader() && nodes[0].role().is_follower());
        assert!(nodes.iter().all(|node| node.current_term() == term(2)));
    }
}

/// The leader repeats a lost campaign request after its next heartbeat.
#[test]
fn thesis_3_10_a_lost_campaign_request_costs_a_timeout_of_the_leader() {
    for options in option_sets() {
        let mut nodes = cluster(3, options);
        nodes[0].transfer_leadership(id(TARGET));
        run_with(&mut nodes, |_, _, message| !is_campaign_request(message));
        assert!(nodes[0].role().is_leader());
        heartbeat_round(&mut nodes);
        assert!(nodes[1].role().is_leader());
    }
}

/// A campaign request names the end of the leader's log. A target whose log has grown since then ignores the request.
#[test]
fn thesis_3_10_a_campaign_request_after_an_abort_and_a_new_proposal_is_ignored() {
    for options in option_sets() {
        let mut nodes = cluster(3, options);
        nodes[0].transfer_leadership(id(TARGET));
        let late = take_campaign_request(&mut nodes);
        assert!(nodes[0].abort_transfer());
        assert!(!nodes[0].propose_command().is_invalid());
        run(&mut nodes, |_, _| true);
        let before = nodes.clone();
        nodes[1].handle_message(late.clone());
        assert_eq!(nodes, before);
        heartbeat_round(&mut nodes);
        nodes[1].handle_message(late);
        assert!(nodes[1].actions().is_empty() && nodes[0].role().is_leader());
        assert_eq!(take_events(&mut nodes[0]), ["transfer to 2: aborted"]);
    }
}

/// An abort cannot recall a campaign request that was sent, so the target can still win the next term.
#[test]
fn thesis_3_10_a_campaign_request_in_flight_at_the_abort_causes_at_most_one_election() {
    for options in option_sets() {
        let mut nodes = cluster(3, options);
        nodes[0].transfer_leadership(id(TARGET));
        let late = take_campaign_request(&mut nodes);
        assert!(nodes[0].abort_transfer());
        nodes[1].handle_message(late);
        run(&mut nodes, |_, _| true);
        assert!(nodes[1].role().is_leader());
        assert!(nodes.iter().all(|node| node.current_term() == term(2)));
    }
}

/// A campaign request is valid only in its own term, so a duplicate changes nothing, whatever role the target has by then.
#[test]
fn thesis_3_10_a_duplicated_campaign_request_starts_no_second_election() {
    for options in option_sets() {
        let mut nodes = cluster(3, options);
        nodes[0].transfer_leadership(id(TARGET));
        let request = take_campaign_request(&mut nodes);
        nodes[1].handle_message(request.clone());
        let before = nodes[1].clone();
        nodes[1].handle_message(request.clone()); // as a candidate
        assert_eq!(nodes[1], before);
        run(&mut nodes, |_, _| true);
        let before = nodes[1].clone();
        nodes[1].handle_message(request.clone()); // as the leader
        assert_eq!(nodes[1], before);
        assert!(nodes[1].transfer_leadership(id(1)));
        run(&mut nodes, |_, _| true);
        let before = nodes[1].clone();
        nodes[1].handle_message(request); // as a follower, in a later term
        assert_eq!(nodes[1], before);
        assert!(nodes[0].role().is_leader());
    }
}

/// Why a target does not take over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Obstacle {
    /// The target gets no messages.
    Down,
    /// The target gets heartbeats, but never an entry.
    Lagging,
    /// The target has the option `never_leads`.
    NeverLeads,
    /// The target's storage never completes a write.
    StuckStorage,
}

/// The leader refuses proposals for `transfer_timeouts` heartbeats. Then it gives up the transfer, and commits again in the same term.
#[test]
fn thesis_3_10_a_transfer_to_a_target_that_does_not_take_over_costs_only_time() {
    for options in option_sets() {
        for obstacle in [
            Obstacle::Down,
            Obstacle::Lagging,
            Obstacle::NeverLeads,
            Obstacle::StuckStorage,
        ] {
            let mut nodes = cluster(3, options);
            match obstacle {
                Obstacle::NeverLeads => {
                    nodes[1] = with_options(nodes[1].clone(), |options| options.never_leads = true);
                }
                Obstacle::StuckStorage => {
                    nodes[1] = with_options(nodes[1].clone(), |options| {
                        options.asynchronous_storage = true;
                    });
                    nodes[0].propose_command(); // the write that never completes
                    run(&mut nodes, |_, _| true);
                }
                Obstacle::Down | Obstacle::Lagging => {}
            }
            let passes = |_, to, message: &Message| match message {
                _ if to != TARGET => true,
                Message::AppendEntriesCall { entries, .. } if obstacle == Obstacle::Lagging => {
                    entries.is_empty()
                }
                _ => obstacle != Obstacle::Down,
            };
            nodes[0].propose_command();
            run_with(&mut nodes, passes);
            assert!(nodes[0].transfer_leadership(id(TARGET)));
            for _ in 0..options.transfer_timeouts {
                assert!(nodes[0].propose_command().is_invalid(), "{obstacle:?}");
                nodes[0].handle_election_timeout();
                run_with(&mut nodes, passes);
            }
            assert_eq!(
                take_events(&mut nodes[0]),
                ["transfer to 2: timed out"],
                "{obstacle:?}"
            );
            let position = nodes[0].propose_command();
            assert_eq!(position.term, term(1), "{obstacle:?}");
            run_with(&mut nodes, passes);
            assert!(nodes[0].get_commit_status(position).is_committed());
            assert!(nodes.iter().all(|node| node.current_term() == term(1)));
        }
    }
}

/// A target that campaigns unheard has still raised its term. That term deposes the old leader, which can win the following term.
#[test]
fn thesis_3_10_a_target_whose_messages_are_lost_costs_one_election() {
    for options in option_sets() {
        let mut nodes = cluster(3, options);
        nodes[0].transfer_leadership(id(TARGET));
        run_with(&mut nodes, |from, _, _| from != TARGET);
        assert!(nodes[1].role().is_candidate() && nodes[0].role().is_leader());
        heartbeat_round(&mut nodes); // the target is reconnected, and replies with its higher term
        assert!(nodes[0].role().is_follower());
        nodes[0].handle_election_timeout();
        run(&mut nodes, |_, _| true);
        assert!(nodes[0].role().is_leader());
        assert!(nodes.iter().all(|node| node.current_term() == term(3)));
        let events = take_events(&mut nodes[0]);
        assert!(events.contains(&"transfer to 2: leadership lost".to_owned()));
    }
}

/// The leader sends the campaign request only when the target has the snapshot and all entries after it.
#[test]
fn thesis_3_10_a_target_far_behind_gets_the_snapshot_first() {
    let log = "snapshot {1,2,3} log 3/9[cmd]";
    let leader_term = 4;
    let snapshot_end = at(3, 9);
    // The command, and the entry of the leader's own term.
    let log_end = at(leader_term, 11);
    let mut node = leader(1, leader_term, log);
    // The target is before the snapshot.
    node.handle_message(append_reply(TARGET, leader_term, 2, at(1, 2)));
    assert!(node.transfer_leadership(id(TARGET)));
    let texts: Vec<_> = drain(&mut node).iter().map(ToString::to_string).collect();
    assert_eq!(texts, ["InstallSnapshot 2"]);
    node.handle_election_timeout(); // the heartbeat with sequence number 3
    drain(&mut node);
    node.handle_message(append_reply(TARGET, leader_term, 3, snapshot_end));
    assert!(!sends_campaign_request(&mut node));
    node.handle_message(append_reply(TARGET, leader_term, 4, log_end));
    assert!(sends_campaign_request(&mut node));
}

/// A transfer does not hold up a membership change: the leader still commits C_new, and the target has C_new before it campaigns.
#[test]
fn thesis_3_10_joint_consensus_is_left_during_a_transfer() {
    /// More than the membership change and the transfer need together.
    const ROUNDS: usize = 10;
    for options in option_sets() {
        // Node 4 replaces the bystander, or the old leader.
        for voters in [[1, 2, 4], [2, 3, 4]] {
            let mut nodes = cluster(3, options);
            nodes.push(with_options(Node::start(id(4)), |node_options| {
                *node_options = options;
            }));
            let add: Vec<_> = voters.into_iter().map(id).collect();
            let remove: Vec<_> = (1..=3)
                .filter(|voter| !voters.contains(voter))
                .map(id)
                .collect();
            let joint = nodes[0].config().to_joint_consensus(&add, &remove);
            assert!(!nodes[0].propose_config(joint).is_invalid());
            assert!(nodes[0].transfer_leadership(id(TARGET)));
            let mut requested_at = Vec::new();
            for _ in 0..ROUNDS {
                run_with(&mut nodes, |_, _, message| {
                    if let Message::RequestVoteCall { last_position, .. } = message
                        && is_campaign_request(message)
                    {
                        requested_at.push(*last_position);
                    }
                    true
                });
                heartbeat_round(&mut nodes);
            }
            let leader_of = |nodes: &[Node]| {
                let leader = nodes.iter().find(|node| node.role().is_leader());
                leader.map(|node| node.id().get())
            };
            if voters.contains(&1) {
                assert_eq!(leader_of(&nodes), Some(TARGET));
                let new_config_position = at(1, 4);
                assert_eq!(requested_at, [new_config_position]);
            } else {
                // The old leader has stepped down at the commit of C_new, before it could send a campaign request.
                assert_eq!(leader_of(&nodes), None);
                let events = take_events(&mut nodes[0]);
                assert!(events.contains(&"transfer to 2: leadership lost".to_owned()));
                // Each new voter times out up to twice, until one of them wins.
                for voter in [4, 3, 2, 4, 3, 2] {
                    if leader_of(&nodes).is_none() {
                        nodes[voter - 1].handle_election_timeout();
                        run(&mut nodes, |_, _| true);
                    }
                }
            }
            let leader = leader_of(&nodes).expect("a leader");
            let config = nodes[leader as usize - 1].config();
            assert!(config.voters.iter().map(|voter| voter.get()).eq(voters));
            assert!(!config.is_joint_consensus() && voters.contains(&leader));
        }
    }
}

/// A higher term alone does not decide the outcome. The old leader reports the outcome once, when it learns who leads.
#[test]
fn thesis_3_10_a_transfer_is_done_if_the_target_is_the_next_known_leader() {
    for (next, outcome) in [(TARGET, "done"), (BYSTANDER, "leadership lost")] {
        let mut nodes = cluster(3, NodeOptions::default());
        nodes[0].transfer_leadership(id(TARGET));
        let higher_term = 5;
        nodes[0].handle_message(append_reply(BYSTANDER, higher_term, 0, at(0, 1)));
        drain(&mut nodes[0]);
        assert_eq!(
            take_events(&mut nodes[0]),
            ["stepped down from t1: there is a higher term"]
        );
        let mut leader = leader(
            next,
            higher_term + 1,
            "snapshot {1,2,3} log 0/0[config({1,2,3}) term(1)]",
        );
        leader.handle_election_timeout();
        let (_, _, heartbeat) = sent(std::slice::from_mut(&mut leader)).remove(0);
        nodes[0].handle_message(heartbeat.clone());
        assert_eq!(
            take_events(&mut nodes[0]),
            [format!("transfer to 2: {outcome}")]
        );
        nodes[0].handle_message(heartbeat);
        assert!(take_events(&mut nodes[0]).is_empty()); // reported once
    }
}

/// A leader that loses its quorum may already have sent the campaign request, so the transfer can still succeed.
#[test]
fn thesis_3_10_a_leader_that_has_stepped_down_by_itself_still_reports_the_outcome() {
    /// The heartbeats without a quorum after which the leader steps down.
    const SILENT_TIMEOUTS: u8 = 2;
    let old_term = 2;
    for (next, outcome) in [(TARGET, "done"), (BYSTANDER, "leadership lost")] {
        let mut node = with_events(stable(leader(1, old_term, LOG), SILENT_TIMEOUTS));
        node.transfer_leadership(id(TARGET));
        for _ in 0..SILENT_TIMEOUTS {
            node.handle_election_timeout();
            drain(&mut node);
        }
        take_events(&mut node);
        assert!(node.role().is_follower());
        node.handle_message(append_call(next, old_term + 1, 1, 0, commands(at(1, 1), 0)));
        let expected = format!("transfer to 2: {outcome}");
        assert_eq!(take_events(&mut node), [expected]);
    }
}

/// A transfer has failed if the old leader steps down and then wins an election itself.
#[test]
fn thesis_3_10_the_next_leader_may_be_the_old_one() {
    let mut node = with_events(leader(1, 2, LOG));
    node.transfer_leadership(id(TARGET));
    let higher_term = 5;
    node.handle_message(append_reply(BYSTANDER, higher_term, 0, at(0, 0)));
    node.handle_election_timeout();
    node.handle_message(vote(BYSTANDER, higher_term + 1, 1));
    assert!(node.role().is_leader());
    assert!(take_events(&mut node).contains(&"transfer to 2: leadership lost".to_owned()));
}

/// A transfer is not persistent state, so a restarted node has no target and reports no outcome.
#[test]
fn thesis_3_10_a_restart_forgets_the_transfer() {
    let old_term = 6;
    let mut node = with_events(follower(1, old_term, Some(1), LOG));
    assert_eq!(node.transfer_target(), None);
    node.handle_message(append_call(
        TARGET,
        old_term + 1,
        1,
        0,
        commands(at(1, 1), 0),
    ));
    assert!(take_events(&mut node).is_empty());
}
