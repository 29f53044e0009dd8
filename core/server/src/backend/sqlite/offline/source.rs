//! Opens a copy of a file that the user has named, and words the errors about that file.

use std::fs;
use std::path::Path;

use rusqlite::Connection;

use crate::storage::database::error::{DatabaseError, Result};
use crate::storage::database::{self, files};
use crate::{Stop, StopKind};

/// Copies a database with its journals, and opens the copy.
pub(super) fn open_copy(from: &Path, to: &Path) -> Result<Connection> {
    let from = from.canonicalize().and_then(|path| match path.is_file() {
        true => fs::File::open(&path).map(|_| path),
        false => Err(std::io::Error::other("it is not a file")),
    });
    let from = from.map_err(|it| DatabaseError::Other(Stop::of_file(it)))?;
    if !database::is_sqlite_file(&from) {
        return Err(refusal(
            "it is not a SQLite database, or it is encrypted. To load a SQL dump, run `sqlite3 new.db < dump.sql` first",
        ));
    }
    files::copy(&from, to)?;
    files::settle(to)
}

pub(super) fn refusal(text: impl Into<String>) -> DatabaseError {
    DatabaseError::new(StopKind::WrongData, text)
}

/// Words an error without the advice for a running node.
pub(super) fn explain(error: &DatabaseError, action: &str) -> Stop {
    let stop = error
        .cause()
        .map_text(|it| format!("cannot {action}: {it}"));
    match files::needs_application(&stop.to_string()) {
        false => stop,
        true => stop.with_kind(StopKind::WrongData).map_text(|cause| {
            format!("{cause}. Register it in `Database::prepare`, and use your own binary instead of `raftbare-ctl`")
        }),
    }
}
