//! A bug that only the liberties of a runtime expose: a candidate keeps its votes when a snapshot replaces its log, and
//! counts them by the snapshot's configuration.

use std::collections::BTreeSet;

use raftbare::{ClusterConfig, LogPosition, Message, MessageHeader, Node, NodeId, Term};
use raftbare_sim::integration::{Content, Durable, Effect, Integration};
use raftbare_sim::random::Random;
use raftbare_sim::server::{Payload, Server};
use raftbare_sim::state::State;

/// A server whose correct node behaves as if it had the bug. The wrapper keeps the snapshot from the candidate, and
/// forges the missing votes once the real ones are a majority of the snapshot's configuration.
#[derive(Debug)]
pub(crate) struct KeepsVotes {
    server: Server,
    election: Election,
}

/// The election of one term.
#[derive(Debug, Default)]
struct Election {
    term: Option<Term>,
    votes: BTreeSet<NodeId>,
    /// The newest snapshot that would have replaced the log of the candidate.
    snapshot: Option<(LogPosition, ClusterConfig)>,
}

impl Election {
    /// Counts a vote by the snapshot's configuration, if there is one. Returns whether that wins the election.
    fn count(&mut self, node: &Node, voter: NodeId) -> bool {
        let config = self.snapshot.as_ref().map_or(node.config(), |it| &it.1);
        if !config.voters.contains(&voter) && !config.new_voters.contains(&voter) {
            return false;
        }
        self.votes.extend([node.id(), voter]);
        let agrees = |voters: &BTreeSet<NodeId>| {
            voters.is_empty() || voters.intersection(&self.votes).count() > voters.len() / 2
        };
        self.snapshot.is_some() && agrees(&config.voters) && agrees(&config.new_voters)
    }
}

impl KeepsVotes {
    pub(crate) fn new(id: NodeId) -> Self {
        Self {
            server: Server::new(id, None),
            election: Election::default(),
        }
    }
}

impl Integration for KeepsVotes {
    type Packet = Box<Payload>;

    fn receive(&mut self, packet: Box<Payload>) {
        let is_candidate = |it: &&mut Node| it.role().is_candidate() && !it.is_pre_candidate();
        let Some(node) = self.server.node.as_mut().filter(is_candidate) else {
            return Integration::receive(&mut self.server, packet);
        };
        let (election, term) = (&mut self.election, node.current_term());
        if election.term != Some(term) {
            *election = Election {
                term: Some(term),
                ..Election::default()
            };
        }
        match &*packet {
            Payload::Snapshot(snapshot)
                if snapshot.position.term <= term
                    && snapshot.position > node.log().last_position() =>
            {
                let newest = election.snapshot.as_ref().map(|it| it.0);
                if newest < Some(snapshot.position) {
                    election.snapshot = Some((snapshot.position, snapshot.config.clone()));
                }
                return;
            }
            Payload::Raft(
                message @ Message::RequestVoteReply {
                    header,
                    vote_granted: true,
                },
                _,
            ) if header.term == term
                && !message.kind().is_pre_vote()
                && election.count(node, header.from) =>
            {
                for from in Vec::from_iter(node.peers()) {
                    node.handle_message(Message::RequestVoteReply {
                        header: MessageHeader { from, ..*header },
                        vote_granted: true,
                    });
                }
            }
            _ => {}
        }
        Integration::receive(&mut self.server, packet);
    }

    fn node(&self) -> Option<&Node> {
        self.server.node()
    }

    fn node_mut(&mut self) -> Option<&mut Node> {
        self.server.node_mut()
    }

    fn propose(&mut self, command: u64) -> LogPosition {
        self.server.propose(command)
    }

    fn next_effect(&mut self) -> Option<Effect<Box<Payload>>> {
        self.server.next_effect()
    }

    fn apply_next(&mut self) -> Result<bool, &'static str> {
        self.server.apply_next()
    }

    fn lose_power(&mut self, random: &mut Random) {
        self.election = Election::default();
        self.server.lose_power(random);
    }

    fn restart(&mut self) {
        self.server.restart();
    }

    fn durable(&self) -> Durable<'_> {
        self.server.durable()
    }

    fn command(&self, position: LogPosition) -> Option<u64> {
        Integration::command(&self.server, position)
    }

    fn state(&self) -> State {
        self.server.state
    }

    fn content(packet: &Box<Payload>) -> Content<'_> {
        Server::content(packet)
    }

    fn take_snapshot(&mut self) {
        self.server.take_snapshot();
    }

    fn snapshot(&self) -> Option<Box<Payload>> {
        self.server.snapshot()
    }
}
