//! [`Worker`]: the thread of the read copy, and the order of its tasks.

use std::collections::VecDeque;
use std::sync::mpsc::Receiver;
use std::time::Duration;

use raftbare_service::StateMachine;
use raftbare_service::engine::{Error, Fingerprint, Replay, Replicated};

use super::checksums::{self, Checksums};
use super::read_back::ReadBack;
use crate::backend::memory::replay_record::Recorder;
use crate::erased::AnyState;
use crate::inbox::read_queue::ReadQueue;
use crate::inbox::{Callback, Completion, InboxSender, Input};
use crate::storage::log::Payload;
use crate::{Action, Stop, StopKind};

pub(super) enum Task<M> {
    Read(Callback),
    Apply(Replay<Payload>),
    Job(Job<M>),
}

/// A task that replaces the state, or needs it at an exact index. So a job neither overtakes another task, nor is overtaken.
type Job<M> = Box<dyn FnOnce(&mut Worker<M>) -> Result<(), Stop> + Send>;

/// The data that the copy's thread owns.
pub(super) struct Worker<M> {
    /// The copy, or `None` if this binary cannot deserialize the last snapshot.
    pub(super) state: Option<Replicated<M>>,
    pub(super) index: u64,
    checksums: Checksums,
    pub(super) read_back: ReadBack,
    pub(super) recorder: Recorder,
    inbox: InboxSender,
    /// The reads for which the copy is recent enough. It is empty whenever a [`Job`] runs.
    reads: ReadQueue,
}

impl<M: StateMachine> Worker<M> {
    pub(super) fn new(read_back: ReadBack, recorder: Recorder, inbox: InboxSender) -> Self {
        Self {
            state: Some(Replicated::default()),
            index: 0,
            checksums: Checksums::new(),
            read_back,
            recorder,
            inbox,
            reads: ReadQueue::default(),
        }
    }

    /// Runs tasks until the node stops. They run in order, unless the caller of a read has left. Then the copy first catches up, so that
    /// the [newest read](ReadQueue) can run next, and one encoding serves all reads of the whole state.
    pub(super) fn serve(&mut self, tasks: &Receiver<Task<M>>) -> Result<(), Stop> {
        // Tasks that were received early. They precede those in the channel.
        let mut received = VecDeque::new();
        while let Some(task) = received.pop_front().or_else(|| tasks.recv().ok()) {
            self.accept(task)?;
            while !self.reads.is_empty() {
                if self.reads.has_oldest_caller_left() {
                    received.extend(tasks.try_iter());
                    self.accept_until_job(&mut received)?;
                }
                self.run_next_read();
            }
        }
        Ok(())
    }

    fn accept(&mut self, task: Task<M>) -> Result<(), Stop> {
        match task {
            Task::Read(read) => self.reads.push(read),
            Task::Apply(replay) => self.apply(replay)?,
            Task::Job(job) => job(self)?,
        }
        Ok(())
    }

    /// Queues the newer reads, and applies the commands that they must see. The older reads may see these commands too.
    fn accept_until_job(&mut self, tasks: &mut VecDeque<Task<M>>) -> Result<(), Stop> {
        let first_job = tasks.iter().position(|task| matches!(task, Task::Job(_)));
        let end = first_job.unwrap_or(tasks.len());
        tasks.drain(..end).try_for_each(|task| self.accept(task))
    }

    fn run_next_read(&mut self) {
        let Some(read) = self.reads.pop() else {
            return;
        };
        let completion = self.state.as_ref().map(|state| Completion {
            state: AnyState::new(state.machine()),
            applied: self.index,
            answer: Vec::new(),
        });
        if let Some(last_step) = read.run(completion.ok_or(Error::Outdated)) {
            last_step();
        }
    }

    pub(super) fn send_input(&self, input: Input) {
        let _ = self.inbox.send(input);
    }

    /// Computes a checksum outside the periods.
    pub(super) fn take_checksum(&mut self) -> Option<(Fingerprint, Duration)> {
        let state = self.state.as_ref()?;
        checksums::compute(state, self.index, &mut self.read_back, &mut self.recorder)
    }

    /// Brings the record for the replay check up to date.
    pub(super) fn update_record(&mut self) {
        if self.recorder.has_news() {
            self.take_checksum();
        }
    }

    fn apply(&mut self, replay: Replay<Payload>) -> Result<(), Stop> {
        let state = self
            .state
            .as_mut()
            .ok_or_else(|| failed("it lacks a snapshot"))?;
        self.index = replay.end();
        let applied = replay.run_with_outcomes(state, |state, index, written| {
            self.recorder.after_entry(index, written);
            if let Some((checksum, time)) =
                self.checksums
                    .after_entry(state, index, &mut self.read_back, &mut self.recorder)
            {
                let _ = self.inbox.send(Input::Checksum(checksum, time));
            }
        });
        applied.map_err(|stall| failed(&format!("it cannot apply command {}", stall.index)))
    }
}

pub(super) fn failed(reason: &str) -> Stop {
    Stop::failed(
        StopKind::Other,
        format!(
            "the state machine has failed on the second copy of the state: {reason}. Make sure that `apply` is deterministic, \
             and that `upgrade` and serde do not panic. Then start this node again"
        ),
    ).with_action(Action::CorrectBinary)
}
