//! The command `format`, and the advice for a node that has no working cluster yet.
//!
//! A node without a term and without a log has made no promise, so it may bootstrap just like a blank board. That erases
//! nothing. Any other store needs `format yes`.
//!
//! All nodes that bootstrap must have the same list. So each node announces its voters as the label of its link, and
//! refuses a list that differs from one that it hears. A board that is off or unwired is not heard, so two clusters can
//! still arise. The [`gate`](crate::gate) keeps them apart once either has its cluster ID, which takes all of its voters.
//! Until then, a node ignores the messages of a node that announces another initial cluster. That is best effort: after a
//! compaction or a change of the voters, a node no longer announces its initial cluster.

use raftbare::{LogIndex, Node, NodeId, Term};

use super::advice::{Advice, Member, OR_UNUSED_ID};
use super::event_loop::EventLoop;
use crate::board::Board;
use crate::gate::NOT_ERASED;
use crate::identity::Identity;
use crate::link::{MAX_ADDRESS, NodeSet};
use crate::store::OpenError;

impl<const PORTS: usize, B: Board> EventLoop<'_, PORTS, B> {
    /// Creates an empty store unless there is one, and with `ids` a cluster. Overwriting data needs a confirmation,
    /// because the node forgets its vote.
    pub(super) fn format(&mut self, is_certain: bool, ids: &[u8]) {
        let own = self.config.address();
        let list = ids.iter().copied().collect::<NodeSet>();
        if !list.is_empty() && !list.contains(own) {
            return self.handler.error(format_args!(
                "this board is node {own}, which is not in the list: list all nodes of the cluster, or check the node ID pins"
            ));
        }
        if !is_certain && self.handler.link.wiring().has_duplicate_id {
            return self.handler.error(format_args!(
                "another board is also node {own}: first give each board its own node ID, and restart it"
            ));
        }
        let is_blank = matches!(self.driver, Err(OpenError::Blank));
        if !is_certain && !is_blank && !self.is_empty() {
            return self.handler.error(format_args!(
                "this node already has data, which may be the last copy: see `status`. Only after `remove` has succeeded at \
                 another node, or to give up the whole cluster, erase it: `format yes`"
            ));
        }
        if !is_certain
            && !list.is_empty()
            && let Some(member) = self.find_member(|member| member.voters != list)
        {
            return self.refuse_second_cluster(member);
        }
        if self.is_guarded() {
            return self.handler.error(format_args!("{NOT_ERASED}"));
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
            _ => {
                self.begin_format(Identity::NONE);
                self.handler.ok(format_args!("formatting"));
            }
        }
    }

    /// Returns whether `format yes` gets the response [`NOT_ERASED`].
    fn is_guarded(&self) -> bool {
        let sightings = &self.handler.gate.sightings;
        let mut refused = sightings.strangers();
        if let Some(stranger) = self.find_stranger(|_| true) {
            refused.insert(stranger.id);
        }
        let missing = refused
            .union(sightings.blanks())
            .union(self.unheard_voters());
        self.node().is_some_and(|node| node.leader_id().is_some())
            && !refused.is_empty()
            && self
                .voters()
                .needs_for_quorum(self.config.address(), missing)
    }

    fn refuse_second_cluster(&self, Member { id, voters, .. }: Member) {
        let own = self.config.address();
        let add = format_args!(", then `add {own}` at the leader");
        let rest = match voters.contains(own) {
            true => format_args!(""),
            false => add,
        };
        self.handler.error(format_args!(
            "node {id} already has a cluster, with the voters {voters}: to join it, only if no other board was ever its \
             node {own}, type `format` alone{rest}{OR_UNUSED_ID}"
        ));
    }

    /// Prints a second cluster, or voters that are missing, once. Nobody types `status` at a node that seems healthy.
    pub(super) fn report_advice(&mut self) {
        let is_unexpected = |advice: &Advice| {
            matches!(
                advice,
                Advice::TwoClusters(_)
                    | Advice::Stranger(_)
                    | Advice::EmptyVoter(_)
                    | Advice::CheckVoters(_)
            )
        };
        let advice = self.advice().filter(is_unexpected);
        if core::mem::replace(&mut self.reported_advice, advice) != advice
            && let Some(advice) = advice
        {
            self.handler.console.say(format_args!("* {advice}"));
        }
    }

    /// Prints the next step, if the store is empty.
    pub(super) fn advise_if_empty(&self) {
        if let Some(advice @ Advice::Bootstrap(_)) = self.advice() {
            self.handler.console.say(format_args!("* {advice}"));
        }
    }

    /// Returns what keeps this node, or another voter, from being part of the one cluster.
    pub(super) fn advice(&self) -> Option<Advice> {
        let node = self.node()?;
        let own = self.config.address();
        let gate = &self.handler.gate;
        let strangers = gate.sightings.strangers();
        if self.is_empty() {
            return Some(
                match self.find_member(|member| member.voters.contains(own)) {
                    None => Advice::Bootstrap(own),
                    Some(_) if !strangers.is_empty() => Advice::EmptyVoter(own),
                    Some(member) => Advice::FormatVoters(member.voters),
                },
            );
        }
        if let Some(stranger) = self.find_stranger(|_| true) {
            return Some(Advice::TwoClusters(stranger));
        }
        let voters = self.voters();
        if !gate.is_blank(Some(node))
            && let Some(id) = strangers.iter().next()
        {
            return Some(Advice::Stranger(id));
        }
        if gate.identity().is_final
            && let Some(id) = gate
                .sightings
                .blanks()
                .iter()
                .find(|&id| voters.contains(id))
        {
            return Some(Advice::EmptyVoter(id));
        }
        let unheard = self.unheard_voters();
        if self.has_had_leader() || node.leader_id().is_some() {
            let misses_voters = node.role().is_leader() && !unheard.is_empty();
            return misses_voters.then_some(Advice::CheckVoters(unheard));
        }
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

    /// Returns what this node announces.
    pub(super) fn announced(&self) -> Member {
        let is_initial = self.node().is_some_and(|node| {
            let first = node.log().get_position_and_config(LogIndex::new(1));
            first.is_some_and(|(_, config)| config.voters.iter().eq(&node.config().voters))
        });
        Member {
            id: self.config.address(),
            voters: self.voters(),
            is_initial,
        }
    }

    /// Returns whether the messages of a node must be ignored, because they could overwrite this node's committed entries.
    pub(super) fn is_foreign(&self, id: u8) -> bool {
        self.member(id)
            .is_some_and(|member| member.began_apart_from(self.announced()))
    }

    fn voters(&self) -> NodeSet {
        self.node()
            .map_or(NodeSet(0), |node| NodeSet::of(&node.config().voters))
    }

    fn unheard_voters(&self) -> NodeSet {
        let own = self.config.address();
        let link = self.handler.link;
        // A label comes only once a second, so other frames of a voter can arrive first.
        let is_unheard =
            |&id: &u8| id != own && link.label_of(id).is_none() && link.way_to(id).is_none();
        self.voters().iter().filter(is_unheard).collect()
    }

    /// Finds a node whose cluster has begun with other voters than this node's, or has no voter in common with it.
    pub(super) fn find_stranger(&self, matches: impl Fn(u8) -> bool) -> Option<Member> {
        let own = self.announced();
        let is_disjoint =
            |member: &Member| !own.voters.is_empty() && member.voters.0 & own.voters.0 == 0;
        self.find_member(|member| {
            matches(member.id) && (member.began_apart_from(own) || is_disjoint(member))
        })
    }

    /// Finds a node that was heard in the last seconds, and belongs to a cluster.
    fn find_member(&self, matches: impl Fn(&Member) -> bool) -> Option<Member> {
        (1..MAX_ADDRESS + 1).find_map(|id| self.member(id).filter(&matches))
    }

    fn member(&self, id: u8) -> Option<Member> {
        let member = Member::from_label(id, self.handler.link.label_of(id)?);
        (!member.voters.is_empty()).then_some(member)
    }

    fn node(&self) -> Option<&Node> {
        Some(self.driver.as_ref().ok()?.replica().node())
    }

    /// Returns whether this node has a store, and has neither voted nor stored anything.
    fn is_empty(&self) -> bool {
        let node = self.node();
        node.is_some_and(|node| node.current_term() == Term::ZERO)
            && self.handler.gate.is_blank(node)
    }
}
