//! Leadership transfer to a voter of the leader's choice (thesis §3.10).

use super::{Node, RoleState};
use crate::{Event, Message, MessageKind, NodeId, TransferOutcome};

impl Node {
    /// Starts to transfer leadership to another voter (thesis §3.10).
    ///
    /// Meanwhile the leader rejects proposals. Once `target` has the complete log, the leader asks it to start an
    /// election, which it does at once, without waiting for its timer. Leader and voters accept this election even with
    /// [stable leadership](crate::StableLeadership). If `target` does not take over within
    /// [`NodeOptions::transfer_timeouts`](crate::NodeOptions::transfer_timeouts) of the leader's timeouts, the transfer
    /// ends: the leader accepts proposals again, and no data is lost.
    ///
    /// Preconditions, otherwise `false` is returned and nothing changes: this node is the leader; `target` is another
    /// voter of the current configuration, in joint consensus a new one; no transfer to a third node is in progress.
    /// Repeating the call for the current target returns `true` and changes nothing.
    ///
    /// Actions: a call to the target, now or after one of its replies.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// let mut node = Node::start(NodeId::new(1));
    /// node.create_cluster(&[NodeId::new(1)]);
    /// assert!(!node.transfer_leadership(NodeId::new(2))); // no voter
    /// ```
    pub fn transfer_leadership(&mut self, target: NodeId) -> bool {
        self.begin_input();
        let RoleState::Leader(leader) = &mut self.role else {
            return false;
        };
        if let Some(present) = leader.transfer_target() {
            return present == target;
        }
        let config = self.log.latest_config();
        let voters = match config.is_joint_consensus() {
            true => &config.new_voters,
            false => &config.voters,
        };
        if target == self.id || !voters.contains(&target) {
            return false;
        }
        leader.begin_transfer(target, self.options.transfer_timeouts.max(1));
        self.continue_transfer();
        true
    }

    /// Aborts the current transfer: the leader accepts proposals again. Returns whether there was one.
    ///
    /// If the request to the target has already been sent, there can still be an election. No action follows.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// assert!(!Node::start(NodeId::new(1)).abort_transfer());
    /// ```
    pub fn abort_transfer(&mut self) -> bool {
        let target = self.transfer_target();
        if let Some(target) = target {
            self.end_transfer(target, TransferOutcome::Aborted);
        }
        target.is_some()
    }

    /// The target of the current transfer, until this leader steps down or the transfer ends without effect.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// assert_eq!(Node::start(NodeId::new(1)).transfer_target(), None);
    /// ```
    #[must_use]
    pub fn transfer_target(&self) -> Option<NodeId> {
        match &self.role {
            RoleState::Leader(leader) => leader.transfer_target(),
            _ => None,
        }
    }

    /// thesis §3.10: asks the target to start an election, as soon as it has the complete log and no other message
    /// waits for it.
    #[cold]
    pub(super) fn continue_transfer(&mut self) {
        let Some(target) = self.transfer_target() else {
            return;
        };
        let last_index = self.log.last_position().index;
        let pending = self.actions.send_messages.get(&target);
        let waits = matches!(pending, Some(Message::AppendEntriesCall { .. }));
        if waits || self.match_index(target) != Some(last_index) {
            return;
        }
        self.order_to_campaign(target);
    }

    /// thesis §3.10: asks a voter that has the complete log to start an election.
    pub(super) fn order_to_campaign(&mut self, target: NodeId) {
        let last_position = self.log.last_position();
        let header = self.header(MessageKind::CampaignNow.number(self.seqno));
        self.send(
            target,
            Message::RequestVoteCall {
                header,
                last_position,
            },
        );
    }

    /// thesis §3.10: records a timeout of the leader, and ends a transfer that has taken too long.
    pub(super) fn on_transfer_timeout(&mut self) {
        let RoleState::Leader(leader) = &mut self.role else {
            return;
        };
        if let Some(target) = leader.on_transfer_timeout() {
            self.end_transfer(target, TransferOutcome::TimedOut);
        }
    }

    /// Ends a transfer without effect. If the request to the target is still pending, it is dropped.
    #[cold]
    fn end_transfer(&mut self, target: NodeId, outcome: TransferOutcome) {
        if let RoleState::Leader(leader) = &mut self.role {
            leader.end_transfer();
        }
        let messages = &mut self.actions.send_messages;
        if messages
            .get(&target)
            .is_some_and(|message| message.kind() == MessageKind::CampaignNow)
        {
            messages.remove(&target);
        }
        self.emit(Event::TransferEnded(target, outcome));
    }

    /// thesis §3.10: starts an election at once, because the leader has asked for it.
    ///
    /// This requires the same log that the leader had. A late request, after the leader has accepted proposals again,
    /// does not match the log: it gets no reply and changes no term.
    #[cold]
    pub(super) fn handle_campaign_now(&mut self, msg: &Message) {
        let Message::RequestVoteCall {
            header,
            last_position,
        } = *msg
        else {
            return;
        };
        let is_order = header.term == self.current_term
            && matches!(self.role, RoleState::Follower)
            && self.leader_id() == Some(header.from)
            && last_position == self.log.last_position();
        let may = self.may_campaign() && !self.declines_to_campaign();
        if is_order && may && !self.waits_for_storage() {
            self.start_election(MessageKind::TransferVote);
        }
    }
}
