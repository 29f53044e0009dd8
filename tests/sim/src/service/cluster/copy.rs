//! [`ReadCopy`]: the copy of the state from which a server makes its snapshots and checksums.

use alloc::vec::Vec;
use std::panic::{AssertUnwindSafe, catch_unwind};

use raftbare_service::RawMachine;
use raftbare_service::driver::ReplicatedState as _;
use raftbare_service::engine::{Checksum, Engine, Replicated};

use crate::random::mix;

#[derive(Debug, Default)]
pub struct ReadCopy<M> {
    pub state: Replicated<M>,
    /// The index of the last entry that `state` has applied.
    pub index: u64,
}

impl<M: RawMachine> ReadCopy<M> {
    /// As on servers, a checksum follows the first entry in each period of this length, in cluster time.
    const CHECKSUM_MS: u64 = 1_024;

    /// Applies the commands that the engine has applied. Returns the checksums that are due, if they are wanted.
    pub(super) fn catch_up(
        &mut self,
        engine: &Engine<M, Vec<u8>>,
        has_checksums: bool,
    ) -> Vec<Checksum> {
        let mut checksums = Vec::new();
        let mut time_ms = self.state.time_ms();
        if let Some(replay) = engine.replay(self.index) {
            self.index = replay.end();
            let replayed = replay.run(&mut self.state, |state, index| {
                let before_ms = core::mem::replace(&mut time_ms, state.time_ms());
                if has_checksums && before_ms / Self::CHECKSUM_MS != time_ms / Self::CHECKSUM_MS {
                    let value = digest(&bytes_of(state)) as u32;
                    checksums.push(Checksum { index, value });
                }
            });
            replayed.expect("the engine has applied these commands");
        }
        checksums
    }

    /// Loads the snapshot with this index. Returns whether this binary can read the snapshot.
    pub(super) fn load(&mut self, index: u64, snapshot: &[u8]) -> bool {
        let is_loaded = self.state.load(snapshot).is_ok();
        if is_loaded {
            self.index = index;
        }
        is_loaded
    }
}

/// Returns the state as a snapshot has it. If it cannot be encoded, there are no bytes.
pub fn bytes_of<M: RawMachine>(state: &Replicated<M>) -> Vec<u8> {
    let mut bytes = Vec::new();
    let saved = state.save(&mut bytes);
    saved.map_or_else(|_| Vec::new(), |()| bytes)
}

/// Returns the state as a server stores and sends it: in the finalized version, if the binary can downgrade it.
pub fn snapshot_of<M: RawMachine + Default>(state: &Replicated<M>) -> Vec<u8> {
    match catch_unwind(AssertUnwindSafe(|| state.downgraded(false))) {
        Ok(Ok(Some(bytes))) => bytes,
        _ => bytes_of(state),
    }
}

pub(crate) fn digest(bytes: &[u8]) -> u64 {
    let words = bytes.chunks(8).map(|chunk| {
        let mut word = [0; 8];
        word[..chunk.len()].copy_from_slice(chunk);
        u64::from_le_bytes(word)
    });
    words.fold(bytes.len() as u64, |sum, word| mix(sum ^ mix(word)))
}
