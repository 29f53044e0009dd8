//! Writes a batch to the disk.

use alloc::collections::VecDeque;
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

use raftbare::LogEntries;
use raftbare::replica::{Batch, Replica};

use super::batches::{records_of, state_row};
use super::clients::RawViolation;
use super::disk::Step;
use super::flaw::ReplicaFlaw;
use super::{Command, ReplicaServer};
use crate::integration::{DiskWork, Effect};
use crate::random::Random;

/// A batch that is being written, with its remaining steps.
#[derive(Debug)]
pub(super) struct Writing<P> {
    /// `None` once the batch was abandoned.
    pub(super) batch: Option<Batch<P>>,
    pub(super) steps: VecDeque<Step>,
    pub(super) work: DiskWork,
}

impl<P: Command> ReplicaServer<P> {
    /// The steps to store a batch, in the order of the documentation.
    fn plan(&self, batch: &Batch<P>, replica: &Replica<P>) -> Result<VecDeque<Step>, RawViolation> {
        let mut steps = Vec::new();
        if let Some(chunk) = batch.chunk() {
            if self.flaw.is_none() && !self.disk.accepts_chunk(chunk.snapshot(), chunk.offset()) {
                let snapshot = chunk.snapshot();
                let offset = chunk.offset();
                let detail = format!("{snapshot} from byte {offset} on");
                return Err(("Chunks follow each other", detail));
            }
            let bytes = chunk.bytes().to_vec();
            steps.push(Step::Chunk(chunk.snapshot().clone(), chunk.offset(), bytes));
        }
        let hard_state = batch.hard_state();
        let mut state: Vec<Step> = hard_state
            .map(|(term, vote)| Step::HardState(term, vote))
            .into_iter()
            .collect();
        state.extend(batch.snapshot().cloned().map(Step::SnapshotMetadata));
        let records = records_of(batch, replica)?;
        let row = state_row(batch, &records)?;
        if self.settings.is_table {
            state.extend(row.map(Step::StateRow));
            state = vec![Step::Transaction(state)];
        }
        steps.extend(state);
        let snapshot = batch.snapshot().map(|it| it.position().index);
        steps.extend(snapshot.map(Step::DropThrough));
        steps.extend(batch.truncate_from().map(Step::TruncateFrom));
        if !records.is_empty() {
            steps.push(Step::Records(records));
        }
        if self.settings.keeps_state && self.disk.state != self.state {
            steps.push(Step::State(self.state.applied, self.state));
        }
        if let Some(flaw) = self.flaw {
            flaw.alter(&mut steps, &self.disk);
        }
        if self.settings.transactions && steps.len() > 1 {
            steps = vec![Step::Transaction(steps)];
        }
        Ok(steps.into())
    }

    /// Takes the next batch. `None` means that there is nothing to do at the moment.
    pub(super) fn begin_writing(&mut self) -> Option<Effect<Vec<u8>>> {
        let mut replica = self.replica.take()?;
        let batch = replica.next_batch();
        let planned = batch.as_ref().map(|batch| self.plan(batch, &replica));
        let defers_append =
            planned.is_some() && replica.node().actions().append_log_entries.is_some();
        let is_starved = self.monitor.has_deferred_append && defers_append;
        self.monitor.has_deferred_append = defers_append;
        self.replica = Some(replica);
        match planned? {
            Ok(_) if is_starved => {
                let detail = "two successive batches omit it".into();
                self.fail(("An append does not wait for long", detail));
            }
            Ok(steps) => {
                let chunk = batch.as_ref().and_then(Batch::chunk);
                let chunk_bytes = self.settings.options.chunk_bytes;
                let is_joined = chunk.is_some_and(|it| it.bytes().len() > chunk_bytes);
                self.counters.chunks_joined += u64::from(is_joined);
                if self.flaw == Some(ReplicaFlaw::BatchNotSynced) {
                    self.unsynced = Some(self.disk.clone().into());
                }
                let work = DiskWork::None;
                self.writing = Some(Writing { batch, steps, work });
                self.begin_step();
            }
            Err(violation) => self.fail(violation),
        }
        Some(Effect::Done)
    }

    /// Begins the next step of the disk, or the final sync. Either can take time, or fail.
    fn begin_step(&mut self) {
        let Some(writing) = &mut self.writing else {
            return;
        };
        if self.random.chance(self.settings.slow) {
            let time_us = self.random.between(1, self.settings.disk_us.max(1));
            writing.work = DiskWork::Begins(time_us);
            self.counters.slow_steps += 1;
        }
        if self.random.chance(self.settings.failure) {
            if self.flaw == Some(ReplicaFlaw::FailureIgnored) {
                writing.steps.clear();
                return;
            }
            if let (Some(batch), Some(replica)) = (writing.batch.take(), &mut self.replica) {
                replica.storage_failed(batch);
                self.has_disk_failed = true;
                self.counters.failed += 1;
                if !replica.is_stopped() || replica.next_batch().is_some() {
                    let detail = "a batch after storage_failed".into();
                    self.fail(("A failed store is the end", detail));
                }
            }
        }
    }

    /// Continues to write the current batch.
    pub(super) fn continue_writing(&mut self) -> Option<Effect<Vec<u8>>> {
        let writing = self.writing.as_mut()?;
        if self.has_disk_failed || writing.work != DiskWork::None {
            return None;
        }
        let Some(step) = writing.steps.pop_front() else {
            self.take_outputs();
            return Some(Effect::Done);
        };
        let entries = entries_of(&step);
        self.disk.perform(step);
        self.begin_step();
        let Some(entries) = entries else {
            return Some(Effect::Stored);
        };
        self.effects.push_front(Effect::Stored);
        Some(Effect::Append(entries))
    }

    /// Simulates a power failure during a batch: some steps are complete, and one can be torn.
    pub(super) fn interrupt_writing(&mut self, random: &mut Random) {
        let steps = self.writing.take().map(|writing| writing.steps);
        self.counters.interrupted += u64::from(steps.is_some());
        for step in steps.into_iter().flatten() {
            match random.below(3) {
                0 => return,
                1 => {
                    self.disk.perform_torn(self.tear(step), random);
                    return;
                }
                _ => self.disk.perform(step),
            }
        }
    }
}

impl<P> ReplicaServer<P> {
    /// The result of a step if half a record is mistaken for a complete one.
    fn tear(&self, mut step: Step) -> Step {
        if self.flaw == Some(ReplicaFlaw::TornRecordKept)
            && let Step::Records(records) = &mut step
        {
            for record in records {
                record.bytes.pop();
                record.command = None;
            }
        }
        step
    }
}

/// The entries that a step writes.
fn entries_of(step: &Step) -> Option<LogEntries> {
    match step {
        Step::Records(records) => {
            let first = records.first()?;
            let entries = records.iter().map(|record| record.entry.clone());
            Some(LogEntries::from_iter(first.prev, entries))
        }
        Step::Transaction(steps) => steps.iter().find_map(entries_of),
        _ => None,
    }
}
