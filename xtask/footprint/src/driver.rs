//! Three nodes elect a leader, commit 100 commands, fail over, and remove a voter. `cargo xtask compare` links this
//! driver with `Node`, and with other crates that have the same API.
#![no_std]
#![no_main]

extern crate alloc;

#[macro_use]
mod outside;

use alloc::collections::VecDeque;
use core::hint::black_box;

use outside::any;
use raftbare::{Action, Node, NodeId};

calls! {
    run(any());
}

fn run(ids: [NodeId; 3]) {
    let mut nodes = ids.map(Node::start);
    nodes[0].create_cluster(black_box(&ids[..]));
    settle(&mut nodes);
    for _ in 0..black_box(100) {
        nodes[0].propose_command();
        settle(&mut nodes);
    }
    while !nodes[1].role().is_leader() {
        nodes[1].handle_election_timeout();
        settle(&mut nodes);
    }
    let (added, removed) = black_box((&ids[..0], &ids[..1]));
    let joint = nodes[1].config().to_joint_consensus(added, removed);
    nodes[1].propose_config(joint);
    settle(&mut nodes);
    black_box(nodes[1].commit_index());
}

/// Delivers messages until there are none.
#[inline(never)]
fn settle(nodes: &mut [Node; 3]) {
    let mut queue = VecDeque::new();
    loop {
        for node in nodes.iter_mut() {
            while let Some(action) = node.actions_mut().next() {
                match action {
                    Action::BroadcastMessage(message) => {
                        for to in node.peers() {
                            queue.push_back((to, message.clone()));
                        }
                    }
                    Action::SendMessage(to, message) => queue.push_back((to, message)),
                    // Timers and storage belong to the runtime, whose code is not measured.
                    other => drop(black_box(other)),
                }
            }
        }
        // The compiler must expect any message, so that all handlers are linked.
        let Some((to, message)) = black_box(queue.pop_front()) else {
            return;
        };
        if let Some(node) = nodes.iter_mut().find(|node| node.id() == to) {
            #[cfg(feature = "message-by-reference")]
            let message = &message;
            let _ = &node.handle_message(message);
        }
    }
}
