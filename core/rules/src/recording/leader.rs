//! [`Leader`]: the majorities behind the election and the commits of one node.
//!
//! These rules are broken by messages that are missing. So they apply only to a term whose steps are all there, from the
//! node's call for votes on.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use raftbare::{LogIndex, LogPosition, Message, NodeId, Term};

use super::findings::Findings;
use super::step::{Did, State, Step, candidacy, is_vote};
use crate::positions::Positions;
use crate::rule::Rule;
use crate::rules;

#[derive(Debug, Default)]
pub(super) struct Leader {
    /// The term of the node's latest call for votes.
    term: Option<Term>,
    voters: BTreeSet<NodeId>,
    /// The highest index that each node has acknowledged in this term.
    stored: BTreeMap<NodeId, LogIndex>,
    /// The commit index in its last state as the leader of this term.
    commit_index: Option<LogIndex>,
    /// The latest term in which it has asked for votes or led. Only the first call of a term precedes all replies.
    begun: Option<Term>,
}

impl Leader {
    pub(super) fn take<'a>(&mut self, step: &'a Step<'a>, findings: &mut Findings<'a>) {
        if step.follows_gap || matches!(step.did, Did::Restart) {
            self.term = None;
        }
        match &step.did {
            Did::Send(_, call) if candidacy(call).is_some() && self.begun < Some(call.term()) => {
                let begun = Some(call.term());
                let term = begun.filter(|_| !step.follows_gap);
                *self = Self {
                    term,
                    begun,
                    ..Self::default()
                };
            }
            Did::Receive(reply) if self.term == Some(reply.term()) => self.count(reply),
            _ => {}
        }
        let Some(now) = step.now.as_deref().filter(|now| now.role.is_leader()) else {
            return;
        };
        self.begun = self.begun.max(Some(now.term));
        if self.term == Some(now.term) {
            let before = self.commit_index.replace(now.commit_index);
            if before.is_none() {
                self.check_election(step, now, findings);
            }
            self.check_commit(step, before, now, findings);
        }
    }

    fn count(&mut self, reply: &Message) {
        if is_vote(reply) {
            self.voters.insert(reply.from());
        }
        if let Message::AppendEntriesReply {
            header,
            last_position,
        } = reply
            && last_position.term == header.term
        {
            let stored = self.stored.entry(header.from).or_insert(LogIndex::ZERO);
            *stored = last_position.index.max(*stored);
        }
    }

    fn check_election<'a>(&self, step: &'a Step<'a>, now: &State, findings: &mut Findings<'a>) {
        let earlier = now
            .log
            .configs()
            .filter(|(position, _)| position.term < now.term);
        if let Some((_, config)) = earlier.last() {
            let has_voted = |id| id == now.id || self.voters.contains(&id);
            let verdict = rules::elected_by_majority(now.term, now.id, config, has_voted);
            findings.note(Rule::ElectedByMajority, step, step, verdict);
        }
    }

    fn check_commit<'a>(
        &self,
        step: &'a Step<'a>,
        before: Option<LogIndex>,
        now: &State,
        findings: &mut Findings<'a>,
    ) {
        let index = now.commit_index;
        // A snapshot raises the commit index, too.
        let is_counted = before < Some(index) && index > now.log.first().index;
        let Some(term) = now.log.term_at(index).filter(|_| is_counted) else {
            return;
        };
        let position = LogPosition { term, index };
        // The first commit index can be that of a follower.
        if before.is_some() {
            let verdict = rules::commits_own_term(now.term, now.id, position);
            findings.note(Rule::CommitsOwnTerm, step, step, verdict);
        }
        if term == now.term {
            let older = now
                .log
                .configs()
                .filter(|it| Some(it.0.index) <= before)
                .count();
            let configs = Vec::from_iter(
                now.log
                    .configs()
                    .skip(older.saturating_sub(1))
                    .map(|it| it.1),
            );
            let has_stored = |id| id == now.id || self.stored.get(&id) >= Some(&index);
            let verdict = rules::committed_by_majority(position, now.id, &configs, has_stored);
            findings.note(Rule::CommittedByMajority, step, step, verdict);
        }
    }
}
