//! The public error types: [`Error`] for a failed request, and [`Stop`] for a node that cannot run.

pub(crate) mod release;
pub(crate) mod sqlite_failure;

use std::fmt;
use std::io::{self, ErrorKind};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use raftbare_service::{FormatError, engine};

use crate::remedy::{Action, Remedy};

/// The second cause of a value that cannot be decoded, besides another version.
pub(crate) const JSON_TYPES: &str = "If the versions are equal, remove serde's `skip_serializing_if`, `flatten`, `tag` and \
                                     `untagged`, and any `serde_json::Value`, from its type";

/// The reason why a request has failed.
///
/// | Error | Was the command applied? | What you can do |
/// |---|---|---|
/// | `Invalid` | no | change the command |
/// | `Busy` | no | try again later |
/// | `Unreachable` | no | check the addresses in the text, or connect again later |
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
    /// Backpressure: too many requests are queued at this node, or too many writes at this [`Client`](crate::Client). The command was not sent.
    Busy,
    /// No response arrived in time. The cluster may have lost its quorum, a node may be overloaded, or a [`Client`](crate::Client)
    /// may be unable to reconnect. A write also ends this way if one attempt has no response and a node refuses the retry.
    ///
    /// The log and `status().problems` of the nodes say what they wait for. If they are healthy, the client's `tracing` log has
    /// the reason, such as a process that is out of open files (`ulimit -n`).
    TimedOut,
    /// This node has stopped. The [`Stop`] is also the error's [`source`](std::error::Error::source).
    Stopped(Stop),
    /// The cluster excludes this node or client, or refuses all commands, for this reason.
    Excluded(String),
    /// The command was applied, but its answer is unavailable for this reason.
    Applied(String),
    /// [`Client::open`](crate::Client::open) has reached no node. The text has each address with its error.
    Unreachable(String),
}

impl Error {
    /// Returns SQLite's [extended result code](https://sqlite.org/rescode.html), if a command has failed with one. For
    /// example, 2067 is `SQLITE_CONSTRAINT_UNIQUE`.
    #[must_use]
    #[doc(alias = "extended_code")]
    pub fn sqlite_code(&self) -> Option<i32> {
        match self {
            Self::Invalid(reason) => sqlite_failure::decode(reason),
            _ => None,
        }
    }

    pub(crate) fn unreadable_answer(_: FormatError) -> Self {
        Self::Applied(format!(
            "this binary cannot read its answer: upgrade it to the version of the nodes. {JSON_TYPES}"
        ))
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
            // The first four words are a wire format: a joining node of any release tells a timeout by them.
            Self::TimedOut => f.write_str(
                "no answer in time: perhaps no majority of the nodes is up and reachable, or a node is overloaded, and a write \
                 can still be applied later, at most once",
            ),
            // The first five words are a wire format: JavaScript clients tell by them that an `invalid` command was applied.
            Self::Applied(reason) => write!(f, "the command was applied, but {reason}"),
            Self::Unreachable(reasons) => write!(
                f,
                "cannot connect to a node ({reasons}): check the addresses, and that the nodes are running. If they are, run `raftbare-ctl doctor` at one of them"
            ),
            Self::Stopped(stop) => write!(f, "this node has stopped: {stop}"),
        }
    }
}

impl std::error::Error for Error {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self {
            Self::Stopped(stop) => Some(stop),
            _ => None,
        }
    }
}

impl From<engine::Error> for Error {
    fn from(error: engine::Error) -> Self {
        match error {
            engine::Error::Busy => Self::Busy,
            engine::Error::TimedOut => Self::TimedOut,
            engine::Error::Quarantined => Self::Excluded(Action::RunDoctor.here().after(
                "this node is quarantined, because it has diverged from the majority, so use another node")),
            engine::Error::Outdated => Self::Excluded(error.to_string()),
            engine::Error::NeedsVersion(version) => Self::Invalid(needs_version(version)),
            error => Self::Invalid(error.to_string()),
        }
    }
}

/// The engine's message, for servers, which can hold an upgrade.
pub(crate) fn needs_version(version: u32) -> String {
    format!(
        "the command needs version {version}, which is not finalized: install that version on all nodes. If the upgrade is \
         held, then run `raftbare-ctl finalize-upgrade`"
    )
}

/// The reason why a node could not start, or has stopped. The message says what you can do.
///
/// Match on [`kind`](Self::kind), not on the message. [`source`](std::error::Error::source) returns the underlying error, if
/// there is one. After a failed operation on a file or a socket, that is an [`io::Error`].
///
/// ```
/// use std::{error::Error as _, io};
/// use raftbare_server::{Stop, StopKind};
///
/// fn report(stop: &Stop) {
///     let io_error = stop.source().and_then(|it| it.downcast_ref::<io::Error>());
///     match stop.kind() {
///         StopKind::ShutDown | StopKind::Removed => {}
///         StopKind::DiskFull => eprintln!("the volume is too small"),
///         _ => eprintln!("{stop} (errno {:?})", io_error.and_then(io::Error::raw_os_error)),
///     }
/// }
/// ```
///
/// Two values are equal if their exit codes and messages are equal.
#[derive(Clone)]
#[doc(alias = "Fatal")]
pub struct Stop {
    /// The process exit code. It does not follow from `kind`: scripts rely on the code of each failure.
    code: u8,
    kind: StopKind,
    text: String,
    /// The remedy, if it is not the usual one of `kind`.
    action: Option<Action>,
    /// The underlying error. Nothing mutates it, so `Stop` is unwind safe.
    source: Option<Arc<AssertUnwindSafe<Box<dyn std::error::Error + Send + Sync>>>>,
}

/// The category of a [`Stop`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
#[doc(alias = "ErrorKind")]
pub enum StopKind {
    /// The application has shut the node down.
    ShutDown,
    /// A setting, an argument, a TLS file or a step of `SCHEMA` is invalid.
    InvalidSettings,
    /// The node cannot listen at its address, for example because the port is in use.
    Listen,
    /// The disk is full, or a quota is exceeded. SQLite reports an exceeded quota as [`Io`](Self::Io).
    DiskFull,
    /// Another I/O error, such as a failed fsync, a missing permission, or a limit on open files or threads.
    Io,
    /// The store, the database or the backup is corrupt.
    Damaged,
    /// The data directory is empty although it must not be, or one of its files is missing or out of date.
    MissingData,
    /// Another process has locked the data directory or the database.
    Locked,
    /// The data directory or the backup belongs to another node, service or schema, or has another format.
    WrongData,
    /// The state machine cannot decode a command or a snapshot, or cannot encode its state.
    UnreadableData,
    /// The cluster refuses this node's request to join, or its node ID, as after the loss of its data directory. A removal
    /// during the join can also end this way.
    Refused,
    /// The node was removed from the cluster, or the cluster was recovered without it.
    Removed,
    /// The member to join, its leader, or the witness that a recovery needs, has not responded. A retry can succeed.
    Unreachable,
    /// The state machine or a thread of the node has panicked.
    Panic,
    /// None of the above. A later version can give such a failure its own kind, so match it with `_`.
    Other,
    /// The leader lacks writes that this node has committed, so its data directory may have the only copy of them. The node
    /// refuses to start until you [`recover`](crate::recover) it.
    LastCopy,
}

impl Stop {
    /// Returns the category of the reason.
    #[must_use]
    pub fn kind(&self) -> StopKind {
        self.kind
    }

    /// Returns what the operator must do to this node, or `None` after a shutdown. The message has the details, such as the
    /// name of a setting.
    #[must_use]
    pub fn remedy(&self) -> Option<Remedy> {
        let usual = match self.kind {
            StopKind::ShutDown => return None,
            StopKind::InvalidSettings | StopKind::Listen | StopKind::Locked => {
                Action::CorrectSettings
            }
            StopKind::DiskFull => Action::FreeDiskSpace,
            StopKind::Io => Action::CheckDisk,
            StopKind::MissingData | StopKind::WrongData => Action::MountVolume,
            StopKind::UnreadableData | StopKind::Panic => Action::CorrectBinary,
            StopKind::Damaged | StopKind::Refused | StopKind::Removed => Action::RunDoctor,
            StopKind::LastCopy => Action::Stop,
            StopKind::Unreachable | StopKind::Other => Action::Restart,
        };
        Some(self.action.unwrap_or(usual).here())
    }

    /// Returns the exit code for your process. Failures of one [`kind`](Self::kind) can have different codes.
    ///
    /// | Code | Reason |
    /// |---|---|
    /// | 0 | [`Service::shutdown`](crate::Service::shutdown) |
    /// | 1 | the port cannot be opened, or the running node cannot continue, as when it runs out of file descriptors |
    /// | 2 | the settings are wrong, or the cluster has not granted the request to join |
    /// | 3 | the store cannot be used or [must be kept](StopKind::LastCopy), or the cluster refuses a former member permanently |
    #[must_use]
    pub fn exit_code(&self) -> u8 {
        self.code
    }

    /// Returns whether the node has stopped at a command or a snapshot that this binary cannot decode.
    #[must_use]
    pub fn is_unreadable_data(&self) -> bool {
        self.kind == StopKind::UnreadableData
    }

    fn new(code: u8, kind: StopKind, text: impl Into<String>) -> Self {
        Self {
            code,
            kind,
            text: text.into(),
            action: None,
            source: None,
        }
    }

    pub(crate) fn shut_down() -> Self {
        Self::new(0, StopKind::ShutDown, "it was shut down")
    }

    /// The node cannot continue: exit code 1.
    pub(crate) fn failed(kind: StopKind, text: impl Into<String>) -> Self {
        Self::new(1, kind, text)
    }

    /// The settings are wrong: exit code 2.
    pub(crate) fn usage(text: impl Into<String>) -> Self {
        Self::new(2, StopKind::InvalidSettings, text)
    }

    /// An operator must act before a restart can help: exit code 3.
    pub(crate) fn store(kind: StopKind, text: impl Into<String>) -> Self {
        Self::new(3, kind, text)
    }

    pub(crate) fn of_engine(stop: engine::Stop) -> Self {
        let kind = match stop {
            engine::Stop::StoreFailed => StopKind::Io,
            _ => StopKind::UnreadableData,
        };
        let this = Self::failed(kind, stop.to_string());
        match stop {
            engine::Stop::StoreFailed => this,
            _ => this.advise(Action::CorrectBinary),
        }
    }

    /// Classifies the error of a file operation. An error that wraps a `Stop` is classified already.
    pub(crate) fn of_file(error: io::Error) -> Self {
        error.downcast().unwrap_or_else(|error| {
            let kind = match error.kind() {
                ErrorKind::StorageFull | ErrorKind::QuotaExceeded => StopKind::DiskFull,
                ErrorKind::InvalidData | ErrorKind::UnexpectedEof => StopKind::Damaged,
                _ => StopKind::Io,
            };
            Self::store(kind, error.to_string()).with_source(error)
        })
    }

    /// Classifies the error of a request to a peer. An error that wraps a `Stop` is classified already.
    pub(crate) fn of_peer(error: io::Error) -> Self {
        let stop = error.downcast().unwrap_or_else(|error| {
            Self::failed(StopKind::Unreachable, error.to_string()).with_source(error)
        });
        Self { code: 1, ..stop }
    }

    /// The operating system has refused a thread or a runtime for `what`.
    pub(crate) fn cannot_start(what: &str, error: io::Error) -> Self {
        Self::failed(StopKind::Io, format!("cannot start {what}: {error}"))
            .with_source(error)
            .advise(Action::ReduceLoad)
    }

    /// Sets the exit code of wrong settings, for a failure of another kind.
    pub(crate) fn with_usage_code(self) -> Self {
        Self { code: 2, ..self }
    }

    /// Sets the exit code after which a supervisor restarts the process, if the process has run out of file descriptors. This is for
    /// a node that was running: its start had enough descriptors, and a restart frees the rest.
    pub(crate) fn with_restart_at_file_limit(self) -> Self {
        let source = std::error::Error::source(&self).and_then(|source| source.downcast_ref());
        match source.is_some_and(is_file_limit) {
            true => Self { code: 1, ..self },
            false => self,
        }
    }

    pub(crate) fn with_kind(self, kind: StopKind) -> Self {
        Self { kind, ..self }
    }

    /// Sets the remedy, and ends the message with its sentence.
    pub(crate) fn advise(self, action: Action) -> Self {
        self.with_action(action)
            .map_text(|it| action.here().after(it))
    }

    /// Sets the remedy of a message that gives more specific advice than the remedy's sentence.
    pub(crate) fn with_action(self, action: Action) -> Self {
        let action = Some(action);
        Self { action, ..self }
    }

    pub(crate) fn with_source(self, error: impl std::error::Error + Send + Sync + 'static) -> Self {
        let source = Some(Arc::new(AssertUnwindSafe(error.into())));
        Self { source, ..self }
    }

    /// Adds context or advice to the message, and keeps everything else.
    pub(crate) fn map_text(self, map: impl FnOnce(&str) -> String) -> Self {
        let text = map(&self.text);
        Self { text, ..self }
    }
}

impl PartialEq for Stop {
    fn eq(&self, other: &Self) -> bool {
        self.code == other.code && self.text == other.text
    }
}

impl Eq for Stop {}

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

impl std::error::Error for Stop {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        Some(&*self.source.as_ref()?.0)
    }
}

/// Returns whether the process or the system has too many open files.
pub(crate) fn is_file_limit(error: &io::Error) -> bool {
    #[cfg(unix)]
    let codes =
        [rustix::io::Errno::MFILE, rustix::io::Errno::NFILE].map(rustix::io::Errno::raw_os_error);
    // `ERROR_TOO_MANY_OPEN_FILES` of Windows.
    #[cfg(not(unix))]
    let codes = [4];
    error.raw_os_error().is_some_and(|it| codes.contains(&it))
}
