//! A counter in memory and a counter in SQLite, whose queries leave a [`Trace`].

use std::collections::BTreeMap;
use std::sync::Mutex;

use raftbare_kit::wait;
use raftbare_server::sqlite::rusqlite::{Connection, Result};
use raftbare_server::sqlite::{Database, DatabaseQueries, Sqlite};
use raftbare_server::{Context, Queries, StateMachine};
use serde::{Deserialize, Serialize};

/// The name of a trace, and a label for the query. The result is the number of applied commands.
pub(crate) type Query = (String, u32);
/// The label of a query that occupies its thread until the test releases it.
pub(crate) const BLOCKING: u32 = 0;
/// The label of a query whose result differs each time: the applied commands times [`UNSTABLE_FACTOR`], plus the queries so far.
pub(crate) const UNSTABLE: u32 = u32::MAX;
pub(crate) const UNSTABLE_FACTOR: u64 = 1_000_000;

#[derive(Default)]
pub(crate) struct Trace {
    /// The labels of the queries that have begun, in order.
    pub(crate) begun: Vec<u32>,
    /// How many blocking queries may end.
    pub(crate) released: usize,
}

pub(crate) fn with_trace<T>(name: &str, work: impl FnOnce(&mut Trace) -> T) -> T {
    static TRACES: Mutex<BTreeMap<String, Trace>> = Mutex::new(BTreeMap::new());
    work(TRACES.lock().unwrap().entry(name.into()).or_default())
}

/// Traces a query, and returns its result.
fn run((name, label): Query, commands: u64) -> u64 {
    let number = with_trace(&name, |trace| {
        trace.begun.push(label);
        trace.begun.len()
    });
    if label == BLOCKING {
        let is_released = |trace: &mut Trace| (trace.released >= number).then_some(());
        wait::blocking("the query is released", || with_trace(&name, is_released));
    }
    match label {
        UNSTABLE => commands * UNSTABLE_FACTOR + number as u64,
        _ => commands,
    }
}

pub(crate) trait Counter:
    Queries<Command = String, Answer = (), Query = Query, Found = u64> + Send
{
    /// How many queries can run at once.
    const THREADS: usize;
    /// Whether a single node queues a checksum among its queries when writes have paused.
    const HAS_IDLE_CHECKSUM: bool;
}

/// The number of applied commands. The command `panic` is a poison command.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct InMemory(pub(crate) u64);

impl StateMachine for InMemory {
    type Command = String;
    type Answer = ();

    fn apply(&mut self, text: String, _: &Context) {
        self.0 += 1;
        assert_ne!(text, "panic", "a planted panic");
    }
}

impl Queries for InMemory {
    type Query = Query;
    type Found = u64;

    fn find(&self, query: Query) -> u64 {
        run(query, self.0)
    }
}

impl Counter for InMemory {
    const THREADS: usize = 1;
    const HAS_IDLE_CHECKSUM: bool = true;
}

pub(crate) struct Tables;
pub(crate) type InSqlite = Sqlite<Tables>;

impl Database for Tables {
    type Command = String;
    type Answer = ();
    const SCHEMA: &[&str] = &["CREATE TABLE commands (id INTEGER PRIMARY KEY)"];

    fn apply(tables: &Connection, _: String, _: &Context) -> Result<()> {
        tables.execute_batch("INSERT INTO commands DEFAULT VALUES")
    }
}

impl DatabaseQueries for Tables {
    type Query = Query;
    type Found = u64;

    fn find(tables: &Connection, query: Query) -> Result<u64> {
        let commands = tables.query_one("SELECT count(*) FROM commands", [], |row| row.get(0))?;
        Ok(run(query, commands))
    }
}

impl Counter for InSqlite {
    const THREADS: usize = 16;
    const HAS_IDLE_CHECKSUM: bool = false;
}
