//! The life cycle of a call on the node's thread: submission to the engine, and completion.

use std::time::{Duration, Instant};

use raftbare_service::StateMachine;
use raftbare_service::engine::{Error, RequestId};

use super::Node;
use crate::erased::AnyState;
use crate::inbox::{Call, Callback, Completion};
use crate::telemetry::metrics::Kind;
use crate::util::progress;

/// The time after which a turn begins no further read, so that a burst of reads causes no election. This is a quarter of a follower's
/// shortest election timeout. With much less, reads would starve beside slow commands, which have no such limit.
const READ_TIME: Duration = Duration::from_millis(100);

/// A call that has no result yet.
pub(super) struct PendingCall {
    kind: Kind,
    then: Callback,
}

impl<M: StateMachine + Send> Node<M> {
    /// Submits a call to the engine. Stale reads bypass the engine.
    pub(super) fn submit_call(&mut self, call: Call, then: Callback, now_ms: u64) {
        debug_assert!(!self.control.is_shutting_down());
        let kind = Kind::of(&call);
        let pending = PendingCall { kind, then };
        let begun = match call {
            // The answer to a write would come from the diverged state, too.
            Call::Write(_) | Call::ClientWrite(_) | Call::Read | Call::Query { is_fresh: true }
                if self.control.consistency_check().is_quarantined() =>
            {
                Err(Error::Quarantined)
            }
            Call::Write(command) => self.engine.write(command, now_ms),
            Call::ClientWrite(write) => self.engine.write_for_client(write, now_ms),
            Call::Read | Call::BackupBarrier | Call::Query { is_fresh: true } => {
                self.engine.read(now_ms)
            }
            Call::Change(change) => self.engine.change_members(change, now_ms),
            Call::StaleRead | Call::Query { is_fresh: false } | Call::EncodeState => {
                return self.stale_reads.push(pending, now_ms);
            }
        };
        match begun {
            Ok(id) => {
                debug_assert!(
                    !self.pending_calls.contains_key(&id) && !self.read_probes.contains_key(&id)
                );
                self.pending_calls.insert(id, pending);
            }
            Err(error) => {
                self.requests.record(kind, false);
                self.complete_call(pending, Err(error));
            }
        }
    }

    /// Completes the calls that the engine has answered, and the stale reads.
    pub(super) fn complete_calls(
        &mut self,
        answers: Vec<(RequestId, Result<Vec<u8>, Error>)>,
        now_ms: u64,
    ) {
        for (id, answer) in answers {
            if let Some(pending) = self.pending_calls.remove(&id) {
                self.requests.record(pending.kind, answer.is_ok());
                self.complete_call(pending, answer);
            } else if let Some(probe) = self.read_probes.remove(&id) {
                let _ = probe.sender.send(answer.is_ok());
            }
        }
        let (reads, result) = self.stale_reads.take_due(&self.engine, now_ms);
        for pending in reads {
            self.complete_call(pending, result.map(|()| Vec::new()));
        }
        match self.engine.is_rebuilding() {
            true => self.postpone_due_reads(now_ms),
            false => self.run_due_reads(),
        }
    }

    fn complete_call(&mut self, pending: PendingCall, answer: Result<Vec<u8>, Error>) {
        let PendingCall { kind, then } = pending;
        progress::step();
        match (kind, &answer) {
            (Kind::Read, Ok(_)) if !self.machine.backend.has_slow_reads => {
                self.due_reads.push(then);
            }
            (Kind::Read | Kind::Query, Ok(_)) => self.backend.read(&self.engine, then),
            _ => self.run_callback(then, answer),
        }
    }

    /// Runs reads for up to [`READ_TIME`], and leaves the rest to later turns. A later state is right for each read, too.
    fn run_due_reads(&mut self) {
        if self.due_reads.is_empty() {
            return;
        }
        let begun = Instant::now();
        while let Some(read) = self.due_reads.pop() {
            progress::step();
            self.run_callback(read, Ok(Vec::new()));
            if begun.elapsed() >= READ_TIME {
                break;
            }
        }
    }

    /// A state that is being rebuilt has gone back in the log. So the due reads wait for the rebuild, as stale reads do.
    fn postpone_due_reads(&mut self, now_ms: u64) {
        for then in self.due_reads.take_all() {
            let kind = Kind::Read;
            self.stale_reads.push(PendingCall { kind, then }, now_ms);
        }
    }

    fn run_callback(&mut self, then: Callback, answer: Result<Vec<u8>, Error>) {
        let completion = answer.map(|answer| Completion {
            state: AnyState::new(self.engine.machine()),
            applied: self.engine.applied(),
            answer,
        });
        self.last_steps.extend(then.run(completion));
    }
}
