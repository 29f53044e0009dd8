//! [`SkipEntries`]: halts apply before each command that the log says to skip, because a fixed binary must not apply that
//! command either.

use alloc::vec::Vec;

use raftbare::replica::Payload;
use raftbare::{LogIndex, LogPosition};

use crate::engine::Engine;
use crate::raw::RawMachine;
use crate::state::entry::Entry;

/// The skip entries in the log. They need not be committed, so they only halt apply here.
#[derive(Debug)]
pub(super) struct SkipEntries {
    /// The log was scanned up to this position.
    scanned_to: LogPosition,
    /// The entries that are neither committed nor rejected yet. Each has caused one halt.
    undecided: Vec<Skip>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Skip {
    position: LogPosition,
    /// The log index of the command to skip.
    command: u64,
}

impl SkipEntries {
    pub(super) fn new() -> Self {
        Self {
            scanned_to: LogPosition::ZERO,
            undecided: Vec::new(),
        }
    }

    /// Call this before each turn, so that a halt is in place before apply reaches the command.
    pub(super) fn follow_log<M: RawMachine, P: Payload>(&mut self, engine: &mut Engine<M, P>) {
        self.scan(engine);
        // An overwritten entry can return with another leader (figure 8), so only a commit in its place ends the halt.
        self.undecided.retain(|skip| {
            let status = engine.replica().node().get_commit_status(skip.position);
            if status.is_rejected() {
                engine.driver.cancel_halt(skip.command);
            }
            status.is_in_progress()
        });
    }

    fn scan<M: RawMachine, P: Payload>(&mut self, engine: &mut Engine<M, P>) {
        let log = engine.replica().node().log();
        let start = if log.entries().contains(self.scanned_to) {
            self.scanned_to.index
        } else {
            // The log was truncated or compacted at that position.
            engine.replica().delivered_index()
        };
        self.scanned_to = log.last_position();
        for index in (start.get()..=self.scanned_to.index.get()).skip(1) {
            if let Some(skip) = Skip::at(engine, LogIndex::new(index))
                && !self.undecided.contains(&skip)
            {
                engine.driver.halt_before(skip.command);
                self.undecided.push(skip);
            }
        }
    }
}

impl Skip {
    fn at<M: RawMachine, P: Payload>(engine: &Engine<M, P>, index: LogIndex) -> Option<Self> {
        let Entry::Skip { index: command, .. } = engine.entry_at(index.get())? else {
            return None;
        };
        let term = engine.replica().node().log().entries().get_term(index)?;
        let position = LogPosition { term, index };
        Some(Self { position, command })
    }
}
