//! Adding and removing members, step by step (§6, thesis §4.2).

use core::cmp::Reverse;

use super::Replica;
use super::member_change::{Kind, MemberChange};
use super::outputs::Answer;
use super::payloads::Payload;
use super::tickets::{Refusal, Ticket};
use crate::quorum::is_majority;
use crate::{ClusterConfig, NodeId};

/// # Membership changes
impl<P: Payload> Replica<P> {
    /// Adds a voter (§6). Writes continue meanwhile, even if the new node never answers.
    ///
    /// Start the new node with an empty store, and with a node ID that was never used in this cluster. It first
    /// gets the log without a vote, and becomes a voter once it has caught up. A [witness](Self::set_witnesses) becomes one
    /// as soon as it answers. Until the leader reaches it, the new node reports [`Problem::NoLeader`](super::Problem::NoLeader).
    ///
    /// When the final configuration is committed, you get
    /// [`Output::ConfigCommitted`](super::Output::ConfigCommitted) with the outcome [`Done`](super::ChangeOutcome::Done). If the node
    /// does not answer for [`transfer_timeouts`](super::ReplicaOptions::transfer_timeouts) heartbeats, the leader removes it
    /// again, and the outcome is [`Abandoned`](super::ChangeOutcome::Abandoned). The leader waits ten times as long while the
    /// node may be loading a snapshot. With [`catch_up_bytes`](super::ReplicaOptions::catch_up_bytes), it does so during the
    /// transfer, and waits for the load as long as the budget lasts.
    /// If this replica stops leading before that, you get [`Output::Unknown`](super::Output::Unknown):
    /// ask the new leader for the same change, and it continues from there.
    ///
    /// There is one change at a time. Another one is rejected with [`Refusal::ChangeInProgress`]; the same one returns
    /// the same ticket. To give up on a node that catches up too slowly, call [`remove_member`](Self::remove_member).
    ///
    /// ```
    /// # use raftbare::replica::{Output, Replica, ReplicaOptions};
    /// # use raftbare::NodeId;
    /// # let mut replica = Replica::<Vec<u8>>::start(NodeId::new(1), ReplicaOptions::default());
    /// replica.create_cluster(&[NodeId::new(1)]);
    /// let ticket = replica.add_member(NodeId::new(2))?;
    /// assert!(replica.node().config().non_voters.contains(&NodeId::new(2)));
    /// assert_eq!(replica.add_member(NodeId::new(2)), Ok(ticket));
    /// # Ok::<(), raftbare::replica::Refusal>(())
    /// ```
    pub fn add_member(&mut self, id: NodeId) -> Result<Ticket, Refusal> {
        if let Some(ticket) = self.join_change(Kind::Add, id)? {
            return Ok(ticket);
        }
        // The silence of an earlier attempt must not count.
        self.contacts.keep_followers(&self.node);
        let mut config = self.node.config().clone();
        self.check_size(&config.to_joint_consensus(&[id], &[]))?;
        // For an existing voter, propose the unchanged configuration: its commit confirms that the change is complete.
        let is_voter = config.voters.contains(&id);
        if !is_voter {
            config.non_voters.insert(id);
        }
        self.check_majority(&config)?;
        let position = self.append_config(config)?;
        Ok(self.begin_change(match is_voter {
            true => MemberChange::finishing(Kind::Add, id, position),
            false => MemberChange::catching_up(id, position),
        }))
    }

    /// Removes a member, whether it is running or not (§6). Tickets and concurrent changes work as for
    /// [`add_member`](Self::add_member). Either [outcome](super::ChangeOutcome) means that the node is removed.
    ///
    /// **Stop the node only after the leader has given you [`Output::ConfigCommitted`](super::Output::ConfigCommitted) with
    /// the ticket.** Until then, its vote can be needed. The node itself never learns that the change is complete: a voter
    /// reports [`Problem::BeingRemoved`](super::Problem::BeingRemoved) from then on, and a learner, or a voter that has
    /// missed the change, [`Problem::NoLeader`](super::Problem::NoLeader). You can add the node again with its intact store.
    ///
    /// To remove the leader, repeat the call at whichever node leads. The leader first transfers leadership to another voter,
    /// and returns [`Refusal::Transferring`]. If that voter does not take over, for example because it
    /// [never leads](crate::NodeOptions::never_leads), the next call tries another voter. Each failed attempt pauses
    /// proposals for the length of a [transfer](crate::NodeOptions::transfer_timeouts), so limit your attempts: if no other
    /// voter can lead, none succeeds. The leader does not know the [priorities](crate::NodeOptions::campaign_delay) of
    /// others: to choose its successor, [transfer the leadership](Self::transfer_leadership) first.
    ///
    /// The leader refuses a removal that would leave no working majority. But it notices a failed voter only after some
    /// heartbeats, and a removal in that time stops the cluster until the voter is back.
    /// [`has_quorum_without`](Self::has_quorum_without) narrows that gap.
    ///
    /// ```
    /// # use raftbare::replica::{Output, Refusal, Replica, ReplicaOptions};
    /// # use raftbare::NodeId;
    /// # let mut replica = Replica::<Vec<u8>>::start(NodeId::new(1), ReplicaOptions::default());
    /// replica.create_cluster(&[NodeId::new(1)]);
    /// let refused = replica.remove_member(NodeId::new(1));
    /// assert_eq!(refused, Err(Refusal::Config)); // no voter would be left
    /// ```
    pub fn remove_member(&mut self, id: NodeId) -> Result<Ticket, Refusal> {
        self.give_up_adding(id);
        if let Some(ticket) = self.join_change(Kind::Remove, id)? {
            return Ok(ticket);
        }
        let present = self.node.config();
        let is_voter = present.voters.contains(&id);
        let config = match is_voter {
            true => present.to_joint_consensus(&[], &[id]),
            false => without_non_voter(present, id),
        };
        if is_voter
            && config
                .new_voters
                .iter()
                .all(|&voter| self.is_witness(voter))
        {
            return Err(Refusal::Config);
        }
        self.check_majority(&config)?;
        if id == self.node.id() && !self.must_remove_itself(&config) {
            return Err(self.leave(&config));
        }
        let position = self.append_config(config)?;
        Ok(self.begin_change(MemberChange::finishing(Kind::Remove, id, position)))
    }

    /// Advances this leader's membership change, if its next step is due.
    pub(crate) fn continue_change(&mut self) {
        let Some(change) = &self.output.change else {
            return;
        };
        let term = change.position().term;
        if !self.node.role().is_leader() || self.node.current_term() != term {
            if let Some(ticket) = self
                .output
                .change
                .take()
                .and_then(MemberChange::into_ticket)
            {
                self.output.answers.push_back(Answer::Unknown(ticket));
            }
            return;
        }
        let Some((member, goal)) = change.goal() else {
            return;
        };
        if self.is_joiner_lost(member) {
            self.give_up_adding(member);
        } else if self.node.match_index(member) >= Some(goal)
            || (self.is_witness(member) && self.is_present(member))
        {
            self.make_voter(member);
        }
    }

    /// Counts a timeout of the leader for the change that it has begun.
    pub(crate) fn on_timeout_of_change(&mut self) {
        let last_index = self.node.log().last_position().index;
        let max_age = self.output.options.silent_timeouts();
        if let Some(change) = &mut self.output.change {
            change.on_timeout(last_index, max_age);
        }
    }

    /// Returns the ticket of this change if it is in progress, and `None` if it can begin now.
    fn join_change(&mut self, kind: Kind, id: NodeId) -> Result<Option<Ticket>, Refusal> {
        self.check_leader()?;
        if let Some(change) = &mut self.output.change {
            let ticket = change.join(kind, id);
            return ticket.map(Some).ok_or(Refusal::ChangeInProgress);
        }
        if let Some(target) = self.node.transfer_target() {
            return Err(Refusal::Transferring(target));
        }
        match self.node.config().is_joint_consensus() || self.node.is_leaving() {
            true => Err(Refusal::ChangeInProgress),
            false => Ok(None),
        }
    }

    fn begin_change(&mut self, change: MemberChange) -> Ticket {
        let ticket = Ticket(change.position());
        self.output.change = Some(change);
        ticket
    }

    /// §6: proposes joint consensus with a new member that has caught up. If that is refused, it is tried again after
    /// the next input.
    fn make_voter(&mut self, id: NodeId) {
        let joint = self.node.config().to_joint_consensus(&[id], &[]);
        if self.check_majority(&joint).is_ok() {
            self.finish_change(Kind::Add, joint);
        }
    }

    /// Removes a new member that is still catching up.
    fn give_up_adding(&mut self, id: NodeId) {
        let goal = self.output.change.as_ref().and_then(MemberChange::goal);
        if goal.is_some_and(|(member, _)| member == id) {
            let config = without_non_voter(self.node.config(), id);
            self.finish_change(Kind::Remove, config);
        }
    }

    /// Proposes the configuration with which the change ends, or the joint one before it.
    fn finish_change(&mut self, kind: Kind, config: ClusterConfig) {
        if let Ok(position) = self.append_config(config)
            && let Some(change) = &mut self.output.change
        {
            change.finish(kind, position);
        }
    }

    /// Returns an error unless a quorum of `config` has responded recently. Without a quorum, the configuration could
    /// be neither committed nor reverted.
    fn check_majority(&self, config: &ClusterConfig) -> Result<(), Refusal> {
        match is_majority(config, &|id| self.is_present(id)) {
            true => Ok(()),
            false => Err(Refusal::NoMajority),
        }
    }

    /// Returns whether this member has answered lately, or is this node.
    fn is_present(&self, id: NodeId) -> bool {
        let timeouts = self.output.options.silent_timeouts();
        id == self.node.id() || self.contacts.has_answered(&self.node, id, timeouts)
    }

    /// §6: returns whether only one voter is left in this joint configuration, and has declined to take over. A node that
    /// never leads does lead as the only voter, so the removal must come first.
    fn must_remove_itself(&self, joint: &ClusterConfig) -> bool {
        let has_declined = |&id| self.contacts.transfers(id) > 0;
        joint.new_voters.len() == 1 && joint.new_voters.iter().all(has_declined)
    }

    /// thesis §3.10: transfers leadership to a voter of this joint configuration, because this leader is being removed.
    ///
    /// A leader cannot tell which voters would decline, so they take turns, beginning with the one that has most of the log.
    fn leave(&mut self, joint: &ClusterConfig) -> Refusal {
        let others = joint.new_voters.iter().copied();
        let present = others.filter(|&id| self.is_present(id) && !self.is_witness(id));
        let rank = |&id: &NodeId| {
            (
                Reverse(self.contacts.transfers(id)),
                self.node.match_index(id),
                Reverse(self.contacts.silent_timeouts(id)),
            )
        };
        let Some(target) = present.max_by_key(rank) else {
            return Refusal::NoMajority;
        };
        self.contacts.count_transfer(target);
        let begun = self.transfer_leadership(target);
        begun.err().unwrap_or(Refusal::Transferring(target))
    }
}

/// Returns `config` without this learner. Rebuilds the set, because `BTreeSet::remove` adds much code.
fn without_non_voter(config: &ClusterConfig, id: NodeId) -> ClusterConfig {
    let mut others = ClusterConfig {
        voters: config.voters.clone(),
        ..ClusterConfig::new()
    };
    let non_voters = config.non_voters.iter();
    others
        .non_voters
        .extend(non_voters.filter(|&&other| other != id));
    others
}
