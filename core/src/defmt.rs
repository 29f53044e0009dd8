//! `defmt::Format` for every public type (feature `defmt`), in the notation of [`crate::notation`].
//!
//! Does not use `Display`, so that a microcontroller sends numbers and leaves the text to
//! the host. Lengths stand in for payloads and the bytes of snapshots. `cargo xtask docs` fails if a type has no format.

use alloc::collections::BTreeSet;

use defmt::{Format, Formatter, write};

use crate::codec::{DecodeError, DecodeProblem, Limits, NoRoom, Payloads};
use crate::witness::{Answer, Record, Witness, Witnesses};
use crate::{
    Action, Actions, ClusterConfig, CommitStatus, Event, Log, LogEntries, LogEntry, LogIndex,
    LogPosition, Message, MessageHeader, MessageKind, MessageSeqNo, Node, NodeId, NodeOptions,
    ReadStatus, ReadToken, Role, StableLeadership, StepDown, Term, TransferOutcome,
};

mod replica;
mod storage;

macro_rules! format_integer {
    ($($name:ident),*) => {
        $(impl Format for $name {
            fn format(&self, f: Formatter<'_>) {
                write!(f, "{=u64}", self.get());
            }
        })*
    };
}

format_integer!(NodeId, Term, LogIndex, MessageSeqNo);

impl Format for LogPosition {
    fn format(&self, f: Formatter<'_>) {
        if self.is_invalid() {
            write!(f, "invalid");
        } else {
            write!(f, "{}/{}", self.term, self.index);
        }
    }
}

impl Format for ClusterConfig {
    fn format(&self, f: Formatter<'_>) {
        write!(f, "{}", Set(&self.voters));
        if !self.new_voters.is_empty() {
            write!(f, "->{}", Set(&self.new_voters));
        }
        if !self.non_voters.is_empty() {
            write!(f, "+{}", Set(&self.non_voters));
        }
    }
}

struct Set<'a>(&'a BTreeSet<NodeId>);

impl Format for Set<'_> {
    fn format(&self, f: Formatter<'_>) {
        write!(f, "{{");
        for (position, id) in self.0.iter().enumerate() {
            match position {
                0 => write!(f, "{}", id),
                _ => write!(f, ",{}", id),
            }
        }
        write!(f, "}}");
    }
}

impl Format for LogEntry {
    fn format(&self, f: Formatter<'_>) {
        match self {
            Self::Term(term) => write!(f, "term({})", term),
            Self::ClusterConfig(config) => write!(f, "config({})", config),
            Self::Command => write!(f, "cmd"),
        }
    }
}

impl Format for LogEntries {
    fn format(&self, f: Formatter<'_>) {
        write!(f, "{}[", self.prev_position());
        let mut walk = self.walk();
        let mut is_first = true;
        loop {
            let commands = walk.skip_commands();
            if commands > 0 {
                write_separator(f, &mut is_first);
                match commands {
                    1 => write!(f, "cmd"),
                    _ => write!(f, "cmd*{=u64}", commands),
                }
            }
            let Some((_, entry)) = walk.next() else { break };
            write_separator(f, &mut is_first);
            write!(f, "{}", entry.cloned());
        }
        write!(f, "]");
    }
}

/// Nothing before the first item, a space before the others.
fn write_separator(f: Formatter<'_>, is_first: &mut bool) {
    if !core::mem::take(is_first) {
        write!(f, " ");
    }
}

impl Format for MessageHeader {
    fn format(&self, f: Formatter<'_>) {
        write!(f, "{} t{} #{}", self.from, self.term, self.seqno);
    }
}

impl Format for Message {
    fn format(&self, f: Formatter<'_>) {
        match self {
            Self::RequestVoteCall { last_position, .. } => {
                let header = self.short_header();
                let name = self.name_of_vote();
                write!(f, "{} {=str}Call last {}", header, name, last_position);
            }
            Self::RequestVoteReply { vote_granted, .. } => {
                let header = self.short_header();
                let name = self.name_of_vote();
                match vote_granted {
                    true => write!(f, "{} {=str}Reply granted", header, name),
                    false => write!(f, "{} {=str}Reply refused", header, name),
                }
            }
            Self::AppendEntriesCall {
                header,
                commit_index,
                entries,
            } => {
                write!(
                    f,
                    "{} AppendEntriesCall commit {} prev {}",
                    header, commit_index, entries
                );
            }
            Self::AppendEntriesReply {
                header,
                last_position,
            } => {
                write!(f, "{} AppendEntriesReply last {}", header, last_position);
            }
        }
    }
}

impl Format for Action {
    fn format(&self, f: Formatter<'_>) {
        match self {
            Self::SetElectionTimeout => write!(f, "SetElectionTimeout"),
            Self::SaveCurrentTerm => write!(f, "SaveCurrentTerm"),
            Self::SaveVotedFor => write!(f, "SaveVotedFor"),
            Self::BroadcastMessage(message) => write!(f, "BroadcastMessage {}", message),
            Self::AppendLogEntries(entries) => write!(f, "AppendLogEntries {}", entries),
            Self::SendMessage(to, message) => write!(f, "SendMessage {} {}", to, message),
            Self::InstallSnapshot(to) => write!(f, "InstallSnapshot {}", to),
        }
    }
}

impl Format for Actions {
    fn format(&self, f: Formatter<'_>) {
        write!(f, "[");
        for (position, action) in self.clone().enumerate() {
            match position {
                0 => write!(f, "{}", action),
                _ => write!(f, "; {}", action),
            }
        }
        write!(f, "]");
    }
}

impl Format for Role {
    fn format(&self, f: Formatter<'_>) {
        match self {
            Self::Follower => write!(f, "follower"),
            Self::Candidate => write!(f, "candidate"),
            Self::Leader => write!(f, "leader"),
        }
    }
}

impl Format for CommitStatus {
    fn format(&self, f: Formatter<'_>) {
        match self {
            Self::InProgress => write!(f, "in-progress"),
            Self::Committed => write!(f, "committed"),
            Self::Rejected => write!(f, "rejected"),
            Self::Unknown => write!(f, "unknown"),
        }
    }
}

impl Format for ReadStatus {
    fn format(&self, f: Formatter<'_>) {
        match self {
            Self::Pending => write!(f, "pending"),
            Self::Ready(index) => write!(f, "ready({})", index),
            Self::Lost => write!(f, "lost"),
        }
    }
}

impl Format for ReadToken {
    fn format(&self, f: Formatter<'_>) {
        write!(f, "t{} #{} index {}", self.term, self.seqno, self.index);
    }
}

impl Format for Log {
    fn format(&self, f: Formatter<'_>) {
        write!(
            f,
            "snapshot {} log {}",
            self.snapshot_config(),
            self.entries()
        );
    }
}

impl Format for Node {
    fn format(&self, f: Formatter<'_>) {
        write!(
            f,
            "{} {} t{} vote ",
            self.id(),
            self.role(),
            self.current_term()
        );
        match self.voted_for() {
            Some(id) => write!(f, "{}", id),
            None => write!(f, "-"),
        }
        write!(f, " commit {} {}", self.commit_index(), self.log());
    }
}

impl Format for NoRoom {
    fn format(&self, f: Formatter<'_>) {
        write!(f, "the buffer is too small for the value");
    }
}

impl Format for Payloads<'_> {
    fn format(&self, f: Formatter<'_>) {
        write!(f, "{=usize} payloads", self.clone().count());
    }
}

impl Format for Limits {
    fn format(&self, f: Formatter<'_>) {
        write!(
            f,
            "at most {} bytes, {} entries, {} terms and configurations, {} members",
            self.bytes, self.entries, self.terms_and_configs, self.members
        );
    }
}

impl Format for DecodeProblem {
    fn format(&self, f: Formatter<'_>) {
        match self {
            Self::Truncated => write!(f, "the encoding ends too early"),
            Self::Trailing => write!(f, "trailing bytes after the value"),
            Self::Version(version) => write!(f, "version {} is not known", version),
            Self::Tag(tag) => write!(f, "tag {=u8:#04x} is not that of the value", tag),
            Self::NotCanonical => write!(f, "non-canonical encoding of a number or list"),
            Self::IndexTooLarge => write!(f, "an index is above the largest one"),
            Self::TooLong => write!(f, "a limit is exceeded"),
        }
    }
}

impl Format for DecodeError {
    fn format(&self, f: Formatter<'_>) {
        write!(f, "byte {}: {}", self.offset, self.problem);
    }
}

impl Format for MessageKind {
    fn format(&self, f: Formatter<'_>) {
        match self {
            Self::Ordinary => write!(f, "ordinary"),
            Self::PreVote => write!(f, "pre-vote"),
            Self::TransferVote => write!(f, "transfer vote"),
            Self::CampaignNow => write!(f, "campaign now"),
        }
    }
}

impl Format for Event {
    fn format(&self, f: Formatter<'_>) {
        match self {
            Self::BecameLeader(term) => write!(f, "leader of t{}", term),
            Self::SteppedDown(term, reason) => write!(f, "stepped down from t{}: {}", term, reason),
            Self::ConfigCommitted(position) => write!(f, "configuration {} committed", position),
            Self::SnapshotWanted(id) => write!(f, "snapshot wanted by {}", id),
            Self::FollowerLostTail(id) => write!(f, "follower {} lost its tail", id),
            Self::TransferEnded(id, outcome) => write!(f, "transfer to {}: {}", id, outcome),
            Self::LeaderLacksCommits => write!(f, "the leader lacks committed entries"),
        }
    }
}

impl Format for StepDown {
    fn format(&self, f: Formatter<'_>) {
        match self {
            Self::HigherTerm => write!(f, "there is a higher term"),
            Self::Removed => write!(f, "removed from the voters"),
            Self::Silence => write!(f, "no majority has answered"),
            Self::StorageStalled => write!(f, "the storage does not report"),
        }
    }
}

impl Format for TransferOutcome {
    fn format(&self, f: Formatter<'_>) {
        match self {
            Self::Done => write!(f, "done"),
            Self::TimedOut => write!(f, "timed out"),
            Self::Aborted => write!(f, "aborted"),
            Self::LeadershipLost => write!(f, "leadership lost"),
        }
    }
}

impl Format for StableLeadership {
    fn format(&self, f: Formatter<'_>) {
        write!(f, "{=u8} silent timeouts", self.silent_timeouts);
    }
}

impl Format for NodeOptions {
    fn format(&self, f: Formatter<'_>) {
        match &self.stable_leadership {
            Some(stable) => write!(f, "stable leadership: {}", stable),
            None => write!(f, "stable leadership: no"),
        }
        if self.campaign_delay > 0 {
            write!(f, ", campaign delay {=u8}", self.campaign_delay);
        }
        if self.never_leads {
            write!(f, ", never leads");
        }
        write!(f, ", {=u8} transfer timeouts", self.transfer_timeouts);
        if self.refuses_lost_tail {
            write!(f, ", refuses a lost tail");
        }
        if self.asynchronous_storage {
            write!(f, ", asynchronous storage");
        }
        if self.events {
            write!(f, ", events");
        }
    }
}

impl Format for Record {
    fn format(&self, f: Formatter<'_>) {
        let term = self.current_term;
        let position = self.last_position;
        match self.voted_for {
            Some(id) => write!(f, "t{} vote {} at {}", term, id, position),
            None => write!(f, "t{} vote - at {}", term, position),
        }
        if let Some(id) = self.alone {
            write!(f, ", {} alone", id);
        }
    }
}

impl Format for Answer {
    fn format(&self, f: Formatter<'_>) {
        write!(f, "store {}, send {}", self.record, self.reply);
        if self.resets_timer {
            write!(f, ", reset the timer");
        }
    }
}

impl Format for Witness {
    fn format(&self, f: Formatter<'_>) {
        write!(f, "witness {} {}", self.node().id(), self.record());
    }
}

impl Format for Witnesses {
    fn format(&self, f: Formatter<'_>) {
        write!(f, "witnesses");
        self.ids().for_each(|id| write!(f, " {}", id));
    }
}
