//! [`RawMachine`]: a state machine that works on bytes.

// This module may import only `codec`, `predecessor` and `machine`.

use alloc::vec::Vec;
use core::ops::RangeInclusive;

use crate::codec::format::{self, FormatError};
use crate::machine::{Context, DatabaseFlags, Hooks, StateMachine};
use crate::predecessor::Predecessor;

/// A [`StateMachine`] whose commands, responses and state are bytes.
///
/// Implement this trait for another serialization format or another language. Every `StateMachine` is a `RawMachine`.
pub trait RawMachine: 'static {
    /// Applies a committed command, and appends the response to `answer`.
    ///
    /// If the command cannot be decoded, the node applies nothing more: the other nodes would apply the command, so
    /// skipping it would make this node diverge.
    fn apply_raw(
        &mut self,
        command: &[u8],
        context: &Context,
        answer: &mut Vec<u8>,
    ) -> Result<(), FormatError>;

    /// Returns an error if [`apply_raw`](Self::apply_raw) could not decode this command. Default: accepts all commands.
    ///
    /// The node that receives a command calls this, and so does the leader. A refused command never enters the log.
    fn check_raw(&self, command: &[u8]) -> Result<(), FormatError> {
        let _ = command;
        Ok(())
    }

    /// Appends the state to `bytes`.
    #[doc(alias("snapshot"))]
    fn save(&self, bytes: &mut Vec<u8>) -> Result<(), FormatError>;

    /// Replaces the state with bytes that [`save`](Self::save) has written.
    #[doc(alias("restore"))]
    fn load(&mut self, bytes: &[u8]) -> Result<(), FormatError>;

    /// Returns the versions from [`StateMachine::OLDEST_VERSION`] to [`StateMachine::VERSION`].
    fn versions_raw(&self) -> RangeInclusive<u32> {
        0..=0
    }

    /// See [`StateMachine::needs_version`].
    fn needs_raw(&self, command: &[u8]) -> u32 {
        let _ = command;
        0
    }

    /// Replaces the state with bytes that an older version has written. See [`StateMachine::upgrade`].
    fn upgrade_raw(&mut self, version: u32, bytes: &[u8]) -> Result<(), FormatError> {
        let _ = version;
        self.load(bytes)
    }

    /// See [`StateMachine::downgrade`].
    fn downgrade_raw(&self, version: u32) -> Option<Vec<u8>> {
        let _ = version;
        None
    }

    /// See [`StateMachine::wakes_at`].
    fn wakes_at_raw(&self) -> Option<u64> {
        None
    }

    /// See [`StateMachine::wake`].
    fn wake_raw(&mut self, context: &Context) {
        let _ = context;
    }

    /// See [`StateMachine::QUORUM_TIME_SINCE`].
    #[must_use]
    fn quorum_time_since_raw() -> Option<u32>
    where
        Self: Sized,
    {
        None
    }

    /// See [`StateMachine::CALENDAR_TIME_SINCE`].
    #[must_use]
    fn calendar_time_since_raw() -> Option<u32>
    where
        Self: Sized,
    {
        None
    }

    #[doc(hidden)]
    fn agree_raw(&mut self, context: &Context, upgrades: bool) {
        let _ = (context, upgrades);
    }

    #[doc(hidden)]
    fn flags_raw(&self) -> DatabaseFlags {
        DatabaseFlags::default()
    }

    #[doc(hidden)]
    #[must_use]
    fn is_external_raw() -> bool
    where
        Self: Sized,
    {
        false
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
        if let Hooks::Database { apply, .. } = M::HOOKS {
            return apply(self, command, context, answer);
        }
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

    fn versions_raw(&self) -> RangeInclusive<u32> {
        const {
            assert!(
                M::OLDEST_VERSION <= M::VERSION,
                "OLDEST_VERSION must not be above VERSION"
            );
        }
        M::OLDEST_VERSION..=M::VERSION
    }

    fn needs_raw(&self, command: &[u8]) -> u32 {
        format::read(command).map_or(0, |it| M::needs_version(&it))
    }

    fn upgrade_raw(&mut self, version: u32, bytes: &[u8]) -> Result<(), FormatError> {
        *self = M::upgrade(version, bytes).ok_or(FormatError)?;
        Ok(())
    }

    fn downgrade_raw(&self, version: u32) -> Option<Vec<u8>> {
        self.downgrade(version)
    }

    fn wakes_at_raw(&self) -> Option<u64> {
        self.wakes_at()
    }

    fn wake_raw(&mut self, context: &Context) {
        self.wake(context);
    }

    fn quorum_time_since_raw() -> Option<u32> {
        const {
            assert!(
                !matches!(M::QUORUM_TIME_SINCE, Some(since) if since > M::VERSION),
                "QUORUM_TIME_SINCE must not be above VERSION"
            );
            M::QUORUM_TIME_SINCE
        }
    }

    fn calendar_time_since_raw() -> Option<u32> {
        const {
            assert!(
                !matches!(M::CALENDAR_TIME_SINCE, Some(since) if since > M::VERSION),
                "CALENDAR_TIME_SINCE must not be above VERSION"
            );
            M::CALENDAR_TIME_SINCE
        }
    }

    fn flags_raw(&self) -> DatabaseFlags {
        match M::HOOKS {
            Hooks::Database { flags, .. } => flags(self),
            _ => DatabaseFlags::default(),
        }
    }

    fn agree_raw(&mut self, context: &Context, upgrades: bool) {
        if let Hooks::Database { migrate, .. } = M::HOOKS {
            migrate(self, context, upgrades);
        }
    }

    fn is_external_raw() -> bool {
        const { matches!(M::HOOKS, Hooks::Database { .. }) }
    }

    fn predecessor_raw() -> Option<Predecessor<Self>> {
        const {
            match M::HOOKS {
                Hooks::Predecessor(predecessor) => Some(predecessor),
                _ => None,
            }
        }
    }
}
