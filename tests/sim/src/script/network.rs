//! Messages in flight between the nodes of a script.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{Display, Formatter, Result};

use raftbare::{LogEntry, Message, NodeId};

use super::verb::{Links, Messages, Verb, Which};
use crate::server::Payload;

/// A packet in flight: a message or a snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Flying {
    /// The ID of this message among all that were ever in flight, from 1. A duplicate has its own ID, and an injected
    /// message has 0.
    pub number: u64,
    /// The sender.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
    /// The content of the message.
    pub payload: Payload,
}

impl Flying {
    fn entry_count(&self) -> usize {
        match &self.payload {
            Payload::Raft(Message::AppendEntriesCall { entries, .. }, _) => entries.len(),
            _ => 0,
        }
    }
}

impl Display for Flying {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match &self.payload {
            Payload::Raft(message, _) => write!(f, "{} < {message}", self.to),
            Payload::Snapshot(snapshot) => {
                let position = snapshot.position;
                let config = &snapshot.config;
                write!(f, "{} < snapshot {position} {config}", self.to)
            }
        }
    }
}

/// How much was sent over a link.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Sent {
    /// RequestVoteCalls.
    pub vote_calls: usize,
    /// RequestVoteReplies.
    pub vote_replies: usize,
    /// AppendEntriesCalls.
    pub append_calls: usize,
    /// The entries in those calls.
    pub entries: usize,
    /// AppendEntriesReplies.
    pub append_replies: usize,
    /// Snapshots.
    pub snapshots: usize,
}

impl Sent {
    fn record(&mut self, payload: &Payload) {
        match payload {
            Payload::Raft(Message::RequestVoteCall { .. }, _) => self.vote_calls += 1,
            Payload::Raft(Message::RequestVoteReply { .. }, _) => self.vote_replies += 1,
            Payload::Raft(Message::AppendEntriesCall { entries, .. }, _) => {
                self.append_calls += 1;
                self.entries += entries.len();
            }
            Payload::Raft(Message::AppendEntriesReply { .. }, _) => self.append_replies += 1,
            Payload::Snapshot(_) => self.snapshots += 1,
        }
    }
}

impl Display for Sent {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        let mut separator = "";
        for (name, count) in [
            ("RequestVoteCall", self.vote_calls),
            ("RequestVoteReply", self.vote_replies),
            ("AppendEntriesCall", self.append_calls),
            ("entries", self.entries),
            ("AppendEntriesReply", self.append_replies),
            ("snapshot", self.snapshots),
        ] {
            if count > 0 {
                write!(f, "{separator}{name} {count}")?;
                separator = ", ";
            }
        }
        Ok(())
    }
}

/// The most messages that are in flight or held, and the most entries to which `duplicate` may bring them. Forty lines of
/// that verb would otherwise fill any memory.
const MAX_MESSAGES: usize = 100_000;
const MAX_ENTRIES: usize = 10_000_000;

/// A network that delivers packets only when the script says so.
#[derive(Debug, Default, Clone)]
pub(super) struct Network {
    /// In flight, oldest first.
    pub(super) in_flight: Vec<Flying>,
    /// Held, oldest first.
    pub(super) held: Vec<Flying>,
    cut: BTreeSet<(NodeId, NodeId)>,
    /// The ID of the newest message.
    last_id: u64,
    sent: BTreeMap<(NodeId, NodeId), Sent>,
}

impl Network {
    /// Fails if a verb would add to the messages beyond a limit. The verbs that remove messages always pass.
    pub(super) fn check_room(&self, verb: &Verb) -> core::result::Result<(), String> {
        let too_many = |limit, what| {
            Err(format!(
                "more than {limit} {what} would be in flight: deliver or lose some first"
            ))
        };
        let added = match verb {
            Verb::Duplicate(messages) => {
                let copies = selected(&self.in_flight, messages);
                let copied = copies.iter().map(|&index| &self.in_flight[index]);
                let all = self.in_flight.iter().chain(&self.held).chain(copied);
                if all.map(Flying::entry_count).sum::<usize>() > MAX_ENTRIES {
                    return too_many(MAX_ENTRIES, "entries");
                }
                copies.len()
            }
            Verb::Timeout(_)
            | Verb::Propose(..)
            | Verb::Heartbeat(_)
            | Verb::Read(_)
            | Verb::Inject(..) => 1,
            _ => return Ok(()),
        };
        if self.in_flight.len() + self.held.len() + added > MAX_MESSAGES {
            return too_many(MAX_MESSAGES, "messages");
        }
        Ok(())
    }

    /// Counts a message, and sends it unless the link is cut.
    pub(super) fn send(&mut self, from: NodeId, to: NodeId, payload: Payload) {
        let link = (from, to);
        self.sent.entry(link).or_default().record(&payload);
        if !self.cut.contains(&link) {
            self.last_id += 1;
            self.in_flight.push(Flying {
                number: self.last_id,
                from,
                to,
                payload,
            });
        }
    }

    /// Returns whether a link drops all messages.
    pub(super) fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        self.cut.contains(&(from, to))
    }

    pub(super) fn cut(&mut self, from: NodeId, to: NodeId) {
        self.cut.insert((from, to));
    }

    pub(super) fn heal(&mut self, links: &Links) {
        self.cut.retain(|&(from, to)| !links.contains(from, to));
    }

    /// Takes these messages out of flight.
    pub(super) fn take(&mut self, messages: &Messages) -> Vec<Flying> {
        remove_selected(&mut self.in_flight, messages)
    }

    /// Puts held messages back into flight. Returns them.
    pub(super) fn release(&mut self, messages: &Messages) -> Vec<Flying> {
        let released = remove_selected(&mut self.held, messages);
        self.in_flight.extend_from_slice(&released);
        released
    }

    /// Duplicates messages in flight, and returns them.
    pub(super) fn duplicate(&mut self, messages: &Messages) -> Vec<Flying> {
        let mut copies = remove_selected(&mut self.in_flight.clone(), messages);
        for copy in &mut copies {
            self.last_id += 1;
            copy.number = self.last_id;
        }
        self.in_flight.extend_from_slice(&copies);
        copies
    }

    /// Truncates the entries of calls in flight, with their commands. Returns the truncated calls.
    pub(super) fn truncate(&mut self, count: usize, messages: &Messages) -> Vec<Flying> {
        let mut cut = Vec::new();
        for index in selected(&self.in_flight, messages) {
            let packet = &mut self.in_flight[index];
            if let Payload::Raft(Message::AppendEntriesCall { entries, .. }, commands) =
                &mut packet.payload
            {
                entries.truncate(count);
                let is_command = |entry: &LogEntry| *entry == LogEntry::Command;
                commands.truncate(entries.iter().filter(is_command).count());
                cut.push(packet.clone());
            }
        }
        cut
    }

    /// Numbers of messages and entries that were sent over these links since the last call.
    pub(super) fn count(&mut self, links: &Links) -> Vec<((NodeId, NodeId), Sent)> {
        let counted = |&(from, to): &(NodeId, NodeId)| links.contains(from, to);
        let counts = self.sent.clone().into_iter();
        let counts = counts.filter(|(link, _)| counted(link)).collect();
        self.sent.retain(|link, _| !counted(link));
        counts
    }
}

/// The indexes of these messages in `list`.
fn selected(list: &[Flying], messages: &Messages) -> Vec<usize> {
    let is_selected = |packet: &Flying| {
        let has_seqno = match (&packet.payload, messages.which) {
            (_, Which::All | Which::Nth(_)) => true,
            (Payload::Raft(message, _), Which::Number(seqno)) => message.seqno() == seqno,
            (Payload::Snapshot(_), Which::Number(_)) => false,
        };
        has_seqno && messages.links.contains(packet.from, packet.to)
    };
    let (skipped, limit) = match messages.which {
        Which::Nth(ordinal) => (ordinal - 1, 1),
        Which::All | Which::Number(_) => (0, usize::MAX),
    };
    let indexes = (0..list.len()).filter(|&index| is_selected(&list[index]));
    indexes.skip(skipped).take(limit).collect()
}

fn remove_selected(list: &mut Vec<Flying>, messages: &Messages) -> Vec<Flying> {
    let mut taken: Vec<_> = selected(list, messages)
        .into_iter()
        .rev()
        .map(|index| list.remove(index))
        .collect();
    taken.reverse();
    taken
}
