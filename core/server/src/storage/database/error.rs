//! [`DatabaseError`]: a local failure of the database, as opposed to the deterministic failure of a command.

use std::fmt;
use std::fs::File;
use std::io::{self, ErrorKind};

use raftbare_service::FormatError;
use rusqlite::{ErrorCode, ffi};

use crate::error::is_file_limit;
use crate::storage::open::failure;
use crate::{Action, Stop, StopKind};

pub(crate) type Result<T, E = DatabaseError> = std::result::Result<T, E>;

/// A failure of this node's database. The message includes the remedy.
#[derive(Debug, Clone)]
pub(crate) enum DatabaseError {
    /// The file is corrupt in this way.
    Damaged(Stop),
    /// The transfer of a copy has failed for this reason.
    Interrupted(String),
    Other(Stop),
}

impl DatabaseError {
    pub(crate) fn new(kind: StopKind, text: impl Into<String>) -> Self {
        Self::Other(Stop::store(kind, text))
    }

    /// Returns the error for a database that needs another binary. The text says which.
    pub(crate) fn wrong_binary(text: impl Into<String>) -> Self {
        Self::Other(Stop::store(StopKind::WrongData, text).with_action(Action::CorrectBinary))
    }

    pub(crate) fn damaged(what: impl fmt::Display) -> Self {
        Self::Damaged(Stop::store(StopKind::Damaged, what.to_string()))
    }

    /// Returns the failure without the advice for a node that has stopped.
    pub(crate) fn cause(&self) -> Stop {
        let (Self::Damaged(stop) | Self::Other(stop)) = self else {
            return self.clone().into_stop();
        };
        match std::error::Error::source(stop).filter(|it| it.is::<io::Error>()) {
            Some(error) => stop.clone().map_text(|_| error.to_string()),
            None => stop.clone(),
        }
    }

    pub(crate) fn into_stop(self) -> Stop {
        let text = self.to_string();
        match self {
            Self::Damaged(stop) => stop.map_text(|_| text).with_action(Action::ReplaceDatabase),
            Self::Other(stop) => stop.map_text(|_| text),
            Self::Interrupted(_) => Stop::store(StopKind::Other, text),
        }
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

/// Returns the system's error if the process lacks the file descriptors for a connection: the database, its WAL, the WAL's index, and
/// a temporary file. SQLite's own error does not say why it cannot open a file.
fn file_limit_error() -> Option<io::Error> {
    let files: io::Result<Vec<File>> = (0..4).map(|_| File::open("/")).collect();
    files.err().filter(is_file_limit)
}

impl From<rusqlite::Error> for DatabaseError {
    fn from(error: rusqlite::Error) -> Self {
        if error.sqlite_error_code() == Some(ErrorCode::CannotOpen)
            && let Some(error) = file_limit_error()
        {
            return error.into();
        }
        let kind = match error.sqlite_error_code() {
            Some(ErrorCode::DiskFull) => ErrorKind::StorageFull,
            Some(ErrorCode::ReadOnly | ErrorCode::PermissionDenied | ErrorCode::CannotOpen) => {
                ErrorKind::PermissionDenied
            }
            Some(ErrorCode::DatabaseBusy) => {
                let text =
                    "another process has locked the database: close it, then start this node again";
                return Self::Other(Stop::store(StopKind::Locked, text).with_source(error));
            }
            Some(ErrorCode::OutOfMemory) => {
                let text = "the database has run out of memory";
                let stop = Stop::store(StopKind::Other, text).advise(Action::ReduceLoad);
                return Self::Other(stop.with_source(error));
            }
            Some(ErrorCode::SystemIoFailure) => ErrorKind::Other,
            code => {
                let kind = match code {
                    Some(ErrorCode::FileLockingProtocolFailed | ErrorCode::NoLargeFileSupport) => {
                        StopKind::Io
                    }
                    Some(ErrorCode::OperationInterrupted) => StopKind::Other,
                    // The runtime's own statements are valid for every intact database.
                    _ => StopKind::Damaged,
                };
                return Self::Damaged(Stop::store(kind, error.to_string()).with_source(error));
            }
        };
        io::Error::new(kind, format!("SQLite: {error}")).into()
    }
}

impl From<io::Error> for DatabaseError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            ErrorKind::InvalidData | ErrorKind::UnexpectedEof => {
                Self::Damaged(Stop::of_file(error))
            }
            _ => Self::Other(failure(error)),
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
                f.write_str(&Action::ReplaceDatabase.here().after(format_args!(
                    "the database cannot be used: {what}. A failing disk can look the same, and the files can be the last copy"
                )))
            }
            Self::Interrupted(text) => f.write_str(text),
            Self::Other(stop) => stop.fmt(f),
        }
    }
}

impl std::error::Error for DatabaseError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self {
            Self::Damaged(stop) | Self::Other(stop) => stop.source(),
            Self::Interrupted(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::error::Error as _;

    use super::*;

    #[test]
    fn the_errors_of_sqlite_are_classified() {
        for (code, kind) in [
            (ffi::SQLITE_FULL, StopKind::DiskFull),
            (ffi::SQLITE_IOERR_FSYNC, StopKind::Io),
            (ffi::SQLITE_READONLY, StopKind::Io),
            (ffi::SQLITE_PROTOCOL, StopKind::Io),
            (ffi::SQLITE_CORRUPT, StopKind::Damaged),
            (ffi::SQLITE_NOTADB, StopKind::Damaged),
            (ffi::SQLITE_BUSY, StopKind::Locked),
            (ffi::SQLITE_NOMEM, StopKind::Other),
        ] {
            let error = rusqlite::Error::SqliteFailure(ffi::Error::new(code), None);
            let stop = DatabaseError::from(error).into_stop();
            assert_eq!((stop.kind(), stop.exit_code()), (kind, 3), "{stop}");
            assert!(stop.source().is_some(), "{stop}");
        }
    }
}
