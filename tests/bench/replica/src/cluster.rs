//! The work that each library must do, and the application that checks it.

use std::cell::Cell;

pub(crate) const NODES: usize = 3;

/// Number of entries after which a node compacts its log.
pub(crate) const LOG_LEN: u64 = 1024;

/// Size of a buffer that holds the largest batch in one message.
pub(crate) const MESSAGE_BYTES: usize = 1 << 20;

/// Nodes with a leader, in one thread. Each message is encoded and decoded. Each node encodes each entry for its disk, and
/// applies each command. The methods return when no node has work left.
pub(crate) trait Cluster {
    /// Proposes the next `count` commands at the leader, before it sends any.
    fn write(&mut self, commands: &mut Commands, count: u64);
    /// Starts `count` linearizable reads at the leader.
    fn read(&mut self, count: u64);
    /// Runs one round of heartbeats.
    fn heartbeat(&mut self);
    fn machine(&self, node: usize) -> &Machine;
    fn counts(&self) -> Counts;
}

/// The work that all nodes have done so far.
#[derive(Clone, Copy, Default)]
pub(crate) struct Counts {
    /// Writes and reads that have completed at the leader.
    pub(crate) responses: u64,
    pub(crate) messages: usize,
    pub(crate) stored_bytes: usize,
}

/// The longest command, without its sequence number.
static PATTERN: [u8; 10_240] = {
    let mut bytes = [0; 10_240];
    let mut offset = 0;
    while offset < bytes.len() {
        bytes[offset] = (offset % 251) as u8;
        offset += 1;
    }
    bytes
};

/// Commands of one length. Each is its sequence number, and then the start of [`PATTERN`].
pub(crate) struct Commands {
    bytes: Vec<u8>,
    pub(crate) totals: Totals,
}

/// The amount of commands that were proposed or applied.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Totals {
    commands: u64,
    pub(crate) bytes: usize,
}

impl Totals {
    fn add(&mut self, len: usize) {
        self.commands += 1;
        self.bytes += len;
    }
}

impl Commands {
    pub(crate) fn new(len: usize) -> Self {
        Self {
            bytes: [0; 8].iter().chain(&PATTERN).take(len).copied().collect(),
            totals: Totals::default(),
        }
    }

    pub(crate) fn next(&mut self) -> &[u8] {
        self.bytes[..8].copy_from_slice(&self.totals.commands.to_le_bytes());
        self.totals.add(self.bytes.len());
        &self.bytes
    }
}

/// A state machine that panics unless it gets the [`Commands`] in their order.
#[derive(Default)]
pub(crate) struct Machine {
    pub(crate) totals: Totals,
    /// Set while instructions are counted, because comparing 10 KiB would hide the differences between the libraries.
    pub(crate) skips_pattern: Cell<bool>,
}

impl Machine {
    pub(crate) fn apply(&mut self, command: &[u8]) {
        let (number, rest) = command.split_first_chunk().expect("a sequence number");
        assert!(
            u64::from_le_bytes(*number) == self.totals.commands,
            "a command is out of order"
        );
        assert!(
            self.skips_pattern.get() || PATTERN.starts_with(rest),
            "a command has wrong bytes"
        );
        self.totals.add(command.len());
    }
}
