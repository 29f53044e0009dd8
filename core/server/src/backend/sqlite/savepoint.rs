//! [`savepoint`]: a nested transaction on a shared reference to a connection.

use rusqlite::{Connection, Error};

/// Runs a part of a command, and rolls back only that part if it fails. Calls can be nested.
///
/// rusqlite's own `savepoint` needs a `&mut Connection`, which a command does not have. SQLite opens no savepoint while you
/// read the rows of a `RETURNING` clause, so collect those rows first.
///
/// ```
/// use raftbare_server::sqlite::rusqlite::{Connection, ErrorCode, Result};
/// use raftbare_server::sqlite::savepoint;
///
/// /// Returns whether there was a free seat.
/// fn book(tables: &Connection, guest: &str) -> Result<bool> {
///     let booked = savepoint(tables, || {
///         tables.execute("INSERT INTO bookings VALUES (?)", [guest])?;
///         tables.execute("UPDATE seats SET free = free - 1", [])
///     });
///     match booked {
///         Err(error) if error.sqlite_error_code() == Some(ErrorCode::ConstraintViolation) => Ok(false),
///         other => other.map(|_| true),
///     }
/// }
/// ```
pub fn savepoint<T, E: From<Error>>(
    tables: &Connection,
    work: impl FnOnce() -> Result<T, E>,
) -> Result<T, E> {
    let execute = |sql| tables.prepare_cached(sql)?.execute([]);
    execute("SAVEPOINT part_of_command")?;
    let result = work();
    // `OR ROLLBACK` ends all savepoints.
    if !tables.is_autocommit() {
        if result.is_err() {
            execute("ROLLBACK TO part_of_command")?;
        }
        execute("RELEASE part_of_command")?;
    }
    result
}
