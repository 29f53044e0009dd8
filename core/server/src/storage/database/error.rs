//! [`DatabaseError`]: a local failure of the database, as opposed to the deterministic failure of a command.

use std::fmt;
use std::io::{self, ErrorKind};

use raftbare_service::FormatError;
use rusqlite::{ErrorCode, ffi};

use crate::storage::open::failure;

const DAMAGED_ADVICE: &str = "If `status()` of another member shows that it applies commands, move the files `state.sqlite*` of this \
     node aside, and start the node again: it copies that member's database. Otherwise these files may be the last copy: \
     keep them, and restore a backup into a new data directory. A failing disk can look the same: check it first";

pub(crate) type Result<T, E = DatabaseError> = std::result::Result<T, E>;

/// A failure of this node's database. The message includes the remedy.
#[derive(Debug, Clone)]
pub(crate) enum DatabaseError {
    /// The file is corrupt in this way.
    Damaged(String),
    /// The transfer of a copy has failed for this reason.
    Interrupted(String),
    Other(String),
}

impl DatabaseError {
    pub(crate) fn new(text: impl Into<String>) -> Self {
        Self::Other(text.into())
    }

    pub(crate) fn damaged(what: impl fmt::Display) -> Self {
        Self::Damaged(what.to_string())
    }
}

/// Returns whether the error is local to this node: another node could run the same statement successfully.
pub(crate) fn is_local(error: &rusqlite::Error, can_spill: bool) -> bool {
    use ErrorCode::*;
    // These errors are deterministic: no rowid is left, or a full-text index does not match its table.
    match error.sqlite_extended_error_code() {
        Some(ffi::SQLITE_FULL) if !can_spill => return false,
        Some(ffi::SQLITE_CORRUPT_VTAB) => return false,
        _ => {}
    }
    matches!(
        error.sqlite_error_code(),
        Some(
            SystemIoFailure
                | DiskFull
                | OutOfMemory
                | DatabaseCorrupt
                | NotADatabase
                | CannotOpen
                | DatabaseBusy
                | FileLockingProtocolFailed
                | ReadOnly
                | PermissionDenied
                | NoLargeFileSupport
                | OperationInterrupted
        )
    )
}

impl From<rusqlite::Error> for DatabaseError {
    fn from(error: rusqlite::Error) -> Self {
        let kind = match error.sqlite_error_code() {
            Some(ErrorCode::DiskFull) => ErrorKind::StorageFull,
            Some(ErrorCode::ReadOnly | ErrorCode::PermissionDenied | ErrorCode::CannotOpen) => {
                ErrorKind::PermissionDenied
            }
            Some(ErrorCode::DatabaseBusy) => {
                return Self::new(
                    "another process has locked the database: close it, then start this node again",
                );
            }
            Some(ErrorCode::OutOfMemory) => {
                return Self::new(
                    "the database has run out of memory: give this node more memory, then start it again",
                );
            }
            Some(ErrorCode::SystemIoFailure) => ErrorKind::Other,
            _ => return Self::damaged(error),
        };
        io::Error::new(kind, format!("SQLite: {error}")).into()
    }
}

impl From<io::Error> for DatabaseError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            ErrorKind::InvalidData | ErrorKind::UnexpectedEof => Self::damaged(error),
            _ => Self::Other(failure(&error.into())),
        }
    }
}

impl From<FormatError> for DatabaseError {
    fn from(_: FormatError) -> Self {
        Self::damaged("the metadata tables are damaged")
    }
}

impl fmt::Display for DatabaseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Damaged(what) => {
                write!(f, "the database cannot be used: {what}. {DAMAGED_ADVICE}")
            }
            Self::Interrupted(text) | Self::Other(text) => f.write_str(text),
        }
    }
}

impl std::error::Error for DatabaseError {}
