//! [`StateMachine`]: what you write, and [`RawMachine`], the same in bytes.

use alloc::vec::Vec;

use serde::{Serialize, de::DeserializeOwned};

use crate::format::{self, FormatError};
use crate::predecessor::Predecessor;

/// The circumstances of a command. They are the same on every node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Context {
    /// Index of the command in the log.
    pub index: u64,
    /// The cluster time in milliseconds.
    ///
    /// It never goes back, and stands still while all nodes are down. It is a duration, not a date: use it for leases and
    /// timeouts.
    pub time_ms: u64,
}

/// A replicated state, and the commands that change it.
///
/// The state starts as `Default`. It must depend on nothing but the commands and their [`Context`]: not on the clock,
/// random numbers, files, or the order of a `HashMap` (use a `BTreeMap`). [`check`](crate::check()) finds such mistakes.
///
/// Commands, answers and the state are stored and sent in the format of `postcard`. To change a running cluster, upgrade
/// all nodes first, and use new commands after that. You can add variants at the end of an `enum`. Do not remove,
/// reorder or insert fields or variants: nodes could not read the commands in their logs.
pub trait StateMachine: Default + Serialize + DeserializeOwned + 'static {
    /// Changes the state.
    type Command: Serialize + DeserializeOwned;
    /// The result that the sender of a command gets.
    type Answer: Serialize + DeserializeOwned;

    /// The name of this service. Default: no name.
    ///
    /// Servers refuse the clients, nodes, folders and backups of a service with another name, even if their bytes happen
    /// to fit. You can give a running service a name, one node after the other. Never change the name afterwards.
    const SERVICE_NAME: &'static str = "";

    /// The deepest nesting of a command. Each collection, struct, enum and `Some` is a level.
    ///
    /// A deeper command is refused before it enters the log, because it could overflow the stack of every node. Lower
    /// the limit for a recursive command on a microcontroller.
    const MAX_COMMAND_DEPTH: usize = 128;

    #[doc(hidden)]
    const PREDECESSOR: Option<Predecessor<Self>> = None;

    /// Applies a committed command.
    ///
    /// This runs on every node, and again after a restart. So it must not have effects outside of the state: send the
    /// mail or switch on the pump because of the state, not because this was called.
    fn apply(&mut self, command: Self::Command, context: &Context) -> Self::Answer;

    /// Returns the cluster time at which [`wake`](Self::wake) must run next, or `None` if it need not run.
    fn wakes_at(&self) -> Option<u64> {
        None
    }

    /// Changes the state at the time that [`wakes_at`](Self::wakes_at) has returned, without a command.
    ///
    /// It runs before any command of that time or later, and must change what `wakes_at` returns.
    fn wake(&mut self, context: &Context) {
        let _ = context;
    }
}

/// A [`StateMachine`] whose commands, answers and state are bytes.
///
/// Implement it for another format or another language. Every `StateMachine` is a `RawMachine`.
pub trait RawMachine: 'static {
    /// Applies a committed command, and appends the answer to `answer`.
    ///
    /// A node that cannot read a command stops. The others would apply it, so going on without it would leave this node
    /// with another state.
    fn apply_raw(
        &mut self,
        command: &[u8],
        context: &Context,
        answer: &mut Vec<u8>,
    ) -> Result<(), FormatError>;

    /// Returns an error if [`apply_raw`](Self::apply_raw) could not read this command. Default: accepts all commands.
    ///
    /// The node that gets a command calls this, and so does the leader. A refused command never enters the log.
    fn check_raw(&self, command: &[u8]) -> Result<(), FormatError> {
        let _ = command;
        Ok(())
    }

    /// Appends the state to `bytes`.
    fn save(&self, bytes: &mut Vec<u8>) -> Result<(), FormatError>;

    /// Replaces the state by one that [`save`](Self::save) has written.
    fn load(&mut self, bytes: &[u8]) -> Result<(), FormatError>;

    /// See [`StateMachine::wakes_at`].
    fn wakes_at_raw(&self) -> Option<u64> {
        None
    }

    /// See [`StateMachine::wake`].
    fn wake_raw(&mut self, context: &Context) {
        let _ = context;
    }

    #[doc(hidden)]
    #[must_use]
    fn predecessor_raw() -> Option<Predecessor<Self>>
    where
        Self: Sized,
    {
        None
    }
}

impl<M: StateMachine> RawMachine for M {
    fn apply_raw(
        &mut self,
        command: &[u8],
        context: &Context,
        answer: &mut Vec<u8>,
    ) -> Result<(), FormatError> {
        let command = format::read(command)?;
        format::write(&self.apply(command, context), answer)
    }

    fn check_raw(&self, command: &[u8]) -> Result<(), FormatError> {
        format::read_nested::<M::Command>(command, M::MAX_COMMAND_DEPTH).map(drop)
    }

    fn save(&self, bytes: &mut Vec<u8>) -> Result<(), FormatError> {
        format::write(self, bytes)
    }

    fn load(&mut self, bytes: &[u8]) -> Result<(), FormatError> {
        *self = format::read(bytes)?;
        Ok(())
    }

    fn wakes_at_raw(&self) -> Option<u64> {
        self.wakes_at()
    }

    fn wake_raw(&mut self, context: &Context) {
        self.wake(context);
    }

    fn predecessor_raw() -> Option<Predecessor<Self>> {
        M::PREDECESSOR
    }
}
