//! [`RunningCommand`]: lets other threads see and interrupt the database command that a node's thread is applying.

#![cfg_attr(
    not(feature = "sqlite"),
    allow(dead_code, reason = "only SQL can be interrupted")
)]

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};

use super::lock::lock;

thread_local! {
    static OWN: Arc<RunningCommand> = Arc::default();
}

#[derive(Debug, Default)]
pub(crate) struct RunningCommand {
    state: Mutex<State>,
    /// Whether the current command must end. Changes only while `state` is locked.
    is_interrupted: AtomicBool,
}

#[derive(Debug, Default)]
struct State {
    /// The index and the bytes of the current command.
    current: Option<(u64, Arc<[u8]>)>,
    /// The highest index of a command that has got a result.
    completed: u64,
    /// The commands that this process has promised not to complete.
    interrupted: BTreeSet<u64>,
}

impl RunningCommand {
    pub(crate) fn of_this_thread() -> Arc<Self> {
        OWN.with(Arc::clone)
    }

    /// Runs the command at this index. Returns `None` if it was interrupted, even if `apply` has not noticed that.
    pub(crate) fn run<T>(
        &self,
        index: u64,
        command: Arc<[u8]>,
        apply: impl FnOnce() -> T,
    ) -> Option<T> {
        let mut state = lock(&self.state);
        if state.interrupted.contains(&index) {
            return None;
        }
        state.current = Some((index, command));
        drop(state);
        let _reset = Reset(self);
        let result = apply();
        let mut state = lock(&self.state);
        (!self.is_interrupted()).then(|| {
            state.completed = state.completed.max(index);
            result
        })
    }

    /// Returns the index and the bytes of the current command.
    pub(crate) fn current(&self) -> Option<(u64, Arc<[u8]>)> {
        lock(&self.state).current.clone()
    }

    /// Ensures that this process gets no result for a command, now or later. Returns `false` if it is too late for that.
    pub(crate) fn interrupt(&self, index: u64) -> bool {
        let mut state = lock(&self.state);
        if state.completed >= index {
            return false;
        }
        state.interrupted.insert(index);
        if state.current.as_ref().is_some_and(|it| it.0 == index) {
            self.is_interrupted.store(true, Relaxed);
        }
        true
    }

    /// Returns whether the current command must end.
    pub(crate) fn is_interrupted(&self) -> bool {
        self.is_interrupted.load(Relaxed)
    }

    pub(crate) fn was_interrupted(&self, index: u64) -> bool {
        lock(&self.state).interrupted.contains(&index)
    }
}

/// Clears the current command, also after a panic.
struct Reset<'a>(&'a RunningCommand);

impl Drop for Reset<'_> {
    fn drop(&mut self) {
        let mut state = lock(&self.0.state);
        state.current = None;
        self.0.is_interrupted.store(false, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_is_either_interrupted_or_completed() {
        let it = RunningCommand::default();
        let run = |index, target| it.run(index, [].into(), || it.interrupt(target));
        assert_eq!(run(1, 1), None);
        assert_eq!(run(2, 3), Some(true));
        assert_eq!(run(3, 0), None);
        assert_eq!(run(4, 2), Some(false));
    }
}
