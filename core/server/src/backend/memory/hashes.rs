//! [`Hashes`]: the two hashes by which states in memory are compared.

use raftbare_service::StateMachine;
use raftbare_service::engine::Replicated;
use serde::{Deserialize, Serialize};

use crate::protocol::encoding::{Sink, write_snapshot};
use crate::util::checksum::Hasher;
use crate::util::digest::digest;

/// Two states are equal if either hash is. The order of the fields is a stored format.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Hashes {
    /// Of the snapshot, which includes the cached responses. It survives each edit of a type that keeps the encoding.
    pub(super) checksum: u32,
    /// Of the application's state. It ignores the order of maps and sets.
    pub(super) digest: u64,
}

impl Hashes {
    /// Also returns the length of a snapshot. Returns `None` if the state cannot be encoded.
    pub(super) fn of<M: StateMachine>(state: &Replicated<M>) -> Option<(Self, u64)> {
        let (mut hasher, mut len) = (Hasher::new(), 0);
        let add = |bytes: &[u8]| {
            hasher.update(bytes);
            len += bytes.len() as u64;
            Ok(())
        };
        write_snapshot(state, false, &mut Sink(add)).ok()?;
        let checksum = hasher.finalize();
        let digest = match state.is_inherited() {
            // Only the predecessor's own encoding has its state.
            true => checksum.into(),
            false => digest(state.machine())?,
        };
        Some((Self { checksum, digest }, len))
    }

    pub(super) fn matches(self, other: Self) -> bool {
        self.checksum == other.checksum || self.digest == other.digest
    }
}

/// Returns how many clones of a state are cheap. A large state gets fewer clones, or none.
pub(super) fn cheap_clones<M: StateMachine>(state: &Replicated<M>) -> usize {
    const MAX_CLONES: usize = 32;
    const MAX_TOTAL_BYTES: usize = 64 << 20;
    // A clone has the sessions too. Each counts with about its encoded length.
    let len = state.state_len() + 25 * state.session_count();
    MAX_CLONES.min(MAX_TOTAL_BYTES / len.max(1))
}

/// Returns whether one of this many clones has another digest than the state, as if a `HashMap` is serialized as a `Vec`.
pub(super) fn has_unstable_digest<M: StateMachine>(state: &Replicated<M>, clones: usize) -> bool {
    let original = digest(state.machine());
    let mut clones = (0..clones).filter_map(|_| state.duplicate());
    clones.any(|clone| digest(clone.machine()) != original)
}
