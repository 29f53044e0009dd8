//! The options that a bare `Node` needs to notice that it has the last copy of committed entries.

use raftbare::{Action, Event, Node, NodeOptions};
use raftbare_tests::values::{id, ids};

/// Delivers all messages, except those to and from the node `cut_off`.
fn settle(nodes: &mut [Node; 3], cut_off: Option<u64>) {
    while let Some(from) = nodes.iter().position(|node| !node.actions().is_empty()) {
        let (receivers, message) = match nodes[from].actions_mut().next() {
            Some(Action::BroadcastMessage(message)) => (nodes[from].peers().collect(), message),
            Some(Action::SendMessage(to, message)) => (vec![to], message),
            _ => continue,
        };
        for to in receivers {
            if cut_off.is_none_or(|node| node != to.get() && node != from as u64) {
                nodes[to.get() as usize].handle_message(message.clone());
            }
        }
    }
}

/// Node 1 is rolled back, so only node 0 has two committed commands. Node 2 then leads, and commits other commands.
fn is_reported(other_commands: usize, refuses_lost_tail: bool) -> bool {
    let mut options = NodeOptions::default();
    options.events = true;
    options.refuses_lost_tail = refuses_lost_tail;
    let mut nodes = [0, 1, 2].map(|node| Node::start(id(node)));
    nodes.iter_mut().for_each(|node| node.set_options(options));
    nodes[0].create_cluster(&ids(&[0, 1, 2]));
    settle(&mut nodes, None);
    let older = nodes[1].clone();
    nodes[0].propose_command();
    let precious = nodes[0].propose_command();
    settle(&mut nodes, Some(2));
    assert!(nodes[0].get_commit_status(precious).is_committed());

    nodes[1] = older;
    nodes[2].handle_election_timeout();
    settle(&mut nodes, Some(0));
    assert!(nodes[2].role().is_leader());
    for _ in 0..other_commands {
        nodes[2].propose_command();
    }
    settle(&mut nodes, Some(0));
    for _ in 0..20 {
        nodes[2].handle_election_timeout();
        settle(&mut nodes, None);
    }
    std::iter::from_fn(|| nodes[0].next_event()).any(|event| event == Event::LeaderLacksCommits)
}

#[test]
fn events_report_the_last_copy_and_behind_a_longer_log_the_leader_needs_refuses_lost_tail() {
    assert!(is_reported(1, false));
    assert!(!is_reported(10, false));
    assert!(is_reported(10, true));
}
