//! [`Machine`]: the state machine, whose state is in JavaScript.

use alloc::vec::Vec;
use core::cell::Cell;
use core::fmt;
use core::ops::RangeInclusive;

use raftbare_service::{Context, FormatError, RawMachine};

use super::items::{Items, Kind};

/// Queues commands and snapshots for JavaScript, which applies them after the current call has returned.
///
/// So a user's exception cannot leave the module inconsistent. Only [`verdicts`](super::verdicts) calls JavaScript.
#[derive(Default)]
pub(super) struct Machine {
    items: Cell<Vec<u8>>,
    /// The application's version, or 0 without `needsVersion`. With 0, the engine stores no version.
    version: u32,
    /// The version that the next write of this node needs.
    needs: Cell<u32>,
}

impl Machine {
    pub(super) fn new(version: u32) -> Self {
        Self {
            version,
            ..Self::default()
        }
    }

    /// Returns whether the application takes part in finalizing versions.
    pub(super) fn finalizes_versions(&self) -> bool {
        self.version > 0
    }

    /// Sets the version that the next write of this node needs. The engine asks for it only on the proposing node.
    pub(super) fn set_needs(&self, version: u32) {
        self.needs.set(version);
    }

    /// Takes the items that JavaScript does not have yet.
    pub(super) fn take_items(&self) -> Vec<u8> {
        self.items.take()
    }
}

/// A copy has no items.
impl Clone for Machine {
    fn clone(&self) -> Self {
        Self::new(self.version)
    }
}

impl RawMachine for Machine {
    /// The response is the command's index, so that the proposer can wait until it has applied the command itself.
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

    /// JavaScript checks `oldestVersion`, because commands before the first finalization carry their own versions.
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
