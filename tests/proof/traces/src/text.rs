//! The text of a trace, which `Raft/Checker/Parser.lean` reads. Real messages become those of the model here.

use std::collections::BTreeSet;
use std::fmt::Write;

use raftbare::{
    ClusterConfig, LogEntries, LogEntry, LogPosition, Message, MessageKind, NodeId, Role, Term,
};

use crate::step::{AnsweredRead, Disk, Input, Step, Trace, View};

/// The tags of the model's messages.
#[derive(Debug, Clone, Copy)]
enum Tag {
    VoteRequest,
    Vote,
    Append,
    Ack,
    Ping,
    Pong,
    Mark,
    Marked,
    Granted,
}

/// A line, or a part of one.
type Numbers = Vec<u64>;

/// Returns the header of the trace, and a line for each step.
pub(crate) fn of(seed: u64, trace: &Trace) -> String {
    let voters = ids(trace.initial_voters.iter().copied());
    let header = [vec![seed], voters, vec![trace.steps.len() as u64]].concat();
    let steps = trace.steps.iter().map(|it| step(it, &trace.witnesses));
    let mut text = String::new();
    for line in [header].into_iter().chain(steps) {
        for number in line {
            write!(text, "{number} ").expect("a string has room");
        }
        text.pop();
        text.push('\n');
    }
    text
}

fn step(step: &Step, witnesses: &[NodeId]) -> Numbers {
    let (mut sent, mut promises) = (Vec::new(), Vec::new());
    for it in &step.sent {
        let messages = messages(&it.message, it.to, witnesses);
        if let (Some(message), Some(stored)) = (messages.first(), &it.disk) {
            promises.push([message.clone(), disk(stored)].concat());
        }
        for message in messages {
            // The model's network delivers a message to every node, any number of times.
            if !sent.contains(&message) {
                sent.push(message);
            }
        }
    }
    [
        vec![step.node.get()],
        input(step, witnesses),
        view(&step.view),
        vec![step.view.durable.get()],
        list(sent),
        list(promises),
        list(step.answered.iter().copied().map(read)),
        list(step.offered.iter().map(|index| vec![index.get()])),
    ]
    .concat()
}

fn input(step: &Step, witnesses: &[NodeId]) -> Numbers {
    match &step.input {
        Input::Other | Input::CallWitnesses => vec![0],
        Input::Restart => vec![1],
        Input::Receive { message, matched } => {
            let messages = messages(message, Some(step.node), witnesses);
            let matched = option(matched.map(|index| vec![index.get()]));
            [vec![2], list(messages), matched].concat()
        }
        Input::Read(it) => [vec![3], read(*it)].concat(),
    }
}

/// The messages of the model that a real one stands for.
///
/// Pre-votes, refusals and orders to campaign have none: they can only raise a term or start an election, which the model
/// allows at any time.
fn messages(message: &Message, to: Option<NodeId>, witnesses: &[NodeId]) -> Vec<Numbers> {
    if !matches!(
        message.kind(),
        MessageKind::Ordinary | MessageKind::TransferVote
    ) {
        return Vec::new();
    }
    let (term, from) = (message.term().get(), message.from().get());
    let seqno = message.seqno().get();
    let tagged = |tag: Tag, rest: &[u64]| [&[tag as u64, term], rest].concat();
    match message {
        Message::RequestVoteCall { last_position, .. } => {
            let fields = [vec![from], position(*last_position)].concat();
            vec![tagged(Tag::VoteRequest, &fields)]
        }
        Message::RequestVoteReply { vote_granted, .. } => {
            let candidate = to.filter(|_| *vote_granted);
            Vec::from_iter(candidate.map(|it| tagged(Tag::Vote, &[from, it.get()])))
        }
        Message::AppendEntriesCall {
            commit_index,
            entries,
            ..
        } => {
            let call = match to.filter(|to| witnesses.contains(to)) {
                Some(witness) => {
                    let index = entries.prev_position().index;
                    let alone = u64::from(*commit_index > index);
                    tagged(Tag::Mark, &[from, witness.get(), seqno, index.get(), alone])
                }
                None => {
                    let fields = [vec![from], log(entries), vec![commit_index.get()]].concat();
                    tagged(Tag::Append, &fields)
                }
            };
            vec![call, tagged(Tag::Ping, &[seqno])]
        }
        Message::AppendEntriesReply { last_position, .. } => {
            // The reply to a call of an older term has the number 0, which no leader counts.
            let answers_call = seqno > 0;
            let reply = match last_position.index.get() {
                _ if !witnesses.contains(&message.from()) => {
                    let fields = [vec![from], position(*last_position)].concat();
                    Some(tagged(Tag::Ack, &fields))
                }
                _ if !answers_call || last_position.term != message.term() => None,
                u64::MAX => Some(tagged(Tag::Granted, &[from, seqno])),
                index => Some(tagged(Tag::Marked, &[from, index])),
            };
            let pong = answers_call.then(|| tagged(Tag::Pong, &[from, seqno]));
            reply.into_iter().chain(pong).collect()
        }
    }
}

fn view(view: &View) -> Numbers {
    let role = match view.role {
        Role::Follower => 0,
        Role::Candidate => 1,
        Role::Leader => 2,
    };
    [
        vec![view.term.get()],
        optional_id(view.vote),
        vec![role, view.commit.get()],
        log(&view.log),
        config(&view.config),
        position(view.mark),
        optional_id(view.alone),
    ]
    .concat()
}

fn disk(disk: &Disk) -> Numbers {
    let term = vec![disk.term.get()];
    [term, optional_id(disk.vote), log(&disk.log)].concat()
}

/// The position before the entries, and the entries in runs of equal ones.
fn log(entries: &LogEntries) -> Numbers {
    let all = entries.iter_with_positions();
    let all: Vec<_> = all.map(|(at, entry)| (at.term, entry)).collect();
    let runs = all.chunk_by(|a, b| a == b).map(|run| {
        let (term, first) = &run[0];
        [entry(*term, first), vec![run.len() as u64]].concat()
    });
    [position(entries.prev_position()), list(runs)].concat()
}

/// The model's `data` tells the kinds of entries apart, and has the learners of a configuration.
fn entry(term: Term, entry: &LogEntry) -> Numbers {
    let (voters, data) = match entry {
        LogEntry::Command => (None, 0),
        LogEntry::Term(_) => (None, 1),
        LogEntry::ClusterConfig(it) => (Some(config(it)), 2 + bit_set(&it.non_voters)),
    };
    [vec![term.get()], option(voters), vec![data]].concat()
}

fn bit_set(ids: &BTreeSet<NodeId>) -> u64 {
    ids.iter().map(|id| 1 << id.get()).sum()
}

fn config(config: &ClusterConfig) -> Numbers {
    let sets = [&config.voters, &config.new_voters];
    sets.map(|set| ids(set.iter().copied())).concat()
}

fn position(position: LogPosition) -> Numbers {
    vec![position.term.get(), position.index.get()]
}

fn read(read: AnsweredRead) -> Numbers {
    vec![read.id as u64, read.index.get()]
}

fn ids(ids: impl IntoIterator<Item = NodeId>) -> Numbers {
    list(ids.into_iter().map(|id| vec![id.get()]))
}

fn optional_id(id: Option<NodeId>) -> Numbers {
    option(id.map(|id| vec![id.get()]))
}

/// An option is a list of at most one item.
fn option(item: Option<Numbers>) -> Numbers {
    list(item)
}

fn list(items: impl IntoIterator<Item = Numbers>) -> Numbers {
    let mut numbers = vec![0];
    for item in items {
        numbers[0] += 1;
        numbers.extend(item);
    }
    numbers
}
