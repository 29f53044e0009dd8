//! [`KeptLog`]: suspends snapshots while this binary cannot decode the state that it encodes. A restart could not load such a
//! snapshot, so the log is the only durable copy of the writes, and must not be compacted.

use raftbare_service::StateMachine;
use raftbare_service::engine::Engine;
use raftbare_service::engine::round_trip::Defect;

use crate::Problem;
use crate::cluster::problem_table::{LOG_FULL, STATE_UNREADABLE};
use crate::cluster::status::detailed_trouble;
use crate::storage::disk::Payload;
use crate::util::free_space;

/// The log of a large state reaches this length between any two snapshots.
const MAX_BYTES: u64 = 256 << 20;
/// The log gets only this part of the memory: both copies of the state can grow with it, and a restart holds it twice.
const MEMORY_DIVISOR: u64 = 4;

/// Holds the snapshots while the state has a defect, and limits the log meanwhile.
#[derive(Debug, Default)]
pub(super) struct KeptLog {
    hold: Option<Hold>,
}

#[derive(Debug, Clone, Copy)]
struct Hold {
    defect: Defect,
    /// The length of the log from which on writes are refused. It follows from the memory at the start of the hold.
    max_bytes: u64,
}

impl KeptLog {
    /// Call this before each turn, with the result of the last check.
    pub(super) fn step<M: StateMachine>(
        &mut self,
        engine: &mut Engine<M, Payload>,
        defect: Option<Defect>,
    ) {
        engine.hold_snapshots(defect.is_some());
        let limit = || {
            let memory = free_space::memory().saturating_add(engine.unsaved_bytes());
            MAX_BYTES.min(memory / MEMORY_DIVISOR)
        };
        self.hold = defect.map(|defect| Hold {
            defect,
            max_bytes: self.hold.map_or_else(limit, |hold| hold.max_bytes),
        });
    }

    pub(super) fn problem<M: StateMachine>(&self, engine: &Engine<M, Payload>) -> Option<Problem> {
        let Hold { defect, max_bytes } = self.hold?;
        let row = match engine.unsaved_bytes() < max_bytes {
            true => STATE_UNREADABLE,
            false => LOG_FULL,
        };
        Some(Problem::Troubled {
            node: engine.replica().node().id(),
            trouble: detailed_trouble::new(row, &[("reason", &defect)]),
        })
    }
}
