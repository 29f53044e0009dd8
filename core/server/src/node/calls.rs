//! The life cycle of a call on the node's thread: submission to the engine, and completion.

use raftbare_service::StateMachine;
use raftbare_service::engine::{Error, RequestId};

use super::Node;
use crate::erased::AnyState;
use crate::inbox::{Call, Callback, Completion};
use crate::telemetry::metrics::Kind;
use crate::util::progress;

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
            Call::Read | Call::Query { is_fresh: true } => self.engine.read(now_ms),
            Call::Change(change) => self.engine.change_members(change, now_ms),
            Call::StaleRead | Call::Query { is_fresh: false } => {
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
    }

    fn complete_call(&mut self, pending: PendingCall, answer: Result<Vec<u8>, Error>) {
        let PendingCall { kind, then } = pending;
        progress::step();
        let is_slow_read = matches!(kind, Kind::Read) && self.machine.backend.has_slow_reads;
        if (is_slow_read || matches!(kind, Kind::Query)) && answer.is_ok() {
            return self.backend.read(&self.engine, then);
        }
        let completion = answer.map(|answer| Completion {
            state: AnyState::new(self.engine.machine()),
            applied: self.engine.applied(),
            answer,
        });
        self.last_steps.extend(then(completion));
    }
}
