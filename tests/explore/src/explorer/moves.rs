//! The transitions from a state.

use raftbare::{LogIndex, Message, Node, NodeId};
use raftbare_sim::checker::Violation;
use raftbare_sim::server::Payload;

use super::{Explorer, Row};
use crate::bounds::Crash;
use crate::budget::{Budget, Trouble};
use crate::elections::Elector;
use crate::exception::Exception;
use crate::step::{After, FENCED, Input, Local, Outcome};
use crate::witness::{Part, WITNESS};

/// An interned input.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Key {
    Timeout,
    Stall,
    StepDown,
    ResetWitnesses,
    Limit(Option<u8>),
    /// A dismissal by the server with this index.
    Dismiss(u8),
    Propose,
    Config,
    Snapshot,
    /// A transfer to the server with this index, or an abort.
    Transfer(Option<u8>),
    Read(u32),
    /// Receive this message with this number of its entries, or with [`Key::WHOLE`].
    Receive(u32, u8),
    /// Make this number of writes.
    Write(u8),
    Report,
    Take,
}

impl Key {
    pub(super) const WHOLE: u8 = u8::MAX;

    /// The event that this input consumes from the budget.
    const fn cost(self) -> Option<Trouble> {
        match self {
            Self::Timeout | Self::Stall => Some(Trouble::Timeout),
            Self::Propose => Some(Trouble::Command),
            Self::Config => Some(Trouble::Change),
            Self::Snapshot => Some(Trouble::Snapshot),
            Self::Transfer(_) => Some(Trouble::Transfer),
            Self::Read(_) => Some(Trouble::Read),
            Self::Receive(_, Self::WHOLE)
            | Self::Write(_)
            | Self::Take
            | Self::StepDown
            | Self::ResetWitnesses
            | Self::Limit(_)
            | Self::Dismiss(_) => None,
            Self::Report => Some(Trouble::Duplicate),
            Self::Receive(..) => Some(Trouble::Cut),
        }
    }
}

impl After {
    const fn cost(self) -> Option<Trouble> {
        match self {
            Self::Taken => None,
            Self::Waits(_) => Some(Trouble::Wait),
            Self::Crashed(_) => Some(Trouble::Crash),
        }
    }
}

/// Returns the remaining budget after an optional event.
fn pay(budget: Budget, cost: Option<Trouble>) -> Option<Budget> {
    cost.map_or(Some(budget), |trouble| budget.less(trouble))
}

/// An interned outcome. Its messages have the indexes of their receivers.
#[derive(Debug)]
pub(super) struct InternedOutcome {
    pub(super) after: After,
    local: u32,
    sent: Box<[(u8, u32)]>,
    /// The server's state before the crash.
    crashed: Option<u32>,
    pub(super) violation: Option<Violation>,
}

/// Facts about a local state that the search needs.
#[derive(Debug, Clone, Copy)]
pub(super) struct Facts {
    is_leader: bool,
    may_time_out: bool,
    may_snapshot: bool,
    may_change: bool,
    may_read: bool,
    has_async_storage: bool,
    waiting_writes: u8,
    has_actions: bool,
    may_propose: bool,
    may_reset: bool,
    /// The commit index and the last index, if the limit for the witnesses can change.
    limits: Option<(u8, u8)>,
    may_recover: bool,
    /// The number of its [`Elector`].
    pub(super) elector: u32,
}

/// An interned step.
#[derive(Debug, Clone, Copy)]
pub(super) struct Label {
    pub(super) place: usize,
    pub(super) key: Key,
    pub(super) before: u32,
    pub(super) outcome: usize,
    pub(super) is_duplicate: bool,
}

/// A step of the cluster.
#[derive(Debug, Clone)]
pub struct Move {
    /// The server before the step.
    pub before: Local,
    /// The input of the step.
    pub input: Input,
    /// How far the server has executed its actions.
    pub after: After,
    /// The server after the step, or at the violation.
    pub local: Local,
    /// Whether the delivered message also stays in flight.
    pub is_duplicate: bool,
}

impl Explorer {
    /// Interns a local state.
    pub(super) fn number_of(&mut self, local: Local) -> u32 {
        let (number, is_new) = self.locals.insert_full(local);
        if is_new {
            let local = &self.locals[number];
            let (elector, _) = self.memo.electors.insert_full(Elector::of(local));
            let facts = self.facts_of(local, number_from(elector));
            self.memo.facts.push(facts);
        }
        number_from(number)
    }

    fn facts_of(&self, local: &Local, elector: u32) -> Facts {
        let node = local.node();
        let is_leader = node.role().is_leader();
        let leading = match &local.part {
            Some(Part::Server(leading)) if is_leader => Some(leading),
            _ => None,
        };
        // A `Replica` takes no proposals while it finishes its own removal.
        let may_propose = is_leader && (leading.is_none() || node.config().contains(node.id()));
        let removes_itself = self.bounds.allows(Exception::LeaderRemovesItself)
            && leading.is_some_and(|it| it.witness_may_be_ahead(node))
            && !self.target_of(node).contains(&node.id());
        let indexes = [node.commit_index(), node.log().last_position().index];
        Facts {
            is_leader,
            may_time_out: is_leader || node.current_term().get() < self.bounds.max_term,
            may_snapshot: local.server.state.applied > node.log().snapshot_position().index,
            may_change: may_propose && !removes_itself && !node.config().is_joint_consensus(),
            may_read: is_leader && local.read.is_none(),
            has_async_storage: local.server.has_async_storage(),
            waiting_writes: local.server.waiting_writes().len() as u8,
            has_actions: !node.actions().is_empty(),
            may_propose,
            may_reset: leading.is_some_and(|it| it.may_reset),
            limits: leading
                .filter(|it| it.limits > 0)
                .map(|_| indexes.map(|it| it.get() as u8).into()),
            may_recover: local.voter().is_none()
                && [node.id(), WITNESS]
                    .iter()
                    .all(|&id| node.config().contains(id)),
            elector,
        }
    }

    /// The voters of the next change at this leader.
    fn target_of(&self, node: &Node) -> &[NodeId] {
        let (first, second) = (&self.bounds.target, &self.bounds.second_target);
        match !second.is_empty() && node.config().voters == first.iter().copied().collect() {
            true => second,
            false => first,
        }
    }

    /// Returns the possible inputs of the server with this index.
    fn inputs(&self, row: &Row, place: usize, budget: Budget) -> Vec<Key> {
        let facts = self.memo.facts[row[2 * place] as usize];
        let (history, id) = (self.history(row), NodeId::new(place as u64 + 1));
        let mut keys = Vec::new();
        let read_bound = match history.recovering {
            Some(stopped) if stopped == id => return keys,
            Some(_) => FENCED,
            None => history.commit_index(),
        };
        if self.bounds.recovers && id == WITNESS && history.recovering.is_none() {
            let may_recover = |&it: &usize| self.memo.facts[row[2 * it] as usize].may_recover;
            let servers = (0..self.bounds.disks.len()).filter(may_recover);
            keys.extend(servers.map(|it| Key::Dismiss(it as u8)));
        }
        let possible = [
            (facts.may_time_out, Key::Timeout),
            (facts.is_leader && self.bounds.opening.is_some(), Key::Stall),
            (facts.is_leader && self.bounds.steps_down, Key::StepDown),
            (facts.may_reset, Key::ResetWitnesses),
            (facts.may_propose, Key::Propose),
            (facts.may_change, Key::Config),
            (facts.may_snapshot, Key::Snapshot),
            (facts.may_read, Key::Read(read_bound.get() as u32)),
            (facts.has_async_storage, Key::Report),
            (facts.has_actions || budget.has(Trouble::Crash), Key::Take),
        ];
        keys.extend(possible.iter().filter(|it| it.0).map(|it| it.1));
        if let Some((commit, last)) = facts.limits {
            keys.extend(
                [None, Some(0)]
                    .into_iter()
                    .chain((commit..=last).map(Some))
                    .map(Key::Limit),
            );
        }
        keys.extend((1..=facts.waiting_writes).map(Key::Write));
        if facts.is_leader && budget.has(Trouble::Transfer) {
            keys.push(Key::Transfer(None));
            let others = (0..self.bounds.disks.len()).filter(|&other| other != place);
            keys.extend(others.map(|other| Key::Transfer(Some(other as u8))));
        }
        for &payload in &self.inboxes[row[2 * place + 1] as usize] {
            keys.push(Key::Receive(payload, Key::WHOLE));
            if let Payload::Raft(Message::AppendEntriesCall { entries, .. }, _) =
                &self.payloads[payload as usize]
                && budget.has(Trouble::Cut)
            {
                keys.extend((0..entries.len() as u8).map(|len| Key::Receive(payload, len)));
            }
        }
        keys.retain(|key| pay(budget, key.cost()).is_some());
        keys
    }

    fn input(&self, local: u32, key: Key) -> Input {
        match key {
            Key::Timeout => Input::Timeout,
            Key::Stall => Input::Stall,
            Key::StepDown => Input::StepDown,
            Key::ResetWitnesses => Input::ResetWitnesses,
            Key::Limit(index) => Input::Limit(index.map(|it| LogIndex::new(it.into()))),
            Key::Dismiss(place) => Input::Dismiss(NodeId::new(u64::from(place) + 1)),
            Key::Propose => Input::Propose,
            Key::Config => {
                let node = self.locals[local as usize].node();
                let mut config = node.config().clone();
                config.new_voters = self.target_of(node).iter().copied().collect();
                Input::Config(config)
            }
            Key::Snapshot => Input::Snapshot,
            Key::Transfer(to) => Input::Transfer(to.map(|place| NodeId::new(u64::from(place) + 1))),
            Key::Read(bound) => Input::Read(LogIndex::new(bound.into())),
            Key::Receive(payload, cut) => {
                let cut = (cut != Key::WHOLE).then_some(cut.into());
                Input::Receive(self.payloads[payload as usize].clone(), cut)
            }
            Key::Write(count) => Input::Write(count.into()),
            Key::Report => Input::Report,
            Key::Take => Input::Take,
        }
    }

    /// Returns the outcomes of an input, as a range of the memoized outcomes.
    pub(super) fn outcomes(&mut self, local: u32, key: Key) -> std::ops::Range<usize> {
        if let Some(&(start, end)) = self.memo.steps.get(&(local, key)) {
            return start as usize..end as usize;
        }
        let input = self.input(local, key);
        let crash = match self.bounds.delayed {
            Some(_) if key != Key::Take => Crash::Never,
            _ => self.bounds.crash(),
        };
        let waits = self.bounds.waits > 0;
        let start = self.memo.outcomes.len();
        for outcome in self.locals[local as usize].outcomes_within(&input, crash, waits) {
            let numbers = self.intern_outcome(outcome);
            self.memo.outcomes.push(numbers);
        }
        let end = self.memo.outcomes.len();
        let range = (number_from(start), number_from(end));
        self.memo.steps.insert((local, key), range);
        start..end
    }

    fn intern_outcome(&mut self, outcome: Outcome) -> InternedOutcome {
        let mut sent = Vec::new();
        for (to, payload) in outcome.sent {
            let place = to.get().wrapping_sub(1);
            if place < self.bounds.disks.len() as u64 {
                let (payload, _) = self.payloads.insert_full(payload);
                sent.push((place as u8, number_from(payload)));
            }
        }
        InternedOutcome {
            after: outcome.after,
            local: self.number_of(outcome.local),
            sent: sent.into(),
            crashed: outcome.crashed.map(|local| self.number_of(local)),
            violation: outcome.verdict.err(),
        }
    }

    /// Finds each step from a state with its successor, or the first step that violates a property. Omits steps that only
    /// lose a message or a part of the budget, because everything that can follow such a step can also happen without it.
    pub(super) fn moves(
        &mut self,
        row: &Row,
        mut each: impl FnMut(&Label, &Row),
    ) -> Result<(), (Label, Violation)> {
        let budget = Budget::from_bits(row[self.width() - 1]);
        for place in 0..self.bounds.disks.len() {
            let before = row[2 * place];
            for key in self.inputs(row, place, budget) {
                let Some(budget) = pay(budget, key.cost()) else {
                    continue;
                };
                for outcome in self.outcomes(before, key) {
                    let numbers = &self.memo.outcomes[outcome];
                    let Some(budget) = pay(budget, numbers.after.cost()) else {
                        continue;
                    };
                    let mut label = Label {
                        place,
                        key,
                        before,
                        outcome,
                        is_duplicate: false,
                    };
                    if let Some(violation) = &numbers.violation {
                        return Err((label, violation.clone()));
                    }
                    let teaches = numbers.crashed.is_some_and(|crashed| crashed != before);
                    if numbers.local == before && numbers.sent.is_empty() && !teaches {
                        continue;
                    }
                    let next = self.follow(row, label, budget).map_err(|it| (label, it))?;
                    self.lose_messages(&next, outcome, &mut |row| each(&label, row));
                    if let (Key::Receive(..), Some(budget)) = (key, budget.less(Trouble::Duplicate))
                    {
                        label.is_duplicate = true;
                        let next = self.follow(row, label, budget).map_err(|it| (label, it))?;
                        self.lose_messages(&next, outcome, &mut |row| each(&label, row));
                    }
                }
            }
        }
        Ok(())
    }

    /// Calls `each` for each choice of as many delayed messages as the bounds allow. Keeping fewer leads to nothing new.
    fn lose_messages(&mut self, row: &Row, outcome: usize, each: &mut impl FnMut(&Row)) {
        let Some(limit) = self.bounds.delayed else {
            return each(row);
        };
        let sent = &self.memo.outcomes[outcome].sent;
        let mut delayed = Vec::new();
        for place in 0..self.bounds.disks.len() {
            let inbox = self.inboxes[row[2 * place + 1] as usize].iter();
            let older = inbox.filter(|&&it| !sent.contains(&(place as u8, it)));
            delayed.extend(older.map(|&it| (2 * place + 1, it)));
        }
        let surplus = delayed.len().saturating_sub(limit.into());
        self.lose(row, &delayed, surplus, each);
    }

    /// Calls `each` for each way to lose `count` of these messages, each given with the column of its inbox.
    fn lose(
        &mut self,
        row: &Row,
        messages: &[(usize, u32)],
        count: usize,
        each: &mut impl FnMut(&Row),
    ) {
        if count == 0 {
            return each(row);
        }
        for (at, &(inbox, payload)) in messages.iter().enumerate() {
            let mut next = *row;
            next[inbox] = self.without(row[inbox], payload);
            self.lose(&next, &messages[at + 1..], count - 1, each);
        }
    }

    /// The state that a step leads to.
    pub(super) fn follow(
        &mut self,
        row: &Row,
        label: Label,
        budget: Budget,
    ) -> Result<Row, Violation> {
        let (place, width) = (label.place, self.width());
        let mut next = *row;
        if let (Key::Receive(payload, _), false) = (label.key, label.is_duplicate) {
            next[2 * place + 1] = self.without(next[2 * place + 1], payload);
        }
        let local = self.memo.outcomes[label.outcome].local;
        next[2 * place] = local;
        next[2 * place + 1] = self.alive(local, next[2 * place + 1]);
        for at in 0..self.memo.outcomes[label.outcome].sent.len() {
            let (to, payload) = self.memo.outcomes[label.outcome].sent[at];
            let to = 2 * usize::from(to);
            next[to + 1] = self.with(next[to + 1], payload);
            next[to + 1] = self.alive(next[to], next[to + 1]);
        }
        next[width - 1] = budget.bits();
        if self.bounds.has_witness {
            self.record_step(&mut next, label);
        }
        if let Some(crashed) = self.memo.outcomes[label.outcome].crashed {
            self.observe(&mut next, place, crashed)?;
        }
        if local != label.before {
            self.observe(&mut next, place, local)?;
        }
        Ok(next)
    }

    /// Expands an interned step.
    pub(super) fn describe(&self, label: Label) -> Move {
        let outcome = &self.memo.outcomes[label.outcome];
        Move {
            before: self.locals[label.before as usize].clone(),
            input: self.input(label.before, label.key),
            after: outcome.after,
            local: self.locals[outcome.local as usize].clone(),
            is_duplicate: label.is_duplicate,
        }
    }
}

/// Narrows the index of an interned value to the 32 bits that a row stores.
pub(super) fn number_from(index: usize) -> u32 {
    u32::try_from(index).expect("fewer than 2^32 of anything")
}
