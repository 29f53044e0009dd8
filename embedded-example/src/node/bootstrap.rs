//! The command `format`, and the advice for a node that has no working cluster yet.
//!
//! A node without a term and without a log has made no promise, so it may bootstrap just like a blank board. That erases
//! nothing. Any other store needs `format yes`.
//!
//! All nodes that bootstrap must have the same list. So each node announces its voters as the label of its link, and
//! refuses a list that differs from one that it hears. That is best effort: a board that is off is not heard.

use core::fmt;

use raftbare::{LogPosition, Node, NodeId, Term};

use super::event_loop::{EventLoop, OPENING};
use crate::board::Board;
use crate::link::{MAX_ADDRESS, NodeSet};
use crate::options::address;
use crate::store::OpenError;

/// Another node, and the voters that it announces.
#[derive(Clone, Copy)]
pub(super) struct Member {
    pub(super) id: u8,
    voters: NodeSet,
}

/// Why a node knows of no leader, and what to do.
pub(super) enum Advice {
    /// The node with this ID has an empty store.
    Bootstrap(u8),
    /// The node with this ID has voted, but has no log.
    Join(u8),
    /// The node has bootstrapped, and hears a majority of the voters, which have not elected a leader yet.
    FormatVoters(NodeSet),
    /// The node has bootstrapped, and has no majority without these voters, which it does not hear.
    StartVoters(NodeSet),
    /// The node belongs to another cluster than this member.
    TwoClusters(Member),
}

impl fmt::Display for Advice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bootstrap(id) => write!(
                f,
                "this node is in no cluster yet: for a new one, list all its nodes, as in `format 1 2 3`; to join one, \
                 `add {id}` at its leader"
            ),
            Self::Join(id) => write!(
                f,
                "this node has voted, but is in no cluster yet: see the other consoles, or `add {id}` at the leader"
            ),
            Self::FormatVoters(voters) => write!(
                f,
                "the voters {voters} have not elected a leader yet: see their consoles"
            ),
            // The condition comes first, so that a truncated line never has the command alone.
            Self::StartVoters(voters) => write!(
                f,
                "this node does not hear the voters {voters}: check their power, node IDs and wires. Only if these boards \
                 do not exist, erase this store, which has no settings yet: `format yes`"
            ),
            Self::TwoClusters(Member { id, voters }) => write!(
                f,
                "node {id} belongs to another cluster, with the voters {voters}: two clusters cannot merge, so one must \
                 be given up"
            ),
        }
    }
}

impl<const PORTS: usize, B: Board> EventLoop<'_, PORTS, B> {
    /// Creates an empty store unless there is one, and with `ids` a cluster. Overwriting data needs a confirmation,
    /// because the node forgets its vote.
    pub(super) fn format(&mut self, is_certain: bool, ids: &[u8]) {
        let (own, list) = (
            self.config.address(),
            ids.iter().copied().collect::<NodeSet>(),
        );
        if !list.is_empty() && !list.contains(own) {
            return self.handler.error(format_args!(
                "this board is node {own}, which is not in the list: list all nodes of the cluster, or check the node ID pins"
            ));
        }
        let is_blank = matches!(self.driver, Err(OpenError::Blank));
        if !is_certain && !is_blank && !self.node().is_some_and(is_empty) {
            return self.handler.error(format_args!(
                "this node already has data, which may be the last copy: see `status`. Only after `remove` has succeeded at \
                 another node, or to give up the whole cluster, erase it: `format yes`"
            ));
        }
        if !is_certain
            && !list.is_empty()
            && let Some(member) = self.find_member(|it| it.voters != list)
        {
            return self.refuse_second_cluster(member);
        }
        self.initial_cluster = list.iter().map(|id| NodeId::new(id.into())).collect();
        match &mut self.driver {
            Ok(driver) if !is_certain => {
                let voters = core::mem::take(&mut self.initial_cluster);
                match driver.replica_mut().create_cluster(&voters) {
                    true => self.handler.ok(format_args!("the voters are {list}")),
                    false => self.handler.ok(format_args!("the store is empty")),
                }
            }
            driver => {
                // The old replica must not vote any more, and a further `format` must wait for the new store.
                *driver = Err(OPENING);
                self.must_format = true;
                self.handler.ok(format_args!("formatting"));
            }
        }
    }

    fn refuse_second_cluster(&self, Member { id, voters }: Member) {
        let own = self.config.address();
        let add = format_args!(", then `add {own}` at the leader");
        let rest = match voters.contains(own) {
            true => format_args!(""),
            false => add,
        };
        self.handler.error(format_args!(
            "node {id} already has a cluster, with the voters {voters}: to join it, type `format` alone{rest}"
        ));
    }

    /// Prints the next step, if the store is empty.
    pub(super) fn advise_if_empty(&self) {
        if let Some(advice @ Advice::Bootstrap(_)) = self.advice() {
            self.handler.console.say(format_args!("* {advice}"));
        }
    }

    /// Returns what keeps this node from being part of the one cluster, apart from faults.
    pub(super) fn advice(&self) -> Option<Advice> {
        let node = self.node()?;
        let own = self.config.address();
        if is_empty(node) {
            return Some(Advice::Bootstrap(own));
        }
        if let Some(stranger) = self.find_stranger(|_| true) {
            return Some(Advice::TwoClusters(stranger));
        }
        if self.has_had_leader() || node.leader_id().is_some() {
            return None;
        }
        let voters = self.voters();
        let is_unheard = |&id: &u8| id != own && self.handler.link.label_of(id).is_none();
        let unheard: NodeSet = voters.iter().filter(is_unheard).collect();
        Some(match voters.iter().count() {
            0 => Advice::Join(own),
            // With a majority, a leader may count on this node at any moment, so it must not be erased.
            count if count > 2 * unheard.iter().count() => Advice::FormatVoters(voters),
            _ => Advice::StartVoters(unheard),
        })
    }

    /// Returns whether the log has an entry of a leader.
    pub(super) fn has_had_leader(&self) -> bool {
        self.node()
            .is_some_and(|node| node.log().last_position().term > Term::ZERO)
    }

    pub(super) fn voters(&self) -> NodeSet {
        self.node().map_or(NodeSet(0), |node| {
            node.config().voters.iter().copied().map(address).collect()
        })
    }

    /// Finds a node whose cluster has no voter in common with this node's.
    pub(super) fn find_stranger(&self, matches: impl Fn(u8) -> bool) -> Option<Member> {
        let own = self.voters();
        self.find_member(|it| matches(it.id) && it.voters.0 & own.0 == 0)
            .filter(|_| !own.is_empty())
    }

    /// Finds a node that was heard in the last seconds, and belongs to a cluster.
    fn find_member(&self, matches: impl Fn(&Member) -> bool) -> Option<Member> {
        let member = |id| {
            let voters = NodeSet(self.handler.link.label_of(id)?);
            Some(Member { id, voters }).filter(|it| !voters.is_empty() && matches(it))
        };
        (1..MAX_ADDRESS + 1).find_map(member)
    }

    fn node(&self) -> Option<&Node> {
        Some(self.driver.as_ref().ok()?.replica().node())
    }
}

/// Returns whether a node has neither voted nor stored anything.
fn is_empty(node: &Node) -> bool {
    node.current_term() == Term::ZERO && node.log().last_position() == LogPosition::ZERO
}
