//! [`Leaders`]: the leader of each term, from the steps of all nodes.

use alloc::collections::{BTreeMap, BTreeSet};

use raftbare::{Message, NodeId, Term};

use super::findings::Findings;
use super::life::may_lead_alone;
use super::step::{Did, State, Step, candidacy};
use crate::rule::Rule;
use crate::rules::election_safety;

type Steps<'a> = BTreeMap<(Term, NodeId), &'a Step<'a>>;

#[derive(Debug, Default)]
pub(super) struct Leaders<'a> {
    /// The first step of each node in each term that it leads.
    first: Steps<'a>,
    /// The first of these steps with a state.
    states: Steps<'a>,
    /// The steps in which nodes ask for votes.
    candidacies: Steps<'a>,
    /// The senders of calls that have arrived. Their own recordings can be missing.
    heard: BTreeSet<(Term, NodeId)>,
}

impl<'a> Leaders<'a> {
    /// Collects the leaders, and checks that each term has at most one.
    pub(super) fn of(nodes: &[&'a [Step<'a>]], findings: &mut Findings<'a>) -> Self {
        let mut this = Self::default();
        nodes.iter().copied().flatten().for_each(|it| this.take(it));
        let mut by_term = BTreeMap::new();
        for (&(term, id), &step) in &this.first {
            let first = *by_term.entry(term).or_insert(step);
            let verdict = election_safety(term, first.node, id);
            findings.note(Rule::ElectionSafety, step, first, verdict);
        }
        this
    }

    fn take(&mut self, step: &'a Step<'a>) {
        match &step.did {
            Did::Send(_, Message::AppendEntriesCall { header, .. }) => {
                self.first.entry((header.term, step.node)).or_insert(step);
            }
            Did::Send(_, message) if candidacy(message).is_some() => {
                self.candidacies.insert((message.term(), step.node), step);
            }
            Did::Receive(Message::AppendEntriesCall { header, .. }) => {
                self.heard.insert((header.term, header.from));
            }
            _ => {}
        }
        if let Some(now) = step.now.as_deref().filter(|now| now.role.is_leader()) {
            let key = (now.term, step.node);
            if self.first.contains_key(&key) || has_stored_term(now) {
                self.first.entry(key).or_insert(step);
                self.states.entry(key).or_insert(step);
            }
        }
    }

    pub(super) fn has_led(&self, term: Term, id: NodeId) -> bool {
        self.first.contains_key(&(term, id)) || self.heard.contains(&(term, id))
    }

    /// For each leader, its term and the step that shows most of its log: a state, or else its call for votes.
    pub(super) fn logs(&self) -> impl Iterator<Item = (Term, &'a Step<'a>)> {
        self.first.keys().filter_map(|key| {
            let step = self.states.get(key).or_else(|| self.candidacies.get(key))?;
            Some((key.0, *step))
        })
    }
}

/// The only voter leads before its term is stored, and a crash can undo that.
fn has_stored_term(leader: &State) -> bool {
    !may_lead_alone(leader) || leader.log.term_at(leader.commit_index) == Some(leader.term)
}
