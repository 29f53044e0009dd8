//! [`check`]: tests whether a state machine is deterministic.

// This module may import only `codec`, `random` and the state machine traits.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use crate::codec::format::{self, FormatError};
use crate::codec::outline::{contrast, describe};
use crate::machine::{Context, Hooks, StateMachine};
use crate::random::Random;
use crate::raw::RawMachine;

/// A divergence of two state machines that got the same commands. The message names the command and what differs.
#[derive(Clone, PartialEq, Eq)]
#[doc(alias("Divergence"))]
pub struct Difference {
    /// The position of the command in the input, from 0.
    pub command: usize,
    /// The part that differs.
    pub kind: DifferenceKind,
}

/// The part in which two state machines differ. `Debug` writes `Answers`, `States` or `Format`.
#[derive(Clone, Copy, Eq)]
pub struct DifferenceKind {
    part: Part,
    /// The details are leaked, because this type is `Copy`. A failed check ends its test anyway.
    details: &'static str,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part {
    Answers,
    States,
    /// The command, the response or the state does not survive a serialization round trip.
    Format,
}

impl PartialEq for DifferenceKind {
    fn eq(&self, other: &Self) -> bool {
        self.part == other.part
    }
}

impl fmt::Debug for DifferenceKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.part.fmt(f)
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (command, details) = (self.command, self.kind.details);
        if self.kind.part == Part::Format {
            return write!(
                f,
                "command {command}, {details}, its answer or the state after it cannot be written as bytes and read again: \
                 avoid serde's `tag`, `untagged` and `flatten`, and attributes that leave fields out"
            );
        }
        write!(
            f,
            "two machines differ after command {command}, {details}. {ADVICE}"
        )
    }
}

/// The usual causes of a divergence.
pub const ADVICE: &str = "`apply` must not use a clock, random numbers, statics, or fields that serde skips, and the state \
     needs BTreeMap and BTreeSet in place of HashMap and HashSet";

/// The same as `Display`, so that `unwrap` and `?` show it.
impl fmt::Debug for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl core::error::Error for Difference {}

/// Checks that a state machine is deterministic.
///
/// Applies the commands to two machines. The second machine is saved and loaded after each command, as on a node that
/// restarts. Responses and states must be equal after each command, and a client must be able to decode each response.
/// Use a few thousand commands, as your clients would send them.
///
/// Both machines apply a command at almost the same moment, so the check misses an `apply` that reads a clock with a
/// coarse resolution, such as seconds. It never calls [`StateMachine::upgrade`].
///
/// ```
/// use raftbare_service::{Context, StateMachine, check};
/// use serde::{Deserialize, Serialize};
/// use std::collections::HashMap;
///
/// #[derive(Default, Serialize, Deserialize)]
/// struct Names(HashMap<u32, String>);
///
/// impl StateMachine for Names {
///     type Command = (u32, String);
///     type Answer = ();
///
///     fn apply(&mut self, (id, name): (u32, String), _context: &Context) {
///         self.0.insert(id, name);
///     }
/// }
///
/// let commands = (0..100).map(|id| (id, format!("name {id}")));
/// assert!(check::<Names>(commands, 1).is_err()); // a BTreeMap would pass
/// ```
#[doc(alias("determinism"))]
pub fn check<M: StateMachine>(
    commands: impl IntoIterator<Item = M::Command>,
    seed: u64,
) -> Result<(), Difference> {
    let (mut first, mut second) = (M::default(), M::default());
    let mut random = Random::new(seed);
    let mut context = Context {
        version: M::VERSION,
        ..Context::default()
    };
    for (command, value) in commands.into_iter().enumerate() {
        context.index = context.index.saturating_add(1);
        context.time_ms = context.time_ms.saturating_add(random.below(100));
        context.unix_time_ms = M::CALENDAR_TIME_SINCE.map(|_| test_calendar(context.time_ms));
        let (part, details) = match compare(&mut first, &mut second, &value, &context) {
            Ok(None) => continue,
            Ok(Some((part, what))) => {
                let what = what.unwrap_or_else(|| "their bytes are not the same".into());
                (part, format!("{}: {what}", describe(&value)))
            }
            Err(FormatError) => (Part::Format, describe(&value)),
        };
        let kind = DifferenceKind {
            part,
            details: details.leak(),
        };
        return Err(Difference { command, kind });
    }
    Ok(())
}

/// The calendar of tests and simulations. It starts on 1 January 2030, and goes back by a second after every four seconds.
#[must_use]
pub fn test_calendar(time_ms: u64) -> u64 {
    let set_back = (time_ms / 4_000).saturating_mul(1_000);
    time_ms
        .saturating_sub(set_back)
        .saturating_add(1_893_456_000_000)
}

/// A database stores the failure of a command as a response: these bytes, followed by the reason. This is a stored format.
pub const FAILURE_MARK: &[u8] = b"\xff\xff\xff\xff\xff\xff\xff\xffraftbare failure";

impl<M: StateMachine> Hooks<M> {
    /// Decodes a response as a client gets it: the answer, or the reason why the command has failed in a database.
    pub fn read_response(&self, bytes: &[u8]) -> Result<Result<M::Answer, String>, FormatError> {
        match (self, bytes.strip_prefix(FAILURE_MARK)) {
            (Self::Database { .. }, Some(reason)) => {
                Ok(Err(String::from_utf8_lossy(reason).into()))
            }
            _ => format::read(bytes).map(Ok),
        }
    }
}

/// Applies a command to both machines, and restarts the second machine. Returns what differs.
fn compare<M: StateMachine>(
    first: &mut M,
    second: &mut M,
    command: &M::Command,
    context: &Context,
) -> Result<Option<(Part, Option<String>)>, FormatError> {
    let mut bytes = Vec::new();
    format::write(command, &mut bytes)?;
    let apply = |machine: &mut M| {
        if machine.wakes_at().is_some_and(|at| at <= context.time_ms) {
            machine.wake(context);
        }
        let (mut answer, mut state) = (Vec::new(), Vec::new());
        machine.apply_raw(&bytes, context, &mut answer)?;
        machine.save(&mut state)?;
        Ok((answer, state))
    };
    let (one, other) = (apply(first)?, apply(second)?);
    let response = M::HOOKS.read_response(&one.0)?;
    if one.0 != other.0 {
        let what = match (response, M::HOOKS.read_response(&other.0)?) {
            (Ok(left), Ok(right)) => contrast("answer", &left, &right),
            (left, right) => contrast("answer", &left, &right),
        };
        return Ok(Some((Part::Answers, what)));
    }
    if one.1 != other.1 {
        return Ok(Some((Part::States, contrast("state", first, second))));
    }
    second.load(&one.1).map(|()| None)
}
