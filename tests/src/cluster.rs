//! Several nodes, and the messages between them.

use raftbare::{Action, Message, Node};

use crate::values::drain;

/// Takes all pending actions of the nodes 1, 2, ...; returns the messages among them, with sender and receiver.
pub fn sent(nodes: &mut [Node]) -> Vec<(u64, u64, Message)> {
    let mut messages = Vec::new();
    for node in nodes {
        let from = node.id().get();
        let peers: Vec<_> = node.peers().collect();
        for action in drain(node) {
            match action {
                Action::BroadcastMessage(message) => {
                    messages.extend(peers.iter().map(|to| (from, to.get(), message.clone())));
                }
                Action::SendMessage(to, message) => messages.push((from, to.get(), message)),
                _ => {}
            }
        }
    }
    messages
}

/// Exchanges messages between the nodes 1, 2, ... until there are no more. `passes` decides which messages arrive.
pub fn run_with(nodes: &mut [Node], mut passes: impl FnMut(u64, u64, &Message) -> bool) {
    loop {
        let messages = sent(nodes);
        if messages.is_empty() {
            return;
        }
        for (from, to, message) in messages {
            if passes(from, to, &message) {
                nodes[to as usize - 1].handle_message(message);
            }
        }
    }
}

/// Like [`run_with`], but delivers a message only if `connects` returns `true` for its sender and receiver.
pub fn run(nodes: &mut [Node], connects: impl Fn(u64, u64) -> bool) {
    run_with(nodes, |from, to, _| connects(from, to));
}
