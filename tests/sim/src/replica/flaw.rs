//! Bugs that users of a replica can still have, because its types do not prevent them.

use alloc::vec::Vec;

use raftbare::LogIndex;

use super::disk::{ReplicaDisk, Step};
use super::settings::Manner;

/// Defines the bugs: name and description.
macro_rules! flaws {
    ($($name:ident: $how:literal;)*) => {
        /// An injected bug in the use of a [`Replica`](raftbare::replica::Replica).
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
        pub enum ReplicaFlaw {
            $(#[doc = concat!("Wrong: ", $how, ".")] $name,)*
        }

        impl ReplicaFlaw {
            /// All of them.
            pub const ALL: &[Self] = &[$(Self::$name),*];

            /// Description of the bug.
            #[must_use]
            pub const fn how(self) -> &'static str {
                match self {
                    $(Self::$name => $how,)*
                }
            }
        }
    };
}

flaws! {
    BatchNotSynced: "persisted is called, the batch is not synced, and a crash loses it";
    FailureIgnored: "a batch that failed is given back as persisted";
    HardStateNotStored: "the hard state is not stored";
    TruncateIgnored: "records are overwritten, and those above are not dropped";
    TruncatesLast: "the new records are written before the old ones are dropped";
    LosesRecordsAbove: "a snapshot drops the records above it, and keeps those below";
    TornRecordKept: "half a record is left by a crash, and taken for a whole one";
    ComesBackEmpty: "a replica is started again with its old node ID with an empty store";
    ChunkNotStored: "the mark of a snapshot is stored, and its chunks are not";
    ChunkAfterMark: "the mark of a snapshot is stored before its last chunk";
    ChunksNeverAnew: "a chunk at offset 0 is appended to the existing file";
    ChunksOfTwoSnapshots: "the chunks of two snapshots are joined in one file";
    ChunksSentOnce: "a chunk that was sent before is not sent again";
    EntriesSentOnce: "entries that were sent before are not sent again";
    SnapshotsWait: "no snapshot is taken while one is being sent";
    SnapshotOfLaterState: "a snapshot is written of a later state than that of its position";
    LoadIgnored: "a snapshot is not loaded";
    AppliedWithoutState: "the applied index is stored without the state";
    StateWithoutApplied: "the state is stored without its applied index";
    ReadsAtOnce: "reads are answered from the present state at once";
    TimerIgnored: "the timer is not set when that is asked for";
}

impl ReplicaFlaw {
    /// Adjusts the simulation so that the bug can show.
    pub(super) fn prepare(self, settings: &mut Manner) {
        match self {
            Self::FailureIgnored => settings.failure = 20,
            // In a table, the snapshot's metadata and the hard state are one row.
            Self::HardStateNotStored | Self::ChunkNotStored => settings.is_table = false,
            Self::AppliedWithoutState | Self::StateWithoutApplied => settings.keeps_state = true,
            Self::TruncatesLast | Self::ChunkAfterMark => settings.transactions = false,
            Self::TornRecordKept => {
                settings.transactions = false;
                settings.slow = 500;
            }
            Self::SnapshotOfLaterState => settings.finish = 100,
            Self::ChunksNeverAnew => settings.damage = 50,
            _ => {}
        }
    }

    /// Changes the steps of a batch, given the current disk.
    pub(super) fn alter(self, steps: &mut Vec<Step>, disk: &ReplicaDisk) {
        match self {
            Self::HardStateNotStored => steps.retain(|it| !matches!(it, Step::HardState(..))),
            Self::TruncateIgnored => steps.retain(|it| !matches!(it, Step::TruncateFrom(_))),
            Self::ChunkNotStored => steps.retain(|it| !matches!(it, Step::Chunk(..))),
            Self::TruncatesLast => {
                let last = |it: &Step| matches!(it, Step::TruncateFrom(_));
                steps.sort_by_key(last);
            }
            Self::ChunkAfterMark => {
                let last = |it: &Step| matches!(it, Step::Chunk(..));
                steps.sort_by_key(last);
            }
            Self::ChunksNeverAnew => {
                for step in steps {
                    if let Step::Chunk(_, offset, _) = step
                        && *offset == 0
                    {
                        // An offset beyond the end of the file appends to the file.
                        *offset = u64::from(u32::MAX);
                    }
                }
            }
            _ => steps.iter_mut().for_each(|step| self.alter_one(step, disk)),
        }
    }

    fn alter_one(self, step: &mut Step, disk: &ReplicaDisk) {
        match (self, &mut *step) {
            (Self::ChunksOfTwoSnapshots, Step::Chunk(snapshot, 0, bytes)) => {
                let other = disk.incoming.as_ref().filter(|it| it.snapshot != *snapshot);
                let old = other.map_or(&[][..], |it| &it.bytes);
                *bytes = [old, bytes].concat();
            }
            (Self::LosesRecordsAbove, Step::DropThrough(index)) => {
                *step = Step::TruncateFrom(*index + LogIndex::new(1));
            }
            (Self::AppliedWithoutState, Step::State(_, state)) => state.digest = disk.state.digest,
            (Self::StateWithoutApplied, Step::State(applied, state)) => {
                *applied = disk.applied;
                state.applied = disk.applied;
            }
            _ => {}
        }
    }
}
