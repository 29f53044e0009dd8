//! A simulated file that can lose unsynced writes.

use alloc::vec::Vec;

use crate::random::Random;

/// A file to build a store on. Writes are visible at once, and are durable when [`sync`](Self::sync) returns.
///
/// In a power failure, each write since the last sync is lost, complete or half done, independently of earlier writes.
/// If the file has grown but its bytes were lost, it contains zeros there. Real disks promise no more than this.
///
/// ```
/// use raftbare_sim::crash_file::CrashFile;
/// use raftbare_sim::random::Random;
///
/// let mut file = CrashFile::default();
/// file.append(b"kept ");
/// file.sync();
/// file.append(b"perhaps");
/// assert_eq!(file.bytes(), b"kept perhaps");
/// assert_eq!(file.durable(), b"kept ");
///
/// file.lose_power(&mut Random::new(1));
/// assert!(file.bytes().starts_with(b"kept "));
/// ```
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct CrashFile {
    /// The content of the file now.
    bytes: Vec<u8>,
    /// The content that is certain to survive a power failure.
    durable: Vec<u8>,
    /// The operations that are not durable yet.
    pending: Vec<Operation>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Operation {
    Write { at: usize, bytes: Vec<u8> },
    Truncate { len: usize },
}

impl Operation {
    fn apply(&self, target: &mut Vec<u8>) {
        match self {
            Self::Write { at, bytes } => {
                let end = at + bytes.len();
                target.resize(end.max(target.len()), 0);
                target[*at..end].copy_from_slice(bytes);
            }
            Self::Truncate { len } => target.truncate(*len),
        }
    }

    /// The part of the operation that survives a power failure.
    fn torn(mut self, random: &mut Random) -> Option<Self> {
        match random.below(3) {
            0 => return None,
            1 => {}
            _ => {
                if let Self::Write { bytes, .. } = &mut self {
                    let kept = random.below(bytes.len() as u64 + 1) as usize;
                    if random.chance(500) {
                        bytes.truncate(kept);
                    } else {
                        bytes[kept..].fill(0);
                    }
                }
            }
        }
        Some(self)
    }
}

impl CrashFile {
    /// The content of the file now, synced or not.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The content that is certain to survive a power failure now.
    #[must_use]
    pub fn durable(&self) -> &[u8] {
        &self.durable
    }

    /// Returns whether all writes are durable.
    #[must_use]
    pub fn is_synced(&self) -> bool {
        self.pending.is_empty()
    }

    /// Writes after the end.
    pub fn append(&mut self, bytes: &[u8]) {
        self.write(self.bytes.len(), bytes);
    }

    /// Writes from byte `at` on, and replaces existing bytes. A gap before it contains zeros.
    pub fn write(&mut self, at: usize, bytes: &[u8]) {
        let bytes = bytes.to_vec();
        self.perform(Operation::Write { at, bytes });
    }

    /// Removes everything after the first `len` bytes.
    pub fn truncate(&mut self, len: usize) {
        self.perform(Operation::Truncate { len });
    }

    fn perform(&mut self, operation: Operation) {
        operation.apply(&mut self.bytes);
        self.pending.push(operation);
    }

    /// Makes everything durable.
    pub fn sync(&mut self) {
        for operation in self.pending.drain(..) {
            operation.apply(&mut self.durable);
        }
    }

    /// Keeps only the data that survives a power failure.
    pub fn lose_power(&mut self, random: &mut Random) {
        let pending = core::mem::take(&mut self.pending);
        for operation in pending.into_iter().filter_map(|it| it.torn(random)) {
            operation.apply(&mut self.durable);
        }
        self.bytes.clone_from(&self.durable);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The file after a power failure, for many seeds.
    fn after(file: &CrashFile) -> impl Iterator<Item = Vec<u8>> {
        (0..200).map(|seed| {
            let mut file = file.clone();
            file.lose_power(&mut Random::new(seed));
            assert!(file.is_synced());
            assert_eq!(file.bytes(), file.durable());
            file.bytes
        })
    }

    #[test]
    fn synced_data_survives() {
        let mut file = CrashFile::default();
        file.append(b"abcdef");
        file.truncate(4);
        file.write(1, b"X");
        file.sync();
        assert!(after(&file).all(|bytes| bytes == b"aXcd"));
    }

    #[test]
    fn unsynced_data_is_lost_torn_or_complete() {
        let mut file = CrashFile::default();
        file.append(b"ab");
        file.sync();
        file.truncate(1);
        file.append(b"cd");
        file.append(b"ef");
        assert_eq!(file.bytes(), b"acdef");
        let left: Vec<_> = after(&file).collect();
        for possible in [
            &b"ab"[..],
            b"a",
            b"acdef",
            b"acd",
            b"a\0\0ef",
            b"acde",
            b"acde\0",
        ] {
            assert!(left.iter().any(|bytes| bytes == possible), "{possible:?}");
        }
    }
}
