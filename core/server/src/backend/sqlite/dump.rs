//! Serializes an in-memory database, so that `check` and `simulate` can compare and restart it.

use std::collections::BTreeMap;

use raftbare_service::Context;
use raftbare_service::engine::test_calendar;
use rusqlite::config::DbConfig;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};

use super::database::Database;
use super::rows::{self, Table, Value};
use super::state::Sqlite;

/// Each insert into a table with AUTOINCREMENT changes this table, so it is filled last.
const SEQUENCES: &str = "sqlite_sequence";

#[derive(Serialize, Deserialize)]
struct Dump {
    version: u32,
    tables: BTreeMap<String, Vec<Vec<Value>>>,
}

impl<D: Database> Sqlite<D> {
    fn dump(&self) -> rusqlite::Result<Dump> {
        let mut tables = BTreeMap::new();
        for name in rows::names(self)? {
            let mut rows = Vec::new();
            Table::find(self, &name)?.scan(self, &[], |row| {
                rows.push(row.to_vec());
                true
            })?;
            tables.insert(name, rows);
        }
        Ok(Dump {
            version: self.writer.version,
            tables,
        })
    }

    fn of_dump(
        Dump {
            version,
            mut tables,
        }: Dump,
    ) -> rusqlite::Result<Self> {
        let mut this = Self::default();
        let mut context = Context::default();
        // The steps can need a date, but their rows are replaced.
        (context.version, context.unix_time_ms) = (version, Some(test_calendar(0)));
        this.migrate(&context, false);
        let switch = |this: &Self, is_on| {
            this.set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, is_on)?;
            this.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_TRIGGER, is_on)?;
            this.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY, is_on)
        };
        switch(&this, false)?;
        let sequences = tables.remove_entry(SEQUENCES);
        for (name, rows) in tables.into_iter().chain(sequences) {
            Table::find(&this, &name)?.fill(&this, &rows)?;
        }
        switch(&this, true)?;
        this.update_wake_time();
        Ok(this)
    }
}

/// Writes all rows.
impl<D: Database> Serialize for Sqlite<D> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        self.dump().map_err(ser::Error::custom)?.serialize(to)
    }
}

/// Reads the rows into memory.
impl<'de, D: Database> Deserialize<'de> for Sqlite<D> {
    fn deserialize<F: Deserializer<'de>>(from: F) -> Result<Self, F::Error> {
        Self::of_dump(Dump::deserialize(from)?).map_err(de::Error::custom)
    }
}
