//! The part of the checker that inspects outgoing messages: votes and acknowledgements.

use raftbare::{Message, MessageKind, NodeId, Term};
use raftbare_rules::rules::{self, Stored};

use super::{Checker, Verdict};
use crate::integration::Durable;

impl Checker {
    /// Checks an outgoing message: the data that it promises is on the sender's disk (figure 2), and a vote is the only one
    /// of its term (§5.2) and goes to a log that is up-to-date (§5.4.1).
    pub fn check_sent(
        &mut self,
        from: NodeId,
        to: NodeId,
        durable: &Durable<'_>,
        message: &Message,
    ) -> Verdict {
        let term = message.term();
        let stored = Stored {
            term: durable.current_term,
            vote: durable.voted_for,
            log: &*durable.entries,
        };
        let leader = || self.leaders.get(&term).copied();
        rules::persist_before_send((from, to), message, &stored, leader)?;
        match *message {
            _ if message.kind().is_pre_vote() => Ok(()),
            Message::RequestVoteCall { last_position, .. } => {
                if message.kind() != MessageKind::CampaignNow {
                    self.candidates.insert((term, from), last_position);
                }
                self.check_one_vote(term, from, from)
            }
            Message::RequestVoteReply {
                vote_granted: true, ..
            } => {
                self.check_one_vote(term, from, to)?;
                self.check_election_restriction(term, from, to)
            }
            _ => Ok(()),
        }
    }

    /// A second vote for the established leader of the term does not count.
    fn check_one_vote(&mut self, term: Term, voter: NodeId, candidate: NodeId) -> Verdict {
        if self.leaders.get(&term) == Some(&candidate) {
            return Ok(());
        }
        let first = self.votes.insert((term, voter), candidate);
        rules::one_vote_per_term(term, voter, first.unwrap_or(candidate), candidate)
    }

    /// Compares the log that the candidate has named with the log of the voter at the time of its decision.
    fn check_election_restriction(&self, term: Term, voter: NodeId, candidate: NodeId) -> Verdict {
        let vote = self.observed.get(&voter).and_then(|observed| observed.vote);
        let vote = vote.filter(|vote| vote.term == term && vote.candidate == candidate);
        match (vote, self.candidates.get(&(term, candidate))) {
            // A follower also records the leader of its term as its vote, without comparing the logs.
            _ if self.leaders.get(&term) == Some(&candidate) => Ok(()),
            (Some(vote), Some(&last)) => {
                rules::election_restriction(term, (voter, vote.log_end), (candidate, last))
            }
            _ => Ok(()),
        }
    }
}
