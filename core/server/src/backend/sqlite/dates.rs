//! [`Dates`]: overrides SQLite's date functions, so that `'now'` is the calendar time in the log entry.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock, Mutex};

use rusqlite::config::DbConfig::{SQLITE_DBCONFIG_ENABLE_FKEY, SQLITE_DBCONFIG_ENABLE_TRIGGER};
use rusqlite::functions::{Context, FunctionFlags};
use rusqlite::types::{Value, ValueRef};
use rusqlite::{Connection, Error, Result, params_from_iter};

use super::functions::differs;
use crate::storage::database::error::is_local;
use crate::util::lock::lock;

/// The advice in format 1. A command can store the text of an error, so the text changes only with the upgrade.
const OLD_ADVICE: &str = "put the time into the command, or use `context.time_ms`";
pub(super) const ADVICE: &str = "put the time into the command, or set `Database::CALENDAR_TIME_SINCE`, which gives commands, steps \
     and `wake` the leader's time";

/// The date functions, each with the position of its time argument. Without that argument, they use the current time.
const FUNCTIONS: &[(&str, usize)] = &[
    ("date", 0),
    ("time", 0),
    ("datetime", 0),
    ("julianday", 0),
    ("unixepoch", 0),
    ("timediff", 0),
    ("strftime", 1),
];

/// The keywords, each with the function that formats it.
const KEYWORDS: &[(&str, &str)] = &[
    ("current_date", "date"),
    ("current_time", "time"),
    ("current_timestamp", "datetime"),
];

/// A connection without the overrides, which evaluates the calls once they are deterministic.
static ORIGINAL: LazyLock<Mutex<Result<Connection>>> =
    LazyLock::new(|| Mutex::new(Connection::open_in_memory()));

/// The current time of a connection, shared with its functions.
#[derive(Debug, Default, Clone)]
pub(super) struct Dates(Arc<Mutex<State>>);

/// A *signature* is a function with its number of arguments, as `EXPLAIN` shows it: `date(1)`.
#[derive(Debug, Default)]
struct State {
    unix_ms: Option<u64>,
    /// The advice if there is no time.
    advice: &'static str,
    /// The signatures in indexes and generated columns, each with its table.
    ///
    /// The current time would corrupt such an index, and can come from a row with the text `now`. SQLite's own functions
    /// know when an index calls them. An override does not, so it refuses the current time for the whole signature.
    indexed: BTreeMap<String, String>,
    /// The signatures that have read the current time since it was set.
    used: BTreeSet<String>,
}

impl Dates {
    pub(super) fn register(connection: &Connection) -> Result<Self> {
        let (this, flags) = (
            Self::default(),
            FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_INNOCUOUS,
        );
        this.set_advice(OLD_ADVICE);
        for &(keyword, name) in KEYWORDS {
            let this = this.clone();
            connection.create_scalar_function(keyword, -1, flags, move |_| {
                evaluate(name, vec![this.now(keyword, -1, "")?])
            })?;
        }
        for &(name, position) in FUNCTIONS {
            for arity in -1..=3 {
                let (this, flags) = (this.clone(), flags | FunctionFlags::SQLITE_DETERMINISTIC);
                connection.create_scalar_function(name, arity, flags, move |call| {
                    evaluate(
                        name,
                        arguments(name, position, call, |argument| {
                            this.now(name, arity, argument)
                        })?,
                    )
                })?;
            }
        }
        Ok(this)
    }

    pub(super) fn set_advice(&self, advice: &'static str) {
        lock(&self.0).advice = advice;
    }

    /// Sets the current time. Returns whether the previous time was read.
    pub(super) fn set(&self, unix_ms: Option<u64>) -> bool {
        let mut state = lock(&self.0);
        state.unix_ms = unix_ms;
        !std::mem::take(&mut state.used).is_empty()
    }

    /// Call this when the schema has changed. Fails if a new index can contain the current time.
    pub(super) fn read_schema(&self, connection: &Connection) -> Result<()> {
        let switch = |is_on: bool| {
            connection.set_db_config(SQLITE_DBCONFIG_ENABLE_TRIGGER, is_on)?;
            connection.set_db_config(SQLITE_DBCONFIG_ENABLE_FKEY, is_on)?;
            connection.pragma_update(None, "ignore_check_constraints", !is_on)
        };
        switch(false)?;
        let indexed = indexed(connection);
        switch(true)?;
        let mut state = lock(&self.0);
        state.indexed = indexed?;
        state.used.iter().try_for_each(|it| state.check(it))
    }

    /// Returns the current time as a text.
    fn now(&self, name: &str, arity: i32, argument: &str) -> Result<Value> {
        let (mut state, signature) = (lock(&self.0), format!("{name}({arity})"));
        let unix_ms = state
            .unix_ms
            .ok_or_else(|| differs(name, argument, state.advice))?;
        state.check(&signature)?;
        state.used.insert(signature);
        let seconds = format!("{}.{:03}", unix_ms / 1_000, unix_ms % 1_000);
        evaluate(
            "datetime",
            [&*seconds, "unixepoch", "subsec"].map(text).into(),
        )
    }
}

impl State {
    fn check(&self, signature: &str) -> Result<()> {
        let Some(table) = self.indexed.get(signature) else {
            return Ok(());
        };
        let name = signature.split('(').next().unwrap_or_default();
        let reason = format!(
            "{name}() cannot take 'now', because an index or a generated column of `{table}` uses that function, and must \
             not depend on the time. In other places, pass CURRENT_TIMESTAMP to {name}()"
        );
        Err(Error::UserFunctionError(reason.into()))
    }
}

/// Returns the signatures that an insert evaluates for the schema, each with its table.
fn indexed(connection: &Connection) -> Result<BTreeMap<String, String>> {
    let mut found = BTreeMap::new();
    let mut tables = connection.prepare(
        "SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage > 0 ORDER BY name",
    )?;
    for table in tables.query_map([], |row| row.get::<_, String>(0))? {
        let table = table?;
        let sql = format!(
            r#"EXPLAIN INSERT INTO "{}" DEFAULT VALUES"#,
            table.replace('"', r#""""#)
        );
        let mut program = match connection.prepare(&sql) {
            // Commands cannot insert into this table either.
            Err(error) if !is_local(&error, false) => continue,
            program => program?,
        };
        let mut instructions = program.query([])?;
        while let Some(it) = instructions.next()? {
            if it.get::<_, String>("opcode")? == "PureFunc" {
                found.insert(it.get("p4")?, table.clone());
            }
        }
    }
    Ok(found)
}

/// Returns the arguments of a call, with `now` in place of each reference to the current time.
fn arguments(
    name: &str,
    position: usize,
    call: &Context<'_>,
    now: impl Fn(&str) -> Result<Value>,
) -> Result<Vec<Value>> {
    let (mut times, mut last) = (Vec::new(), None);
    if call.len() <= position {
        last = (call.len() == position).then_some(now("")?);
    }
    for at in position..call.len() {
        let (ValueRef::Text(word) | ValueRef::Blob(word)) = call.get_raw(at) else {
            continue;
        };
        let word = word.split(|it| *it == 0).next().unwrap_or_default();
        let word = String::from_utf8_lossy(word).to_ascii_lowercase();
        match &*word {
            "now" => {}
            "subsec" | "subsecond" if name == "timediff" => {}
            "subsec" | "subsecond" if at == position => last = Some(text("subsec")),
            "localtime" | "utc" => {
                let remedy = "store times in UTC, and convert them in a query";
                return Err(differs(name, &format!("'{word}'"), remedy));
            }
            _ => continue,
        }
        let time = now(&format!("'{word}'"))?;
        times.extend((at == position || name == "timediff").then_some((at, time)));
    }
    let mut all = (0..call.len())
        .map(|at| call.get(at))
        .collect::<Result<Vec<_>>>()?;
    times.into_iter().for_each(|(at, time)| all[at] = time);
    all.extend(last);
    Ok(all)
}

fn text(text: &str) -> Value {
    Value::Text(text.into())
}

fn evaluate(name: &str, arguments: Vec<Value>) -> Result<Value> {
    let sql = format!("SELECT {name}({})", vec!["?"; arguments.len()].join(","));
    let original = lock(&ORIGINAL);
    let original = original.as_ref().map_err(|_| {
        Error::SqliteFailure(rusqlite::ffi::Error::new(rusqlite::ffi::SQLITE_NOMEM), None)
    })?;
    original
        .prepare_cached(&sql)?
        .query_one(params_from_iter(arguments), |row| row.get(0))
}
