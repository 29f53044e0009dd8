//! [`Commits`]: the entries that any node has found committed.

use alloc::collections::BTreeMap;
use core::ops::Bound::{Excluded, Unbounded};

use raftbare::{LogIndex, LogPosition, Message, Term};

use super::findings::Findings;
use super::leaders::Leaders;
use super::outline::{Outline, Run};
use super::step::{State, Step, candidacy};
use crate::positions::Positions;
use crate::rule::Rule;
use crate::rules;

/// A committed position, and the step that shows it.
type Commit<'a> = (LogPosition, &'a Step<'a>);

#[derive(Debug, Default)]
pub(super) struct Commits<'a> {
    /// The first and the last committed entry of each term.
    ends: BTreeMap<Term, [Commit<'a>; 2]>,
    /// The last entry that the leader of each term has committed. Other nodes do not know in which term that has happened.
    by_leaders: BTreeMap<Term, Commit<'a>>,
}

impl<'a> Commits<'a> {
    pub(super) fn take_state(
        &mut self,
        step: &'a Step<'a>,
        now: &State,
        new: &[Run],
        findings: &mut Findings<'a>,
    ) {
        // The position of a witness is not committed.
        if now.commit_index >= now.log.first().index {
            let leads = now.role.is_leader().then_some(now.term);
            self.take(step, (&now.log, new), now.commit_index, leads, findings);
        }
    }

    pub(super) fn take_call(
        &mut self,
        step: &'a Step<'a>,
        sent: &Outline,
        findings: &mut Findings<'a>,
    ) {
        let Some(&Message::AppendEntriesCall {
            header,
            commit_index,
            ..
        }) = step.message()
        else {
            return;
        };
        // This is how a leader asks a witness to let it go on alone.
        let is_request = sent.runs.is_empty() && commit_index > sent.last().index;
        if commit_index >= sent.first().index && !is_request {
            let index = commit_index.min(sent.last().index);
            self.take(step, (sent, &sent.runs), index, Some(header.term), findings);
        }
    }

    /// The entries of `log` up to `index` are committed. Its runs before the `new` runs are known.
    fn take(
        &mut self,
        step: &'a Step<'a>,
        (log, new): (&Outline, &[Run]),
        index: LogIndex,
        leads: Option<Term>,
        findings: &mut Findings<'a>,
    ) {
        let last = match rules::commits_own_entry(index, log.term_at(index), &step.node) {
            Ok(last) => last,
            Err(violation) => {
                return findings.note(Rule::StateMachineSafety, step, step, Err(violation));
            }
        };
        let runs = new.iter().take_while(|run| run.last.index <= index);
        let new_terms = runs.filter(|run| run.prev.term != run.last.term);
        let borders = new_terms.flat_map(|run| [run.prev, run.last]);
        for position in borders.chain([log.first(), last]) {
            if position.index > LogIndex::ZERO {
                self.note((position, step), findings);
            }
        }
        if leads == Some(last.term) {
            let known = self.by_leaders.entry(last.term).or_insert((last, step));
            if known.0 < last {
                *known = (last, step);
            }
        }
    }

    /// Compares a new commit with its neighbours in other terms.
    fn note(&mut self, commit: Commit<'a>, findings: &mut Findings<'a>) {
        let (position, step) = commit;
        match self.ends.get_mut(&position.term) {
            Some([first, _]) if position < first.0 => *first = commit,
            Some([_, last]) if position > last.0 => *last = commit,
            Some(_) => return findings.note(Rule::StateMachineSafety, step, step, Ok(())),
            None => drop(self.ends.insert(position.term, [commit; 2])),
        }
        let before = self
            .ends
            .range(..position.term)
            .next_back()
            .map(|it| it.1[1]);
        let after = self
            .ends
            .range((Excluded(position.term), Unbounded))
            .next()
            .map(|it| it.1[0]);
        for (known, other) in before.into_iter().chain(after) {
            let verdict = rules::state_machine_safety(known, position, &step.node);
            findings.note(Rule::StateMachineSafety, step, other, verdict);
        }
    }

    /// Compares the log of each leader with the last commit of an earlier term.
    pub(super) fn check_leaders(&self, leaders: &Leaders<'a>, findings: &mut Findings<'a>) {
        for (term, step) in leaders.logs() {
            let Some((&in_term, &(position, other))) = self.by_leaders.range(..term).next_back()
            else {
                continue;
            };
            let (committed, node) = ((position, in_term), &step.node);
            let verdict = match (&step.now, step.message().and_then(candidacy)) {
                (Some(now), _) => rules::leader_completeness(committed, &now.log, node),
                (None, Some(end)) => rules::leader_completeness(committed, &end, node),
                (None, None) => continue,
            };
            findings.note(Rule::LeaderCompleteness, step, other, verdict);
        }
    }
}
