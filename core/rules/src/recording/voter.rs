//! [`Voter`]: the votes of one node, and those that it receives.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use raftbare::{LogIndex, LogPosition, Message, NodeId, Term};

use super::findings::Findings;
use super::leaders::Leaders;
use super::step::{Did, Step, acknowledged, candidacy, is_vote};
use crate::positions::Positions;
use crate::rule::Rule;
use crate::rules::{election_restriction, one_vote_per_term};

/// For each term and voter: the candidate, and the step that shows the vote.
pub(super) type Votes<'a> = BTreeMap<(Term, NodeId), (NodeId, &'a Step<'a>)>;

/// A call for a vote that has arrived.
#[derive(Debug)]
struct Call<'a> {
    step: &'a Step<'a>,
    /// The end of the candidate's log.
    last: LogPosition,
    /// The least end of the voter's log since then. A vote can wait for the disk while the log changes.
    own: LogPosition,
}

#[derive(Debug)]
pub(super) struct Voter<'a, 'l> {
    /// The leaders of all terms, if this node can have heard from them without a step that shows it.
    leaders: Option<&'l Leaders<'a>>,
    /// The leaders that it has heard from.
    heard: BTreeSet<(Term, NodeId)>,
    /// The votes since its start, including those that are not stored yet.
    in_memory: Votes<'a>,
    calls: BTreeMap<(Term, NodeId), Call<'a>>,
    /// The votes that it has received as a candidate: term, voter and step.
    received: Vec<((Term, NodeId), &'a Step<'a>)>,
    /// The term in which it has asked for votes, until it leads.
    campaign: Option<Term>,
    /// The log ends here or later.
    least_end: LogPosition,
    /// The leader that this witness lets go on alone.
    alone: Option<NodeId>,
}

impl<'a, 'l> Voter<'a, 'l> {
    pub(super) fn new(steps: &[Step<'_>], leaders: &'l Leaders<'a>) -> Self {
        // A recording without states was made beside the node, and can miss messages.
        let is_complete = steps.iter().any(|step| step.now.is_some())
            && steps.iter().any(|step| step.message().is_some())
            && steps.iter().all(|step| !step.follows_gap);
        Self {
            leaders: (!is_complete).then_some(leaders),
            heard: BTreeSet::new(),
            in_memory: Votes::new(),
            calls: BTreeMap::new(),
            received: Vec::new(),
            campaign: None,
            least_end: LogPosition::ZERO,
            alone: None,
        }
    }

    pub(super) fn take(
        &mut self,
        step: &'a Step<'a>,
        votes: &mut Votes<'a>,
        findings: &mut Findings<'a>,
    ) {
        if step.follows_gap || matches!(step.did, Did::Restart) {
            self.in_memory.clear();
            self.calls.clear();
            (self.campaign, self.least_end, self.alone) = (None, LogPosition::ZERO, None);
        }
        match &step.did {
            Did::Send(to, message) => self.send(step, *to, message, votes, findings),
            // A candidate has sent no entries, so it gets only first votes.
            Did::Receive(vote) if is_vote(vote) && self.campaign == Some(vote.term()) => {
                self.received.push(((vote.term(), vote.from()), step));
            }
            Did::Receive(message) => self.receive(step, message),
            Did::Install(position) => self.lower_end(*position),
            Did::Restart | Did::Other => {}
        }
        if let Some(now) = &step.now {
            self.lower_end(now.log.last());
            (self.least_end, self.alone) = (now.log.last(), step.alone);
            if let Some(candidate) = now.voted_for.filter(|&id| !self.follows(now.term, id)) {
                cast(
                    &mut self.in_memory,
                    (now.term, now.id),
                    candidate,
                    step,
                    findings,
                );
            }
        }
    }

    /// Call this after the steps of all nodes, so that a double vote is reported at its voter if possible.
    pub(super) fn finish(self, votes: &mut Votes<'a>, findings: &mut Findings<'a>) {
        for (ballot, step) in self.received {
            cast(votes, ballot, step.node, step, findings);
        }
    }

    /// Returns whether the node knows this leader. It then counts the leader as its vote, which elects nobody.
    fn follows(&self, term: Term, id: NodeId) -> bool {
        self.heard.contains(&(term, id)) || self.leaders.is_some_and(|it| it.has_led(term, id))
    }

    fn newest_leader_term(&self) -> Option<Term> {
        self.heard.last().map(|it| it.0)
    }

    fn send(
        &mut self,
        step: &'a Step<'a>,
        to: NodeId,
        message: &Message,
        votes: &mut Votes<'a>,
        findings: &mut Findings<'a>,
    ) {
        let (term, voter) = (message.term(), step.node);
        if candidacy(message).is_some() {
            // A slow link can show the call for one node after the entries for another one.
            self.campaign = (!self.heard.contains(&(term, voter))).then_some(term);
            cast(votes, (term, voter), voter, step, findings);
        } else if is_vote(message) {
            if !self.follows(term, to) {
                cast(&mut self.in_memory, (term, voter), to, step, findings);
                cast(votes, (term, voter), to, step, findings);
            }
            if let Some(call) = self.calls.get(&(term, to)) {
                let verdict = election_restriction(term, (voter, call.own), (to, call.last));
                findings.note(Rule::ElectionRestriction, step, call.step, verdict);
            }
        } else if matches!(message, Message::AppendEntriesCall { .. }) {
            self.heard.insert((term, voter));
            self.campaign.take_if(|it| *it <= term);
        } else if let Some(position) = acknowledged(message)
            && self.newest_leader_term() <= Some(term)
        {
            self.least_end = self.least_end.max(position);
        }
        if !message.kind().is_pre_vote() {
            self.calls.retain(|key, _| key.0 >= term);
        }
    }

    fn receive(&mut self, step: &'a Step<'a>, message: &Message) {
        if let Some(last) = candidacy(message) {
            let mut own = self.least_end;
            if self.alone.is_some_and(|leader| leader != message.from()) {
                own.index = LogIndex::new(u64::MAX);
            }
            let call = self.calls.entry((message.term(), message.from()));
            let call = call.or_insert(Call { step, last, own });
            (call.last, call.own) = (call.last.max(last), call.own.min(own));
        }
        if let Message::AppendEntriesCall {
            header,
            commit_index,
            entries,
        } = message
        {
            self.heard.insert((header.term, header.from));
            if header.term > self.least_end.term || *commit_index <= entries.last_position().index {
                self.alone = None;
            }
            // The state after this call can be written later.
            if header.term > self.least_end.term && !entries.is_empty() {
                self.lower_end(entries.last_position());
            }
        }
    }

    fn lower_end(&mut self, end: LogPosition) {
        if end < self.least_end {
            self.least_end = end;
            self.calls
                .values_mut()
                .for_each(|call| call.own = call.own.min(end));
        }
    }
}

/// Notes a vote, and compares it with the first vote of this voter in this term.
fn cast<'a>(
    votes: &mut Votes<'a>,
    (term, voter): (Term, NodeId),
    candidate: NodeId,
    step: &'a Step<'a>,
    findings: &mut Findings<'a>,
) {
    let (first, earlier) = *votes.entry((term, voter)).or_insert((candidate, step));
    let verdict = one_vote_per_term(term, voter, first, candidate);
    // The voter is to blame, not the candidate that has received its vote.
    match step.node != voter && earlier.node == voter {
        true => findings.note(Rule::OneVotePerTerm, earlier, step, verdict),
        false => findings.note(Rule::OneVotePerTerm, step, earlier, verdict),
    }
}
