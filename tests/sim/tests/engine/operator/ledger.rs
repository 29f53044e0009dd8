//! [`Ledger`]: a set of numbers, with a snapshot format for each version, and with bugs.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::panic::resume_unwind;

use raftbare_service::{Context, FormatError, RawMachine};
use raftbare_sim::service::cluster::Binary;

// A command is one of these kinds, an argument, and its number. The response is its log index.
/// The argument is the version that the command needs.
pub(super) const PLAIN: u8 = 0;
/// A binary with a bug panics.
pub(super) const POISON: u8 = 1;
/// Every binary panics.
pub(super) const FATAL: u8 = 2;
/// The argument is the ID of a node that gets another result than all others.
pub(super) const ODD: u8 = 3;

thread_local! {
    /// The node whose code is running.
    pub(super) static NODE: Cell<u64> = const { Cell::new(0) };
    /// Whether the application implements `downgrade`.
    pub(super) static DOWNGRADES: Cell<bool> = const { Cell::new(false) };
}

pub(super) fn command(kind: u8, argument: u8, number: u16) -> Vec<u8> {
    [[kind, argument], number.to_le_bytes()].concat()
}

pub(super) fn number_in(command: &[u8]) -> Option<u16> {
    command.last_chunk().copied().map(u16::from_le_bytes)
}

/// Reads from the end, so that the engine's header may precede the state.
pub(super) fn numbers_in(snapshot: &[u8]) -> BTreeSet<u16> {
    let mut words = snapshot.rchunks(2).filter_map(number_in);
    let count = words.next().unwrap_or(0);
    words.take(count.into()).collect()
}

/// Returns where the state begins: with its version, an unused byte, and whether it is odd.
fn start_in(snapshot: &[u8]) -> Option<usize> {
    Some(snapshot.len() - 2 * usize::from(number_in(snapshot)?) - 5)
}

pub(super) fn is_odd_in(snapshot: &[u8]) -> bool {
    start_in(snapshot).is_some_and(|it| snapshot[it + 2] == 1)
}

pub(super) fn is_damaged(snapshot: &[u8]) -> bool {
    start_in(snapshot).is_some_and(|it| snapshot[it + 1] == 1)
}

/// Changes the checksum of a snapshot, but not its meaning.
pub(super) fn damage(snapshot: &mut [u8]) {
    if let Some(start) = start_in(snapshot) {
        snapshot[start + 1] = 1;
    }
}

pub(super) struct Ledger {
    pub(super) numbers: BTreeSet<u16>,
    pub(super) is_odd: bool,
    binary: Binary,
}

impl Default for Ledger {
    fn default() -> Self {
        Self {
            numbers: BTreeSet::new(),
            is_odd: false,
            binary: Binary::current(),
        }
    }
}

impl Ledger {
    fn encode(&self, version: u32) -> Vec<u8> {
        let mut bytes = vec![version as u8, 0, self.is_odd.into()];
        bytes.extend(self.numbers.iter().flat_map(|it| it.to_le_bytes()));
        bytes.extend((self.numbers.len() as u16).to_le_bytes());
        bytes
    }
}

impl RawMachine for Ledger {
    fn apply_raw(
        &mut self,
        command: &[u8],
        context: &Context,
        answer: &mut Vec<u8>,
    ) -> Result<(), FormatError> {
        self.numbers.extend(number_in(command));
        if command[0] == FATAL || command[0] == POISON && self.binary.panics {
            resume_unwind(Box::new(()));
        }
        self.is_odd |= command[0] == ODD && u64::from(command[1]) == NODE.get();
        answer.extend(context.index.to_le_bytes());
        Ok(())
    }

    fn save(&self, bytes: &mut Vec<u8>) -> Result<(), FormatError> {
        bytes.extend(self.encode(self.binary.version));
        Ok(())
    }

    fn load(&mut self, bytes: &[u8]) -> Result<(), FormatError> {
        self.upgrade_raw(self.binary.version, bytes)
    }

    fn upgrade_raw(&mut self, version: u32, bytes: &[u8]) -> Result<(), FormatError> {
        assert_eq!(
            u32::from(bytes[0]),
            version,
            "a snapshot names the wrong version"
        );
        (self.is_odd, self.numbers) = (is_odd_in(bytes), numbers_in(bytes));
        Ok(())
    }

    fn downgrade_raw(&self, version: u32) -> Option<Vec<u8>> {
        DOWNGRADES.get().then(|| self.encode(version))
    }

    fn versions_raw(&self) -> RangeInclusive<u32> {
        0..=self.binary.version
    }

    fn needs_raw(&self, command: &[u8]) -> u32 {
        if command[0] == PLAIN {
            command[1].into()
        } else {
            0
        }
    }
}
