//! Encodes results: values in the codec's format, with fixed-width integers between them. Imports nothing else of this
//! crate.
//!
//! Integers are little-endian `u64`s, and codes are single bytes. `js/src/wire.ts` reads the results.

use alloc::vec::Vec;
use raftbare::codec::{self, Limits};
use raftbare::{
    Action, Actions, ClusterConfig, CommitStatus, Event, Log, LogEntries, LogPosition, Message,
    NodeOptions, ReadStatus, Role, StableLeadership, StepDown, TransferOutcome,
};

/// No limits for bytes from the JavaScript side, which checks their length itself.
pub(crate) const LIMITS: Limits = Limits {
    bytes: usize::MAX,
    entries: u64::MAX,
    terms_and_configs: usize::MAX,
    members: usize::MAX,
};

/// Appends values to a result. Encoding errors are ignored, because writing to a `Vec` cannot fail.
pub(crate) trait Put {
    /// An integer.
    fn number(&mut self, value: u64);
    /// A one-byte code.
    fn byte(&mut self, value: u8);
    /// A flag, and the integer if there is one.
    fn optional(&mut self, value: Option<u64>);
    /// A term and an index.
    fn position(&mut self, position: LogPosition);
    /// A message.
    fn message(&mut self, message: &Message);
    /// Entries with the position before them.
    fn entries(&mut self, entries: &LogEntries);
    /// A configuration.
    fn config(&mut self, config: &ClusterConfig);
    /// A configuration and the entries after it.
    fn log(&mut self, log: &Log);
    /// Writes an action.
    fn action(&mut self, action: &Action);
    /// Writes all pending actions, in order.
    fn actions(&mut self, actions: &Actions);
    /// The marker that ends a list of actions.
    fn end_of_actions(&mut self);
}

impl Put for Vec<u8> {
    fn number(&mut self, value: u64) {
        self.extend_from_slice(&value.to_le_bytes());
    }

    fn byte(&mut self, value: u8) {
        self.push(value);
    }

    fn optional(&mut self, value: Option<u64>) {
        self.byte(u8::from(value.is_some()));
        if let Some(value) = value {
            self.number(value);
        }
    }

    fn position(&mut self, position: LogPosition) {
        self.number(position.term.get());
        self.number(position.index.get());
    }

    fn message(&mut self, message: &Message) {
        let _ = codec::encode_message(message, self);
    }

    fn entries(&mut self, entries: &LogEntries) {
        let _ = codec::encode_entries(entries, self);
    }

    fn config(&mut self, config: &ClusterConfig) {
        let _ = codec::encode_config(config, self);
    }

    fn log(&mut self, log: &Log) {
        self.config(log.snapshot_config());
        self.entries(log.entries());
    }

    fn action(&mut self, action: &Action) {
        match action {
            Action::SetElectionTimeout => self.byte(0),
            Action::SaveCurrentTerm => self.byte(1),
            Action::SaveVotedFor => self.byte(2),
            Action::BroadcastMessage(message) => {
                self.byte(3);
                self.message(message);
            }
            Action::AppendLogEntries(entries) => {
                self.byte(4);
                self.entries(entries);
            }
            Action::SendMessage(to, message) => {
                self.byte(5);
                self.number(to.get());
                self.message(message);
            }
            Action::InstallSnapshot(to) => {
                self.byte(6);
                self.number(to.get());
            }
        }
    }

    // Reads the fields, because iterating would consume the actions, and cloning them costs a kilobyte of code.
    fn actions(&mut self, actions: &Actions) {
        for (is_set, byte) in [
            (actions.set_election_timeout, 0),
            (actions.save_current_term, 1),
            (actions.save_voted_for, 2),
        ] {
            if is_set {
                self.byte(byte);
            }
        }
        if let Some(message) = &actions.broadcast_message {
            self.byte(3);
            self.message(message);
        }
        if let Some(entries) = &actions.append_log_entries {
            self.byte(4);
            self.entries(entries);
        }
        for (to, message) in &actions.send_messages {
            self.byte(5);
            self.number(to.get());
            self.message(message);
        }
        for to in &actions.install_snapshots {
            self.byte(6);
            self.number(to.get());
        }
    }

    fn end_of_actions(&mut self) {
        self.byte(7);
    }
}

/// Returns the code of a role.
pub(crate) const fn role(role: Role) -> u8 {
    match role {
        Role::Follower => 0,
        Role::Candidate => 1,
        Role::Leader => 2,
    }
}

/// Returns the code of a commit status.
pub(crate) const fn commit_status(status: CommitStatus) -> u8 {
    match status {
        CommitStatus::InProgress => 0,
        CommitStatus::Committed => 1,
        CommitStatus::Rejected => 2,
        CommitStatus::Unknown => 3,
    }
}

/// Writes the status of a read: a code, and the index if the read is ready.
pub(crate) fn read_status(status: ReadStatus, result: &mut Vec<u8>) {
    match status {
        ReadStatus::Pending => result.byte(0),
        ReadStatus::Ready(index) => {
            result.byte(1);
            result.number(index.get());
        }
        ReadStatus::Lost => result.byte(2),
    }
}

/// Decodes a log: a configuration of `config_len` bytes, followed by the entries.
pub(crate) fn decode_log(bytes: &[u8], config_len: usize) -> Option<Log> {
    let (config, entries) = bytes.split_at_checked(config_len)?;
    let config = codec::decode_config(config, &LIMITS).ok()?;
    let entries = codec::decode_entries(entries, &LIMITS).ok()?;
    Some(Log::new(config, entries))
}

/// Decodes the options of a node. `silent_timeouts` is 0 without stable leadership. `switches` has one bit for each
/// switch, lowest first, in the order of `js/src/options.ts`.
pub(crate) fn node_options(
    silent_timeouts: u8,
    switches: u8,
    transfer_timeouts: u8,
) -> NodeOptions {
    let is_on = |bit: u8| switches & bit != 0;
    let mut options = NodeOptions::default();
    options.stable_leadership =
        (silent_timeouts > 0).then_some(StableLeadership { silent_timeouts });
    options.transfer_timeouts = transfer_timeouts;
    options.never_leads = is_on(1);
    options.refuses_lost_tail = is_on(2);
    options.asynchronous_storage = is_on(4);
    options.events = is_on(8);
    options
}

/// The inverse of [`node_options`].
#[cfg(feature = "simulator")]
pub(crate) fn raw_node_options(options: &NodeOptions) -> [u8; 3] {
    let stable = options.stable_leadership;
    let switches = [
        options.never_leads,
        options.refuses_lost_tail,
        options.asynchronous_storage,
        options.events,
    ];
    let bits = switches.into_iter().zip(0..);
    [
        stable.map_or(0, |stable| stable.silent_timeouts),
        bits.fold(0, |bits, (is_on, at)| bits | u8::from(is_on) << at),
        options.transfer_timeouts,
    ]
}

/// Writes an event. Without an event, or with one that JavaScript does not know, writes that there is no event.
pub(crate) fn event(event: Option<Event>, result: &mut Vec<u8>) {
    match event {
        Some(Event::BecameLeader(term)) => {
            result.byte(1);
            result.number(term.get());
        }
        Some(Event::SteppedDown(term, reason)) => {
            result.byte(2);
            result.number(term.get());
            result.byte(match reason {
                StepDown::Removed => 1,
                StepDown::Silence => 2,
                StepDown::StorageStalled => 3,
                _ => 0,
            });
        }
        Some(Event::ConfigCommitted(position)) => {
            result.byte(3);
            result.position(position);
        }
        Some(Event::SnapshotWanted(id)) => {
            result.byte(4);
            result.number(id.get());
        }
        Some(Event::FollowerLostTail(id)) => {
            result.byte(5);
            result.number(id.get());
        }
        Some(Event::TransferEnded(target, outcome)) => {
            result.byte(6);
            result.number(target.get());
            result.byte(match outcome {
                TransferOutcome::Done => 0,
                TransferOutcome::TimedOut => 1,
                TransferOutcome::Aborted => 2,
                _ => 3,
            });
        }
        _ => result.byte(0),
    }
}
