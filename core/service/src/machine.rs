//! [`StateMachine`] and [`Queries`]: the traits that you implement.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::any::Any;

use serde::{Serialize, de::DeserializeOwned};

use crate::codec::format::{self, FormatError};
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
    /// The [version](StateMachine::VERSION) on which the cluster had agreed when the command entered the log.
    pub version: u32,
}

/// A replicated state, and the commands that change it.
///
/// The state starts as `Default`. It must depend on nothing but the commands and their [`Context`]: not on the clock,
/// random numbers, files, or the order of a `HashMap` (use a `BTreeMap`). [`check`](crate::check()) finds such mistakes.
///
/// Commands, answers and the state are stored and sent in the format of `postcard`. In commands and answers, you can add
/// variants at the end of an `enum`. Do not remove, reorder or insert fields or variants there: nodes would misread their
/// logs. With each change of the types or of `apply`, raise [`VERSION`](Self::VERSION).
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

    /// The version of this state machine. Default: 0.
    ///
    /// When all members run it, the cluster agrees on it with an entry in the log. [`Context::version`] changes at that
    /// entry, so every node applies a command in the same way, whenever it does.
    ///
    /// ```
    /// use raftbare_service::{Context, StateMachine, decode};
    /// use serde::{Deserialize, Serialize};
    ///
    /// #[derive(Default, Serialize, Deserialize)]
    /// struct Counter {
    ///     sum: i64,
    ///     commands: u64, // new in version 1
    /// }
    ///
    /// impl StateMachine for Counter {
    ///     type Command = i64;
    ///     type Answer = ();
    ///     const VERSION: u32 = 1;
    ///
    ///     fn apply(&mut self, add: i64, context: &Context) {
    ///         self.sum += add;
    ///         if context.version >= 1 {
    ///             self.commands += 1;
    ///         }
    ///     }
    ///
    ///     fn upgrade(_version: u32, state: &[u8]) -> Option<Self> {
    ///         decode(state).map(|sum| Self { sum, commands: 0 })
    ///     }
    /// }
    /// ```
    const VERSION: u32 = 0;

    /// The oldest version that `apply` and `upgrade` still support. Default: 0.
    ///
    /// Raise it when you delete old branches. A node refuses data that needs them. Nodes take a snapshot as soon as a
    /// version is agreed, and need no older one after that. Backups keep the version of their time.
    const OLDEST_VERSION: u32 = 0;

    /// The deepest nesting of a command. Each collection, struct, enum and `Some` is a level.
    ///
    /// A deeper command is refused before it enters the log, because it could overflow the stack of every node. Lower
    /// the limit for a recursive command on a microcontroller.
    const MAX_COMMAND_DEPTH: usize = 128;

    #[doc(hidden)]
    const PREDECESSOR: Option<Predecessor<Self>> = None;

    #[doc(hidden)]
    const EXTERNAL: Option<External<Self>> = None;

    /// Applies a committed command.
    ///
    /// This runs on every node, and again after a restart. A server runs it twice, because it keeps two copies of the
    /// state. So it must not have effects outside of the state: send the mail or switch on the pump because of the state,
    /// not because this was called.
    fn apply(&mut self, command: Self::Command, context: &Context) -> Self::Answer;

    /// Returns the [version](Self::VERSION) that has introduced a command. Default: 0.
    ///
    /// The command is refused until the cluster has agreed on that version.
    fn needs_version(command: &Self::Command) -> u32 {
        let _ = command;
        0
    }

    /// Reads a state that an older [version](Self::VERSION) has stored. Default: reads it as it is.
    ///
    /// Use [`decode`](crate::decode) with the old type. Each node calls this at another point of the log. So give new
    /// fields their `Default` values, and leave them alone in `apply` until their version is agreed.
    #[must_use]
    fn upgrade(version: u32, state: &[u8]) -> Option<Self> {
        let _ = version;
        format::decode(state)
    }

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

/// A [`StateMachine`] that answers queries, so that clients need not fetch all of the state.
///
/// Queries do not enter the log. You can add variants at the end of both types without a new version.
pub trait Queries: StateMachine {
    /// Asks for a part of the state.
    type Query: Serialize + DeserializeOwned;
    /// The result that the sender of a query gets.
    type Found: Serialize + DeserializeOwned;

    /// Answers a query.
    fn find(&self, query: Self::Query) -> Self::Found;

    #[doc(hidden)]
    fn find_or_explain(&self, query: Self::Query) -> Result<Self::Found, String> {
        Ok(self.find(query))
    }
}

/// The functions of a state that is in a database. This interface can change between versions.
#[derive(Debug)]
pub struct External<M> {
    /// Takes the place of [`StateMachine::apply`], because a command can fail there.
    pub apply: ApplyBytes<M>,
    /// Runs at the entry with which the cluster agrees on a version. The flag forbids a `DROP TABLE` that cascades.
    pub agree: fn(&mut M, u32, bool),
    /// Returns the part of the runtime that looks after the database.
    pub keeper: fn() -> Box<dyn Any>,
}

type ApplyBytes<M> = fn(&mut M, &[u8], &Context, &mut Vec<u8>) -> Result<(), FormatError>;
