//! Overrides SQLite's nondeterministic functions, so that they fail. That also covers defaults, views and triggers.

use std::sync::{LazyLock, Mutex};

use rusqlite::functions::{Context, FunctionFlags};
use rusqlite::types::{Value, ValueRef};
use rusqlite::{Connection, Error, Result, params_from_iter};

use crate::util::lock::lock;

const IN_COMMAND: &str = "put the value into the command";
const TIME: &str = "put the time into the command, or use `context.time_ms`";

/// The functions that always fail, each with the advice for its error message.
const FORBIDDEN: &[(&str, &str)] = &[
    ("random", IN_COMMAND),
    ("randomblob", IN_COMMAND),
    ("current_date", TIME),
    ("current_time", TIME),
    ("current_timestamp", TIME),
    ("total_changes", "use `changes()` after a statement"),
    ("sqlite_version", IN_COMMAND),
    ("sqlite_source_id", IN_COMMAND),
    ("sqlite_compileoption_get", IN_COMMAND),
    ("sqlite_compileoption_used", IN_COMMAND),
];

/// The date functions, each with the position of its time argument. Without that argument, they use the current time.
const DATES: &[(&str, usize)] = &[
    ("date", 0),
    ("time", 0),
    ("datetime", 0),
    ("julianday", 0),
    ("unixepoch", 0),
    ("timediff", 0),
    ("strftime", 1),
];

/// A connection without the overrides, which evaluates the deterministic calls of date functions.
static ORIGINAL: LazyLock<Mutex<Result<Connection>>> =
    LazyLock::new(|| Mutex::new(Connection::open_in_memory()));

pub(super) fn replace(connection: &Connection) -> Result<()> {
    let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_INNOCUOUS;
    for &(name, remedy) in FORBIDDEN {
        connection.create_scalar_function(name, -1, flags, move |_| {
            Err::<Value, _>(differs(name, "", remedy))
        })?;
    }
    for &(name, position) in DATES {
        let flags = flags | FunctionFlags::SQLITE_DETERMINISTIC;
        connection.create_scalar_function(name, -1, flags, move |it| date(name, position, it))?;
    }
    Ok(())
}

fn differs(name: &str, argument: &str, remedy: &str) -> Error {
    Error::UserFunctionError(format!("{name}({argument}) differs between nodes: {remedy}").into())
}

fn date(name: &str, position: usize, call: &Context<'_>) -> Result<Value> {
    if call.len() <= position {
        return Err(differs(name, "", TIME));
    }
    for at in position..call.len() {
        let (ValueRef::Text(text) | ValueRef::Blob(text)) = call.get_raw(at) else {
            continue;
        };
        let text = text.split(|it| *it == 0).next().unwrap_or_default();
        let text = String::from_utf8_lossy(text).to_ascii_lowercase();
        let is_time = at == position || name == "timediff";
        let remedy = match &*text {
            "now" => TIME,
            "subsec" | "subsecond" if is_time => TIME,
            "localtime" | "utc" => "store times in UTC, and convert them in a query",
            _ => continue,
        };
        return Err(differs(name, &format!("'{text}'"), remedy));
    }
    let arguments = (0..call.len()).map(|at| call.get::<Value>(at));
    let arguments = arguments.collect::<Result<Vec<_>>>()?;
    let sql = format!("SELECT {name}({})", vec!["?"; arguments.len()].join(","));
    let original = lock(&ORIGINAL);
    let original = original.as_ref().map_err(|_| {
        Error::SqliteFailure(rusqlite::ffi::Error::new(rusqlite::ffi::SQLITE_NOMEM), None)
    })?;
    original
        .prepare_cached(&sql)?
        .query_one(params_from_iter(arguments), |row| row.get(0))
}
