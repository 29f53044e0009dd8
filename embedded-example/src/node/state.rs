//! The settings as the state of a replica.

use alloc::vec::Vec;

use raftbare_service::FormatError;
use raftbare_service::driver::ReplicatedState;

use crate::app::{Outcome, Payload, Settings};

impl ReplicatedState for Settings {
    /// The command, and its result.
    type Outcome = (Payload, Outcome);
    type Error = FormatError;

    /// An invalid command changes nothing, on every node alike.
    fn apply(&mut self, _index: u64, command: &[u8]) -> Result<Self::Outcome, FormatError> {
        let outcome = Self::apply(self, command);
        let command = Payload::from_slice(command).map_err(|_| FormatError)?;
        Ok((command, outcome))
    }

    fn save(&self, bytes: &mut Vec<u8>) -> Result<(), FormatError> {
        bytes.extend(self.snapshot());
        Ok(())
    }

    fn load(&mut self, bytes: &[u8]) -> Result<(), FormatError> {
        match Self::load(self, bytes) {
            true => Ok(()),
            false => Err(FormatError),
        }
    }
}
