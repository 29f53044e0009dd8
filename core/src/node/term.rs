//! The term rule, which every message passes first (§5.1), and which nodes may start an election (§6, thesis §4.2.2).

use super::{Node, RoleState};
use crate::quorum::is_majority;
use crate::{Message, MessageKind, MessageSeqNo};

impl Node {
    /// §5.1: adopts a higher term, and rejects a message of an older one. Returns whether the message then has the
    /// current term.
    pub(super) fn handle_term(&mut self, msg: &Message) -> bool {
        if msg.term() > self.current_term {
            if self.is_disruptive(msg) {
                return false;
            }
            self.become_follower(msg.term());
        } else if msg.term() < self.current_term {
            self.refuse_older_term(msg);
            return false;
        }
        true
    }

    /// §5.1: replies to a call of an older term with the current term. Replies of an older term are dropped.
    ///
    /// No reply is needed if another message of this term is pending for the caller. The reply to an AppendEntriesCall
    /// has sequence number 0: its caller may yet lead this term, and must not mistake it for a reply to a call of this term,
    /// which a read might count. It contains the committed position, as far as that is stored, because that position
    /// still exists when the user gets to send the reply.
    #[cold]
    fn refuse_older_term(&mut self, msg: &Message) {
        let unstored = self.unstored.as_ref();
        if unstored.is_some_and(|writes| !writes.has_stored_term(self.current_term)) {
            return; // The sender will retry.
        }
        let stored_index = unstored.map_or(self.commit_index, |writes| writes.durable_index());
        let has_current_term = |pending: &Message| pending.term() == self.current_term;
        if self
            .actions
            .send_messages
            .get(&msg.from())
            .is_some_and(has_current_term)
        {
            return;
        }
        match *msg {
            Message::RequestVoteCall { header, .. } => {
                let header = self.header(header.seqno);
                self.send(
                    msg.from(),
                    Message::RequestVoteReply {
                        header,
                        vote_granted: false,
                    },
                );
            }
            Message::AppendEntriesCall { header, .. } => {
                let last_position = self.position_at(self.commit_index.min(stored_index));
                self.send_acknowledgement(header.from, MessageSeqNo::ZERO, last_position);
            }
            Message::RequestVoteReply { .. } | Message::AppendEntriesReply { .. } => {}
        }
    }

    /// §6: returns whether this is a vote request that must not replace a working leader.
    ///
    /// A leader that is in contact with its followers ignores all vote requests. A follower that has heard from the
    /// leader accepts only those of voters. A removed server, which gets no heartbeats, is not a voter in any
    /// configuration from the known commit on. With stable leadership (thesis §4.2.3), both ignore all vote requests,
    /// except for an election that the leader itself has ordered (thesis §3.10).
    #[cold]
    fn is_disruptive(&self, msg: &Message) -> bool {
        let is_call = matches!(msg, Message::RequestVoteCall { .. });
        if !is_call || msg.kind() == MessageKind::TransferVote {
            return false;
        }
        if self.options.stable_leadership.is_some() {
            return self.has_contact || self.role().is_leader();
        }
        match &self.role {
            RoleState::Leader(leader) => leader.is_in_contact(self.config()),
            _ => {
                let mut configs = self.log.configs_from(self.commit_index);
                self.has_contact && !configs.any(|config| config.is_voter(msg.from()))
            }
        }
    }

    /// thesis §4.2.2: whether this node may start an election.
    ///
    /// It must be a voter of a configuration from the known commit on. It is not enough to look at the latest one: if
    /// an uncommitted C_new removes the node with the newest log, no other node could be elected.
    pub(super) fn may_campaign(&self) -> bool {
        self.current_term.checked_next().is_some()
            && self.log.last_position().index.checked_next().is_some()
            && self
                .log
                .configs_from(self.commit_index)
                .any(|config| config.is_voter(self.id))
    }

    /// Returns whether this node chooses not to start elections. If it is the only voter it must, because no other node
    /// can.
    pub(super) fn declines_to_campaign(&self) -> bool {
        self.options.never_leads && !self.is_only_voter()
    }

    /// §5.2: whether the campaign delay is still running, so that other nodes campaign first. For Raft, the delay is
    /// only a longer election timeout.
    pub(super) fn delays_campaign(&self) -> bool {
        self.timeouts_sat_out < self.options.campaign_delay && !self.is_only_voter()
    }

    pub(super) fn is_only_voter(&self) -> bool {
        is_majority(self.config(), &|id| id == self.id)
    }
}
