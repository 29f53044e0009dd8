//! The public error types: [`Error`] for a failed request, and [`Stop`] for a node that cannot run.
//!
//! This module imports no other module of the crate.

use std::fmt;

use raftbare_service::{FormatError, engine};

/// The reason why a request has failed.
///
/// | Error | Was the command applied? | What you can do |
/// |---|---|---|
/// | `Invalid` | no | change the command |
/// | `Busy` | no | try again later |
/// | `TimedOut` | unknown: perhaps later, at most once | read the state before you send it again |
/// | `Excluded` | unknown: perhaps later, at most once | follow the advice in the text: waiting does not help |
/// | `Stopped` | unknown | end the process with [`Stop::exit_code`] |
/// | `Applied` | yes | do not send it again; the text says why its answer is missing |
///
/// `Debug` writes the same text as `Display`, so that `?` in `main` and `unwrap` show a readable message.
#[derive(Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Error {
    /// The command or query was rejected for this reason. Retrying is useless until the cause is fixed.
    Invalid(String),
    /// Backpressure: too many requests are queued at this node. The command was not sent.
    Busy,
    /// No response arrived in time. The cluster may have lost its quorum.
    TimedOut,
    /// This node has stopped.
    Stopped(Stop),
    /// No response arrived in time, because the cluster excludes this node or client for this reason.
    Excluded(String),
    /// The command was applied, but its answer is unavailable for this reason.
    Applied(String),
}

impl Error {
    pub(crate) fn unreadable_answer(_: FormatError) -> Self {
        Self::Applied(
            "this binary cannot read its answer: upgrade it to the version of the nodes".into(),
        )
    }
}

impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Invalid(reason) | Self::Excluded(reason) => f.write_str(reason),
            Self::Busy => engine::Error::Busy.fmt(f),
            Self::TimedOut => write!(
                f,
                "{}. The log and `status().problems` of the nodes say what they wait for",
                engine::Error::TimedOut
            ),
            Self::Applied(reason) => write!(f, "the command was applied, but {reason}"),
            Self::Stopped(stop) => write!(f, "this node has stopped: {stop}"),
        }
    }
}

impl std::error::Error for Error {}

impl From<engine::Error> for Error {
    fn from(error: engine::Error) -> Self {
        match error {
            engine::Error::Busy => Self::Busy,
            engine::Error::TimedOut => Self::TimedOut,
            engine::Error::Outdated => Self::Excluded(error.to_string()),
            error => Self::Invalid(error.to_string()),
        }
    }
}

/// The reason why a node could not start, or has stopped. The message says what you can do.
#[derive(Clone, PartialEq, Eq)]
#[doc(alias = "Fatal")]
pub struct Stop {
    /// The process exit code. See [`Self::exit_code`].
    code: u8,
    text: String,
    /// See [`Self::is_unreadable_data`].
    is_unreadable: bool,
}

impl Stop {
    /// Returns the exit code for your process.
    ///
    /// | Code | Reason |
    /// |---|---|
    /// | 0 | [`Service::shutdown`](crate::Service::shutdown) |
    /// | 1 | the port cannot be opened, or the node cannot continue |
    /// | 2 | the settings are wrong |
    /// | 3 | the store cannot be used, or the cluster refuses this node permanently |
    #[must_use]
    pub fn exit_code(&self) -> u8 {
        self.code
    }

    fn new(code: u8, text: impl Into<String>) -> Self {
        let text = text.into();
        Self {
            code,
            text,
            is_unreadable: false,
        }
    }

    /// Returns whether the node has stopped at a command or a snapshot that this binary cannot decode.
    #[must_use]
    pub fn is_unreadable_data(&self) -> bool {
        self.is_unreadable
    }

    pub(crate) fn of_engine(stop: engine::Stop) -> Self {
        Self {
            is_unreadable: stop != engine::Stop::StoreFailed,
            ..Self::failed(stop.to_string())
        }
    }

    pub(crate) fn shut_down() -> Self {
        Self::new(0, "it was shut down")
    }

    pub(crate) fn failed(text: impl Into<String>) -> Self {
        Self::new(1, text)
    }

    pub(crate) fn no_thread(error: &std::io::Error) -> Self {
        Self::failed(format!("cannot start a thread: {error}"))
    }

    pub(crate) fn usage(text: impl Into<String>) -> Self {
        Self::new(2, text)
    }

    pub(crate) fn store(text: impl Into<String>) -> Self {
        Self::new(3, text)
    }
}

impl fmt::Display for Stop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl fmt::Debug for Stop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl std::error::Error for Stop {}
