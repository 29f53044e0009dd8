//! Checks the responses to clients, and the states of nodes, against the committed log.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cell::Cell;
use core::panic::Location;
use std::panic::{AssertUnwindSafe, catch_unwind};

use raftbare_service::driver::ReplicatedState;
use raftbare_service::engine::{
    ADVICE, Error, Replicated, Written, command_in, contrast, date_in, describe, describe_state,
    read_answer, read_command, read_state, test_calendar,
};
use raftbare_service::{Context, RawMachine, StateMachine};

use super::cluster::{bytes_of, digest, panic_message};
use crate::random::Random;

/// Draws the next command of a client.
pub type Draw<C> = dyn FnMut(&mut Random) -> C;

/// A condition that must be true after every command.
pub type Condition<M> = Box<dyn Fn(&M, &Context) -> bool>;

/// A condition on an answer, with the location at which the test has added it.
pub(super) type AnswerCheck<M> = (&'static Location<'static>, Box<IsRight<M>>);

type IsRight<M> =
    dyn Fn(&M, &<M as StateMachine>::Command, &<M as StateMachine>::Answer, &Context) -> bool;

/// A request that has no response yet.
#[derive(Debug, Clone, Copy)]
pub(super) struct Request {
    /// The session and the sequence number of a write. `None` for a read.
    pub(super) write_id: Option<(u64, u64)>,
    /// The highest index whose effects a client had seen when the request began.
    pub(super) after: u64,
}

/// The committed log, and the reference state that results from it.
pub(super) struct History<'a, M: StateMachine> {
    reference: Replicated<M>,
    always: &'a Condition<M>,
    pub(super) answer_checks: &'a [AnswerCheck<M>],
    /// A digest of the state after each index, from 0 on.
    digests: Vec<u64>,
    /// The commands with their indexes, to find where a divergence began.
    log: Vec<(u64, Vec<u8>)>,
    /// The index at which each write was applied, and its answer, by session and sequence number.
    writes: BTreeMap<(u64, u64), (u64, Vec<u8>)>,
    /// The highest index whose effects a client has seen.
    seen: u64,
    /// The index of the first command after which two states differ, once a divergence is explained.
    diverged_at: Cell<Option<u64>>,
    pub(super) answered_writes: u64,
    pub(super) answered_reads: u64,
    /// Number of snapshots that were compared.
    pub(super) snapshots: u64,
}

impl<'a, M: StateMachine> History<'a, M> {
    pub(super) fn new(always: &'a Condition<M>) -> Self {
        let reference = Replicated::new(M::default());
        Self {
            digests: [digest_of(&reference)].into(),
            reference,
            log: Vec::new(),
            always,
            answer_checks: &[],
            writes: BTreeMap::new(),
            seen: 0,
            diverged_at: Cell::new(None),
            answered_writes: 0,
            answered_reads: 0,
            snapshots: 0,
        }
    }

    /// The highest index whose effects a client has seen.
    pub(super) fn seen(&self) -> u64 {
        self.seen
    }

    /// The index up to which the log is known.
    pub(super) fn end(&self) -> u64 {
        self.digests.len() as u64 - 1
    }

    /// The number of commands that the state machine has applied.
    pub(super) fn applied_commands(&self) -> u64 {
        self.writes.len() as u64
    }

    /// The latest committed state. `None` until the version is finalized, because a database has no tables before that.
    pub(super) fn current_state(&self) -> Option<&M> {
        (self.reference.version() == M::VERSION).then(|| self.reference.machine())
    }

    /// Returns the number of sessions that have written and are no longer in the state.
    pub(super) fn expired_sessions(&self) -> usize {
        let opened: BTreeSet<_> = self.writes.keys().map(|&(session, _)| session).collect();
        let metadata = self.reference.rows(0).expect("sessions can be encoded");
        opened.len().saturating_sub(metadata.sessions.len())
    }

    /// Applies the next committed entry to the reference state. `None`: the entry is not a command.
    pub(super) fn commit(&mut self, payload: Option<&[u8]>) -> Result<(), String> {
        let index = self.digests.len() as u64;
        if let Some(payload) = payload {
            let wakes_at = self.reference.machine().wakes_at();
            let version = self.reference.version();
            let before = (!self.answer_checks.is_empty()).then(|| self.copy_of_state());
            let written = self.reference.apply(index, payload);
            let written = written.map_err(|error| format!("command {index}: {error}"))?;
            self.log.push((index, payload.to_vec()));
            // Repeated writes and the entries of session expiry advance the time without a call of the state machine.
            let is_new = |it: &Written| {
                it.answer.is_some() && !self.writes.contains_key(&(it.session, it.number))
            };
            // With a calendar, a timer that is due waits for an entry with a date.
            let awaits_date =
                M::CALENDAR_TIME_SINCE.is_some() && wakes_at == self.reference.machine().wakes_at();
            let is_new_write = written.as_ref().is_some_and(is_new);
            let has_run = is_new_write
                || wakes_at.is_some_and(|it| it <= self.reference.time_ms() && !awaits_date)
                || version != self.reference.version();
            let mut context = Context::default();
            context.index = index;
            context.time_ms = self.reference.time_ms();
            context.version = self.reference.version();
            // The date does not follow from the cluster time: a new leader's clock can be behind that time.
            context.unix_time_ms = date_in(payload);
            if let Some(written) = written
                && let Some(answer) = written.answer
            {
                let write_id = (written.session, written.number);
                let (first_index, first_answer) = self
                    .writes
                    .entry(write_id)
                    .or_insert((index, answer.clone()));
                if *first_answer != answer {
                    return Err(format!(
                        "the write at {first_index} was applied again at {index}"
                    ));
                }
                if is_new_write {
                    self.check_answer(before.transpose()?, payload, &answer, &context)?;
                }
            }
            // Conditions of `always` can rely on a date, also before the version that adds dates to entries.
            if M::CALENDAR_TIME_SINCE.is_some() && context.unix_time_ms.is_none() {
                context.unix_time_ms = Some(test_calendar(context.time_ms));
            }
            let holds = || !has_run || (self.always)(self.reference.machine(), &context);
            if let Some(failure) = failure_of(holds) {
                let command = command_text::<M>(payload);
                let state = describe_state(self.reference.machine());
                let change = self.last_change().unwrap_or_default();
                let time_ms = context.time_ms;
                return Err(format!(
                    "a condition of `always` {failure} after command {index}, {command}. The state is {state}\n\
                     {change}The cluster time is {time_ms} ms"
                ));
            }
        }
        self.digests.push(digest_of(&self.reference));
        Ok(())
    }

    /// Copies the reference state through its bytes, because a state machine need not implement `Clone`.
    fn copy_of_state(&self) -> Result<M, String> {
        let mut bytes = Vec::new();
        let saved = self.reference.machine().save(&mut bytes);
        let copy = saved.and_then(|()| read_state(&bytes));
        copy.map_err(|_| {
            format!("the state cannot be written as bytes and read again: {SERDE_ADVICE}")
        })
    }

    /// Checks that a client can decode a response, and that the answer meets the conditions of the test. `before` is
    /// the state before the entry, or `None` if the test has no such conditions.
    fn check_answer(
        &self,
        before: Option<M>,
        payload: &[u8],
        response: &[u8],
        context: &Context,
    ) -> Result<(), String> {
        let Context { index, time_ms, .. } = *context;
        let response = M::HOOKS.read_response(response).map_err(|_| {
            let command = command_text::<M>(payload);
            format!("no client can decode the answer to command {index}, {command}: {SERDE_ADVICE}")
        })?;
        // A command that has failed in a database has no answer.
        let (Some(mut before), Ok(answer)) = (before, response) else {
            return Ok(());
        };
        // A timer that is due runs in the same entry, so the command has seen its effects.
        if before.wakes_at().is_some_and(|due_ms| due_ms <= time_ms) {
            before.wake(context);
        }
        let command = command_of::<M>(payload).expect("the command was applied");
        for (location, is_right) in self.answer_checks {
            if let Some(failure) = failure_of(|| is_right(&before, &command, &answer, context)) {
                return Err(format!(
                    "a condition of `check_answer` {failure} for the answer {} to command {index}, {}. The state before \
                     the command is {}\nThe cluster time is {time_ms} ms\nThe condition is at {location}",
                    describe(&answer),
                    describe(&command),
                    describe_state(&before)
                ));
            }
        }
        Ok(())
    }

    /// Returns a line with the first part of the state that the last entry has changed, which a long state would hide.
    fn last_change(&self) -> Option<String> {
        let mut before = Replicated::<M>::default();
        for (index, payload) in self.log.split_last()?.1 {
            before.apply(*index, payload).ok()?;
        }
        let change = contrast("state", before.machine(), self.reference.machine())?;
        Some(format!(
            "The first difference between this state and the previous state: {change}\n"
        ))
    }

    /// Compares the state of a node with the log.
    pub(super) fn check_state(&self, state: &Replicated<M>, index: u64) -> Result<(), String> {
        self.check_bytes(&bytes_of(state), index)
    }

    /// Compares a snapshot that was made beside the running state with that state.
    pub(super) fn check_snapshot(&mut self, bytes: &[u8], index: u64) -> Result<(), String> {
        self.snapshots += 1;
        self.check_bytes(bytes, index)
    }

    fn check_bytes(&self, bytes: &[u8], index: u64) -> Result<(), String> {
        match self.digests.get(index as usize) {
            Some(&expected) if expected == digest(bytes) => Ok(()),
            Some(_) => Err(self.explain(bytes, index)),
            None => Err(format!(
                "a node has applied {index}, which is not committed"
            )),
        }
    }

    /// Explains a divergence: a node has these bytes as its state at index `end`. Replays the log on two states, one of
    /// which restarts after each command, to find the first command that matters.
    fn explain(&self, bytes: &[u8], end: u64) -> String {
        let mut running = Replicated::<M>::default();
        let mut restarted = Replicated::<M>::default();
        let report = |index, payload: &[u8], what: Option<String>| {
            let what =
                what.unwrap_or_else(|| "an answer or the state changes from run to run".into());
            let command = command_text::<M>(payload);
            self.diverged_at.set(Some(index));
            format!(
                "two nodes have different states after command {index}, {command}: {what}. {ADVICE}. Until that is \
                 fixed, the same seed can fail elsewhere, or pass"
            )
        };
        let mut last = (end, &[][..]);
        for (index, payload) in self.log.iter().take_while(|(index, _)| *index <= end) {
            last = (*index, payload);
            let answer = |state: &mut Replicated<M>| {
                let written = state.apply(*index, payload).ok().flatten()?;
                read_answer::<M>(&written.answer?).ok()
            };
            let answers = answer(&mut running).zip(answer(&mut restarted));
            let state = bytes_of(&running);
            if state != bytes_of(&restarted) || restarted.load(&state).is_err() {
                let what = contrast("state", running.machine(), restarted.machine());
                return report(
                    *index,
                    payload,
                    what.or_else(|| {
                        answers.and_then(|(left, right)| contrast("answer", &left, &right))
                    }),
                );
            }
        }
        // Each load gives a `HashMap` a random order, and with few keys that order is often the same as in `running`.
        let what = (0..64).find_map(|_| {
            restarted.load(bytes).ok()?;
            contrast("state", running.machine(), restarted.machine())
        });
        let (index, payload) = last;
        report(index, payload, what)
    }

    /// Returns the last commands as text: those up to a divergence, or else those at the end of the log.
    pub(super) fn last_commands(&self) -> impl Iterator<Item = (u64, String)> {
        let end = self.diverged_at.get().unwrap_or(u64::MAX);
        let len = self.log.partition_point(|&(index, _)| index <= end);
        let last = self.log[len.saturating_sub(20)..len].iter();
        last.map(|(index, payload)| (*index, command_text::<M>(payload)))
    }

    /// Checks the response to a request. A read has seen the state at index `applied`.
    pub(super) fn end_request(
        &mut self,
        request: Request,
        answer: Result<Vec<u8>, Error>,
        applied: u64,
    ) -> Result<(), String> {
        let Ok(answer) = answer else {
            return Ok(());
        };
        let after = request.after;
        let index = match request.write_id {
            None => {
                self.answered_reads += 1;
                applied
            }
            Some(write_id) => {
                self.answered_writes += 1;
                let Some((index, expected)) = self.writes.get(&write_id) else {
                    return Err("a write was answered that is not committed".into());
                };
                if answer != *expected {
                    return Err(format!("the write at index {index} got another answer"));
                }
                *index
            }
        };
        if index < after {
            let what = if request.write_id.is_some() {
                "write"
            } else {
                "read"
            };
            return Err(format!(
                "a {what} is not linearizable: it took place at index {index}, after a client had seen {after}"
            ));
        }
        self.seen = self.seen.max(index);
        Ok(())
    }
}

/// The usual causes of a value that does not survive its encoding.
const SERDE_ADVICE: &str = "remove serde's `tag`, `untagged`, `flatten` and `skip_serializing_if` from its type, and keep \
     JSON in a `String`";

/// Returns how a condition fails, as the words after "a condition", or `None` if it holds.
fn failure_of(holds: impl FnOnce() -> bool) -> Option<String> {
    match catch_unwind(AssertUnwindSafe(holds)) {
        Ok(true) => None,
        Ok(false) => Some("is false".into()),
        Err(panic) => Some(format!("has panicked ({})", panic_message(&*panic))),
    }
}

fn command_of<M: StateMachine>(payload: &[u8]) -> Option<M::Command> {
    read_command::<M>(command_in(payload)?).ok()
}

pub(super) fn command_text<M: StateMachine>(payload: &[u8]) -> String {
    let command = command_of::<M>(payload);
    command.map_or_else(|| "a timer or an internal entry".into(), |it| describe(&it))
}

fn digest_of<M: StateMachine>(state: &Replicated<M>) -> u64 {
    digest(&bytes_of(state))
}
