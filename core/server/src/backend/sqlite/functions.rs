//! Adds SQL functions, and overrides the nondeterministic ones so that they fail. That also covers defaults, views and
//! triggers.

use rusqlite::functions::FunctionFlags;
use rusqlite::hooks::{AuthAction, AuthContext, Authorization};
use rusqlite::types::Value;
use rusqlite::{Connection, Error, ErrorCode, Result};

use super::math;

/// The application's [`prepare`](super::Database::prepare).
pub(super) type Prepare = fn(&Connection) -> Result<()>;

pub(super) const IN_COMMAND: &str = "put the value into the command";

/// The functions that always fail, each with the advice for its error message.
pub(super) const FORBIDDEN: &[(&str, &str)] = &[
    ("random", IN_COMMAND),
    ("randomblob", IN_COMMAND),
    ("total_changes", "use `changes()` after a statement"),
    ("sqlite_version", IN_COMMAND),
    ("sqlite_source_id", IN_COMMAND),
    ("sqlite_compileoption_get", IN_COMMAND),
    ("sqlite_compileoption_used", IN_COMMAND),
];

/// The functions that format 1 allows.
pub(super) const FORBIDDEN_AFTER_UPGRADE: &[(&str, &str)] = &[
    (
        "fts3_tokenizer",
        "register tokenizers in `Database::prepare`",
    ),
    ("fts5_source_id", IN_COMMAND),
    ("sqlite_offset", "use the rowid"),
];

/// Adds the math functions, and then what the application defines.
pub(super) fn register(connection: &Connection, prepare: Prepare) -> Result<()> {
    math::register(connection)?;
    prepare(connection)
}

/// Returns whether `prepare` runs a pragma, which would fail on some connections, or undo the node's settings.
pub(super) fn runs_pragma(prepare: Prepare) -> bool {
    let result = Connection::open_in_memory().and_then(|mut connection| {
        connection.authorizer(Some(|context: AuthContext<'_>| match context.action {
            AuthAction::Pragma { .. } => Authorization::Deny,
            _ => Authorization::Allow,
        }))?;
        prepare(&connection)
    });
    result
        .is_err_and(|it| it.sqlite_error_code() == Some(ErrorCode::AuthorizationForStatementDenied))
}

pub(super) fn forbid(
    connection: &Connection,
    functions: &[(&'static str, &'static str)],
) -> Result<()> {
    let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_INNOCUOUS;
    for &(name, remedy) in functions {
        // The functions of extensions have a fixed number of arguments, which takes precedence over -1.
        for arguments in -1..=2 {
            connection.create_scalar_function(name, arguments, flags, move |_| {
                Err::<Value, _>(differs(name, "", remedy))
            })?;
        }
    }
    Ok(())
}

pub(super) fn differs(name: &str, argument: &str, remedy: &str) -> Error {
    Error::UserFunctionError(format!("{name}({argument}) differs between nodes: {remedy}").into())
}
