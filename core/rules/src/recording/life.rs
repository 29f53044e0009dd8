//! [`Life`]: the states of one node, from a start to a crash, and the promises that must survive the crash.

use raftbare::{Message, Term};

use super::findings::Findings;
use super::step::{Did, State, Step, acknowledged, candidacy, is_vote};
use crate::positions::Positions;
use crate::rule::Rule;
use crate::rules::{self, Stored};

#[derive(Debug, Default)]
pub(super) struct Life<'a> {
    /// The last state since the start.
    before: Option<(&'a Step<'a>, &'a State)>,
    /// The message with the highest term that the node has sent.
    term: Option<(Term, &'a Step<'a>)>,
    /// Its last vote, until it hears from a leader.
    vote: Option<&'a Step<'a>>,
    /// Its last acknowledgement, until a later leader can overwrite the entries.
    acknowledgement: Option<(Term, &'a Step<'a>)>,
    /// The term of the latest leader that it has heard from.
    heard: Option<Term>,
}

impl<'a> Life<'a> {
    pub(super) fn take(&mut self, step: &'a Step<'a>, findings: &mut Findings<'a>) {
        if step.follows_gap {
            *self = Self::default();
        }
        match &step.did {
            Did::Restart => self.before = None,
            Did::Send(_, message) => self.note_promise(step, message),
            Did::Receive(Message::AppendEntriesCall { header, .. }) => {
                self.heard = self.heard.max(Some(header.term));
                self.vote
                    .take_if(|it| it.message().map(Message::term) <= self.heard);
                self.acknowledgement.take_if(|it| it.0 < header.term);
            }
            Did::Install(_) => self.acknowledgement = None,
            Did::Receive(_) | Did::Other => {}
        }
        let Some(now) = step.now.as_deref() else {
            return;
        };
        match self.before.replace((step, now)) {
            Some(before) => check_change(before, (step, now), findings),
            None => self.check_promises(step, now, findings),
        }
    }

    fn note_promise(&mut self, step: &'a Step<'a>, message: &Message) {
        let term = message.term();
        if !message.kind().is_pre_vote() && self.term.is_none_or(|it| it.0 < term) {
            self.term = Some((term, step));
        }
        if (is_vote(message) || candidacy(message).is_some()) && self.heard < Some(term) {
            self.vote = Some(step);
        }
        if acknowledged(message).is_some() && self.heard <= Some(term) {
            self.acknowledgement = Some((term, step));
        }
    }

    /// The first state after a restart shows the disk.
    fn check_promises(&self, step: &'a Step<'a>, now: &State, findings: &mut Findings<'a>) {
        let stored = Stored {
            term: now.term,
            vote: now.voted_for,
            log: &now.log,
        };
        // Of an old message with the highest term, only the term is still binding.
        let term = self.term.filter(|it| now.term < it.0).map(|it| it.1);
        for promise in [term, self.vote, self.acknowledgement.map(|it| it.1)]
            .into_iter()
            .flatten()
        {
            if let Did::Send(to, message) = &promise.did {
                let verdict =
                    rules::persist_before_send((step.node, *to), message, &stored, || None);
                findings.note(Rule::PersistBeforeSend, step, promise, verdict);
            }
        }
    }

    /// Returns whether the positions in this state keep their entries forever. A founder, or the only voter, can use a position
    /// again if it crashes before its term is stored.
    pub(super) fn is_lasting(&self, now: &State) -> bool {
        let last = now.log.last().term;
        let is_stored = self.term.is_some_and(|it| last <= it.0)
            || now.log.term_at(now.commit_index) == Some(last);
        last > Term::ZERO && (is_stored || !may_lead_alone(now))
    }
}

fn check_change<'a>(
    (earlier, before): (&'a Step<'a>, &State),
    (step, now): (&'a Step<'a>, &State),
    findings: &mut Findings<'a>,
) {
    let mut note = |rule, verdict| findings.note(rule, step, earlier, verdict);
    let (old, new) = (before.term, now.term);
    let verdict =
        rules::term_never_goes_back(old, new, &format_args!("term {new} follows term {old}"));
    note(Rule::TermNeverGoesBack, verdict);
    let (old, new) = (before.commit_index, now.commit_index);
    let verdict =
        rules::commit_never_goes_back(old, new, &format_args!("commit {new} follows commit {old}"));
    note(Rule::CommitNeverGoesBack, verdict);
    if before.role.is_leader() && now.role.is_leader() && before.term == now.term {
        let verdict = rules::leader_append_only(before.log.last(), &now.log, &now.id);
        note(Rule::LeaderAppendOnly, verdict);
    }
}

/// Returns whether the node is the only voter of a configuration in its log.
pub(super) fn may_lead_alone(now: &State) -> bool {
    let mut configs = now.log.configs();
    configs.any(|(_, config)| config.voters.len() == 1 && config.voters.contains(&now.id))
}
