//! Encodes the failure of a database command as an answer, which the session table stores like any other answer.

use super::authorizer;
use crate::error::sqlite_failure;

/// The prefix of a failure, followed by the reason. A command whose own answer begins with these bytes also fails.
pub(super) const MARK: &[u8] = raftbare_service::engine::FAILURE_MARK;

/// Returns the answer to a command, or the reason why the command has failed.
pub(super) fn open(answer: Vec<u8>) -> Result<Vec<u8>, String> {
    match answer.strip_prefix(MARK) {
        Some(reason) => Err(String::from_utf8_lossy(reason).into()),
        None => Ok(answer),
    }
}

/// Returns the reason that the sender of a failed command gets. Format 1 names no code.
pub(super) fn reason(error: &rusqlite::Error, names_code: bool) -> String {
    let code = extended_code(error).filter(|_| names_code);
    sqlite_failure::encode(code, &authorizer::explain(error))
}

fn extended_code(error: &rusqlite::Error) -> Option<i32> {
    match error {
        rusqlite::Error::SqliteFailure(error, _) | rusqlite::Error::SqlInputError { error, .. } => {
            Some(error.extended_code.into())
        }
        _ => None,
    }
}
