//! [`Machine`]: the state machine, whose state is in JavaScript.

use alloc::vec::Vec;
use core::cell::Cell;
use core::fmt;
use core::ops::RangeInclusive;

use raftbare_service::{Context, FormatError, RawMachine};

use super::items::{Items, Kind};

/// Collects the commands and states for JavaScript, which applies them after the call that has brought them.
///
/// So no function of the user runs while this module works, and an exception there cannot leave it half done.
#[derive(Default)]
pub(super) struct Machine {
    items: Cell<Vec<u8>>,
    /// 0 for a program without `needsVersion`. Then logs and snapshots keep the form that all releases can read.
    version: u32,
    needs: Cell<u32>,
}

impl Machine {
    pub(super) fn new(version: u32) -> Self {
        Self {
            version,
            ..Self::default()
        }
    }

    /// Returns whether the program takes part in agreements on versions.
    pub(super) fn agrees(&self) -> bool {
        self.version > 0
    }

    /// Sets the version that the next write of this node needs. The engine asks only at the sender.
    pub(super) fn set_needs(&self, version: u32) {
        self.needs.set(version);
    }

    /// Takes the items that JavaScript does not have yet.
    pub(super) fn take_items(&self) -> Vec<u8> {
        self.items.take()
    }
}

impl RawMachine for Machine {
    /// The answer is the index: the sender waits until its own state has the command.
    fn apply_raw(
        &mut self,
        command: &[u8],
        context: &Context,
        answer: &mut Vec<u8>,
    ) -> Result<(), FormatError> {
        answer.extend_from_slice(&context.index.to_le_bytes());
        let items = self.items.get_mut();
        items.kind(Kind::Apply);
        items.number(context.index);
        items.number(context.time_ms);
        items.number(context.version.into());
        items.bytes(command);
        Ok(())
    }

    /// Writes nothing: JavaScript appends its state.
    fn save(&self, _: &mut Vec<u8>) -> Result<(), FormatError> {
        Ok(())
    }

    fn load(&mut self, bytes: &[u8]) -> Result<(), FormatError> {
        let items = self.items.get_mut();
        items.kind(Kind::Load);
        items.bytes(bytes);
        Ok(())
    }

    /// JavaScript checks `oldestVersion`, because commands before the first agreement have versions of their own.
    fn versions_raw(&self) -> RangeInclusive<u32> {
        0..=self.version
    }

    fn needs_raw(&self, _: &[u8]) -> u32 {
        self.needs.get()
    }
}

impl fmt::Debug for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Machine").finish_non_exhaustive()
    }
}
