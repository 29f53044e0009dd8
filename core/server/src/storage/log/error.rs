//! [`StoreError`]: a failure of the store, classified by its cause.

use std::fmt;
use std::io;

use crate::error::is_file_limit;
use crate::{Stop, StopKind};

/// A failure of the store. After such an error, the node must not acknowledge anything.
#[derive(Debug)]
pub struct StoreError {
    cause: Cause,
    /// The message, the kind and the source, still without context and remedy.
    stop: Stop,
}

/// The causes of failure, as far as they need different remedies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The store's content is corrupt.
    Damaged,
    /// The disk is full, or a quota is exceeded.
    Full,
    /// The process or the system has too many open files.
    FileLimit,
    /// The process lacks a permission.
    Denied,
    /// No standard remedy exists.
    Other,
}

impl StoreError {
    /// Returns the error for a store whose content is corrupt in this way.
    pub fn damaged(what: impl fmt::Display) -> Self {
        let (cause, stop) = (Cause::Damaged, Stop::store(StopKind::Damaged, damage(what)));
        Self { cause, stop }
    }

    /// Returns the error for a store that lacks this part.
    pub(crate) fn missing(what: &str) -> Self {
        let text = format!(
            "{what} is missing or incomplete. If a file was moved or not copied, put it back"
        );
        let (cause, stop) = (Cause::Damaged, Stop::store(StopKind::MissingData, text));
        Self { cause, stop }
    }

    /// Returns an error for which no standard remedy exists.
    pub fn other(text: impl Into<String>) -> Self {
        Self::new(Stop::store(StopKind::Other, text))
    }

    /// Returns the error for a store that another process has locked.
    pub fn in_use() -> Self {
        Self::other("another process has it open: stop that one first").with_kind(StopKind::Locked)
    }

    /// Returns the cause, which selects the remedy.
    pub fn cause(&self) -> Cause {
        self.cause
    }

    /// Like [`other`](Self::other), with the kind and the source of `stop`.
    pub(crate) fn new(stop: Stop) -> Self {
        let cause = Cause::Other;
        Self { cause, stop }
    }

    /// Like [`missing`](Self::missing), but keeps the source of this error.
    pub(crate) fn into_missing(self, what: &str) -> Self {
        let Self { cause, stop } = Self::missing(what);
        let stop = self
            .stop
            .with_kind(stop.kind())
            .map_text(|_| stop.to_string());
        Self { cause, stop }
    }

    pub(crate) fn with_kind(self, kind: StopKind) -> Self {
        let stop = self.stop.with_kind(kind);
        Self { stop, ..self }
    }

    pub(crate) fn into_stop(self) -> Stop {
        self.stop
    }
}

fn damage(what: impl fmt::Display) -> String {
    format!("it is damaged, or no store ({what})")
}

impl fmt::Display for StoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.stop.fmt(f)
    }
}

impl std::error::Error for StoreError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        self.stop.source()
    }
}

impl From<io::Error> for StoreError {
    fn from(error: io::Error) -> Self {
        let cause = match error.kind() {
            io::ErrorKind::PermissionDenied => Cause::Denied,
            _ if is_file_limit(&error) => Cause::FileLimit,
            _ => Cause::Other,
        };
        let stop = Stop::of_file(error);
        let (cause, stop) = match stop.kind() {
            StopKind::DiskFull => (
                Cause::Full,
                stop.map_text(|it| format!("the disk is full ({it})")),
            ),
            StopKind::Damaged => (Cause::Damaged, stop.map_text(|it| damage(it))),
            _ => (cause, stop),
        };
        Self { cause, stop }
    }
}
