//! [`StoreError`]: a failure of the store, classified by its cause.

use std::fmt;
use std::io;

/// A failure of the store. After such an error, the node must not acknowledge anything.
#[derive(Debug)]
pub struct StoreError {
    cause: Cause,
    text: String,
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
    Other,
}

impl StoreError {
    pub fn damaged(what: impl fmt::Display) -> Self {
        let text = format!("it is damaged, or no store ({what})");
        let cause = Cause::Damaged;
        Self { cause, text }
    }

    pub fn other(text: impl Into<String>) -> Self {
        let (cause, text) = (Cause::Other, text.into());
        Self { cause, text }
    }

    /// Returns the error for a store that another process has locked.
    pub fn in_use() -> Self {
        Self::other("another process has it open: stop that one first")
    }

    pub fn cause(&self) -> Cause {
        self.cause
    }
}

impl fmt::Display for StoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl std::error::Error for StoreError {}

impl From<io::Error> for StoreError {
    fn from(error: io::Error) -> Self {
        use io::ErrorKind::{
            InvalidData, PermissionDenied, QuotaExceeded, StorageFull, UnexpectedEof,
        };
        match error.kind() {
            StorageFull | QuotaExceeded => Self {
                cause: Cause::Full,
                text: format!("the disk is full ({error})"),
            },
            InvalidData | UnexpectedEof => Self::damaged(error),
            PermissionDenied => Self {
                cause: Cause::Denied,
                text: error.to_string(),
            },
            _ if is_file_limit(&error) => Self {
                cause: Cause::FileLimit,
                text: error.to_string(),
            },
            _ => Self::other(error.to_string()),
        }
    }
}

fn is_file_limit(error: &io::Error) -> bool {
    #[cfg(unix)]
    let codes =
        [rustix::io::Errno::MFILE, rustix::io::Errno::NFILE].map(rustix::io::Errno::raw_os_error);
    // `ERROR_TOO_MANY_OPEN_FILES` of Windows.
    #[cfg(not(unix))]
    let codes = [4];
    error.raw_os_error().is_some_and(|it| codes.contains(&it))
}
