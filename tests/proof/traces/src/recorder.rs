//! [`Recorder`]: collects the steps of a cluster, and assigns each output to a step.
//!
//! In the model, a node sends a message in the state that justifies it. A real message first waits in a queue or for a write,
//! while its node moves on. So a message that leaves is added to an earlier step of its node, and one that never leaves is in
//! no step. The checker still decides whether the node could send it in that step.

mod ahead;

use std::collections::{BTreeMap, BTreeSet};

use raftbare::{LogEntries, LogIndex, Message, MessageKind, NodeId, Role};

use crate::step::{AnsweredRead, Disk, Input, Sent, Step, Trace, View, covers};
use ahead::Ahead;

/// The number of a step, among those of all nodes.
pub(crate) type StepId = usize;

#[derive(Debug, Default)]
pub(crate) struct Recorder {
    witnesses: Vec<NodeId>,
    steps: Vec<Step>,
    /// The steps that a crash has undone; see [`ahead`].
    undone: BTreeSet<StepId>,
    lives: BTreeMap<NodeId, Life>,
}

/// A node since its last start.
#[derive(Debug, Default)]
struct Life {
    steps: Vec<StepId>,
    /// Only a server with synchronous storage has this.
    ahead: Option<Ahead>,
}

impl Recorder {
    pub(crate) fn new(witnesses: Vec<NodeId>) -> Self {
        Self {
            witnesses,
            ..Self::default()
        }
    }

    /// The number of steps so far.
    pub(crate) fn len(&self) -> usize {
        self.steps.len() - self.undone.len()
    }

    /// Returns whether the node has changed since its last step.
    pub(crate) fn is_new(&self, node: NodeId, view: &View) -> bool {
        let last = self.steps_of(node).next_back();
        last.is_none_or(|id| self.steps[id].view != *view)
    }

    pub(crate) fn push(&mut self, node: NodeId, input: Input, view: View) -> StepId {
        let id = self.steps.len();
        self.lives.entry(node).or_default().steps.push(id);
        self.steps.push(Step {
            node,
            input,
            view,
            sent: Vec::new(),
            answered: Vec::new(),
            offered: Vec::new(),
        });
        id
    }

    /// Call this after each call of a server with synchronous storage.
    pub(crate) fn compare_with_disk(&mut self, node: NodeId, stored: &LogEntries) {
        if let Some(life) = self.lives.get_mut(&node)
            && let Some(&last) = life.steps.last()
        {
            let ahead = life.ahead.get_or_insert_default();
            ahead.update(last, &self.steps[last].view, stored);
        }
    }

    /// Records a crash that has left this disk.
    pub(crate) fn crash(&mut self, node: NodeId, disk: &Disk) {
        if let Some(life) = self.lives.remove(&node)
            && let Some(ahead) = life.ahead
        {
            let undone = ahead.undo(&life.steps, &mut self.steps, disk);
            self.undone.extend(undone);
        }
    }

    /// Records a message that leaves its node now. Returns the step that has it.
    pub(crate) fn send(&mut self, sent: Sent) -> StepId {
        let last = self.steps_of(sent.message.from()).next_back();
        // If no step fits, the checker rejects the message.
        let id = self.origin(&sent).or(last);
        let id = id.expect("a node takes a step before it sends");
        self.steps[id].sent.push(sent);
        id
    }

    /// Records that a call of this step has lost some of its entries on the way, so that `call` is left.
    pub(crate) fn shorten(&mut self, origin: StepId, call: Message) {
        self.steps[origin].sent.push(Sent {
            message: call,
            to: None,
            disk: None,
        });
    }

    /// Records that a node sends its state at this index as a snapshot.
    pub(crate) fn offer_snapshot(&mut self, node: NodeId, index: LogIndex) {
        let last = self.steps_of(node).next_back();
        let last = last.expect("a node takes a step before it applies an entry");
        self.steps[last].offered.push(index);
    }

    /// Records the answer to the read that the step `begun` has started, unless it has one.
    pub(crate) fn answer_read(&mut self, begun: StepId, index: LogIndex) {
        let Step { node, view, .. } = &self.steps[begun];
        let leads = |step: &Step| step.view.role == Role::Leader && step.view.term == view.term;
        let ready = self.latest(*node, leads).unwrap_or(begun);
        let read = AnsweredRead { id: begun, index };
        if let input @ Input::Other = &mut self.steps[begun].input {
            *input = Input::Read(read);
            self.steps[ready].answered.push(read);
        }
    }

    /// Records reads that the node reports as ready in exactly this step, even if they were answered before.
    pub(crate) fn answer_in(&mut self, step: StepId, reads: impl Iterator<Item = AnsweredRead>) {
        self.steps[step].answered.extend(reads);
    }

    pub(crate) fn finish(self, initial_voters: Vec<NodeId>) -> Trace {
        let steps = self.steps.into_iter().enumerate();
        let kept = steps.filter(|(id, _)| !self.undone.contains(id));
        Trace {
            initial_voters,
            witnesses: self.witnesses,
            steps: kept.map(|(_, step)| step).collect(),
            undone: self.undone.len(),
        }
    }

    /// The step in which the model sends this message.
    fn origin(&self, Sent { message, to, .. }: &Sent) -> Option<StepId> {
        let from = message.from();
        let in_term = |step: &Step| step.view.term == message.term();
        let has_role = |step: &Step, role| in_term(step) && step.view.role == role;
        match message {
            // A witness replies at once.
            _ if self.witnesses.contains(&from) => None,
            Message::RequestVoteCall { .. } => {
                self.latest(from, |step| has_role(step, Role::Candidate))
            }
            // The first request that deserved the vote. The log can have grown since.
            Message::RequestVoteReply { .. } => {
                let mut steps = self.steps_of(from);
                steps.find(|&id| in_term(&self.steps[id]) && grants_vote(&self.steps[id], *to))
            }
            Message::AppendEntriesCall { .. }
                if to.is_some_and(|it| self.witnesses.contains(&it)) =>
            {
                let calls = |step: &Step| matches!(step.input, Input::CallWitnesses);
                self.latest(from, |step| has_role(step, Role::Leader) && calls(step))
            }
            Message::AppendEntriesCall { .. } => {
                self.latest(from, |step| has_role(step, Role::Leader))
            }
            Message::AppendEntriesReply { last_position, .. } => {
                let is_hint = last_position.term != message.term();
                self.latest(from, |step| {
                    in_term(step) && (is_hint || covers(&step.view.log, *last_position))
                })
            }
        }
    }

    /// The steps of a node since its last start, oldest first.
    fn steps_of(&self, node: NodeId) -> impl DoubleEndedIterator<Item = StepId> {
        let life = self.lives.get(&node);
        life.into_iter().flat_map(|it| &it.steps).copied()
    }

    fn latest(&self, node: NodeId, fits: impl Fn(&Step) -> bool) -> Option<StepId> {
        self.steps_of(node).rfind(|&id| fits(&self.steps[id]))
    }
}

/// Returns whether the node has received a vote request of this candidate in this step, and could grant it.
fn grants_vote(step: &Step, candidate: Option<NodeId>) -> bool {
    let Input::Receive { message, .. } = &step.input else {
        return false;
    };
    let Message::RequestVoteCall { last_position, .. } = message else {
        return false;
    };
    let own = step.view.log.last_position();
    let is_request = matches!(
        message.kind(),
        MessageKind::Ordinary | MessageKind::TransferVote
    );
    is_request
        && message.term() == step.view.term
        && Some(message.from()) == candidate
        && step.view.vote == candidate
        && (own.term, own.index) <= (last_position.term, last_position.index)
}
