//! Pre-vote: a node asks whether it could be elected before it raises the term (thesis §9.6).

use alloc::boxed::Box;

use super::{Node, RoleState};
use crate::quorum::Votes;
use crate::{LogPosition, Message, MessageHeader, MessageKind, MessageSeqNo, NodeId, Term};

impl Node {
    /// thesis §9.6: asks all members whether they would vote for this node in the next term.
    ///
    /// Term and vote do not change, and nothing is saved.
    pub(super) fn start_pre_vote(&mut self) {
        let Some(term) = self.current_term.checked_next() else {
            return;
        };
        if let RoleState::PreCandidate(_) = self.role {
            // The last round has found no majority, so the other nodes may have been down during the delay.
            self.timeouts_sat_out = 0;
        }
        let call = MessageKind::PreVote.number(self.next_seqno());
        let mut votes = Votes::new(call);
        votes.insert(self.id);
        self.role = RoleState::PreCandidate(Box::new(votes));
        self.call_for_votes(term, call);
        self.count_pre_votes();
    }

    /// thesis §9.6: a pre-vote changes neither term nor role, so the term rule does not apply to it.
    #[cold]
    pub(super) fn handle_pre_vote(&mut self, msg: &Message) {
        match *msg {
            Message::RequestVoteCall {
                header,
                last_position,
            } => self.answer_pre_vote(header, last_position),
            Message::RequestVoteReply {
                header,
                vote_granted,
            } => self.handle_pre_vote_reply(header, vote_granted),
            Message::AppendEntriesCall { .. } | Message::AppendEntriesReply { .. } => {}
        }
    }

    /// thesis §9.6: answers whether this node would vote for the caller in the term that the call names.
    ///
    /// The answer is no while there is a leader. A caller with an old term always learns the current one, because only
    /// its term keeps it from rejoining. A grant carries the term of the call, not the voter's own: otherwise a voter
    /// with a lower term would be ignored.
    fn answer_pre_vote(&mut self, header: MessageHeader, last_position: LogPosition) {
        if header.term <= self.current_term {
            self.send_pre_vote_reply(header.from, self.current_term, header.seqno, false);
            return;
        }
        let has_leader = self.has_contact || self.role().is_leader();
        if !has_leader && last_position.is_up_to_date(self.log.last_position()) {
            self.send_pre_vote_reply(header.from, header.term, header.seqno, true);
        }
    }

    /// Queues a pre-vote reply, unless it would replace a more informative message of this term to the same node.
    fn send_pre_vote_reply(&mut self, to: NodeId, term: Term, seqno: MessageSeqNo, granted: bool) {
        let pending = self.actions.send_messages.get(&to);
        if pending.is_some_and(|message| {
            message.term() == self.current_term && !message.kind().is_pre_vote()
        }) {
            return;
        }
        let header = MessageHeader {
            from: self.id,
            term,
            seqno,
        };
        self.send(
            to,
            Message::RequestVoteReply {
                header,
                vote_granted: granted,
            },
        );
    }

    /// thesis §9.6: counts a reply of this round. A rejection proves that a higher term exists, a grant only that one
    /// may come.
    fn handle_pre_vote_reply(&mut self, header: MessageHeader, vote_granted: bool) {
        if !vote_granted {
            if header.term > self.current_term {
                self.become_follower(header.term);
            }
            return;
        }
        let is_voter = self.log.latest_config().is_voter(header.from);
        let next_term = self.current_term.checked_next();
        if let RoleState::PreCandidate(votes) = &mut self.role
            && is_voter
            && header.seqno == votes.call()
            && Some(header.term) == next_term
        {
            votes.insert(header.from);
            self.count_pre_votes();
        }
    }

    /// thesis §9.6: returns whether this message grants a pre-vote of a round that has timed out.
    pub(crate) fn is_late_pre_vote(&self, msg: &Message) -> bool {
        let (
            RoleState::PreCandidate(votes),
            Message::RequestVoteReply {
                header,
                vote_granted,
            },
        ) = (&self.role, msg)
        else {
            return false;
        };
        *vote_granted && header.term > self.current_term && header.seqno != votes.call()
    }

    /// thesis §9.6: starts an election once a majority would vote for this node. If that majority has only just
    /// returned, a node with a campaign delay first gives it time to elect another node.
    fn count_pre_votes(&mut self) {
        let RoleState::PreCandidate(votes) = &self.role else {
            return;
        };
        if !votes.are_majority(self.config()) {
            return;
        }
        if self.delays_campaign() {
            self.become_follower(self.current_term);
            self.actions.set_election_timeout = true;
        } else {
            self.start_election(MessageKind::Ordinary);
        }
    }
}
