//! Implements [`StateMachine`] and [`Queries`] for [`Sqlite`].

use raftbare_service::engine::Hooks;
use raftbare_service::{Context, Queries, StateMachine};

use super::database::{Database, DatabaseQueries};
use super::on_disk::SqliteBackend;
use super::state::Sqlite;

impl<D: Database> StateMachine for Sqlite<D> {
    type Command = D::Command;
    type Answer = D::Answer;

    const SERVICE_NAME: &'static str = D::SERVICE_NAME;
    const VERSION: u32 = {
        assert!(!D::SCHEMA.is_empty(), "SCHEMA must have a step");
        D::SCHEMA.len() as u32
    };
    const QUORUM_TIME_SINCE: Option<u32> = D::QUORUM_TIME_SINCE;
    const CALENDAR_TIME_SINCE: Option<u32> = D::CALENDAR_TIME_SINCE;
    const HOOKS: Hooks<Self> = Hooks::Database {
        apply: Self::apply_bytes,
        migrate: Self::migrate,
        flags: |it| it.writer.flags(),
        backend: &SqliteBackend::<D>::TYPE,
    };

    /// # Panics
    ///
    /// Panics if the command fails. Nodes use another function, which returns the error to the sender.
    fn apply(&mut self, command: D::Command, context: &Context) -> D::Answer {
        let result = self
            .command(command, context, Ok)
            .expect("the database works");
        result.unwrap_or_else(|error| panic!("{}", self.explain(&error)))
    }

    fn needs_version(command: &D::Command) -> u32 {
        D::needs_version(command).max(1)
    }

    fn wakes_at(&self) -> Option<u64> {
        self.next_wake()
    }

    fn wake(&mut self, context: &Context) {
        self.wake_up(context);
    }
}

impl<D: DatabaseQueries> Queries for Sqlite<D> {
    type Query = D::Query;
    type Found = D::Found;

    /// # Panics
    ///
    /// Panics if the query fails. Nodes use another function, which returns the error to the sender.
    fn find(&self, query: D::Query) -> D::Found {
        self.find_or_explain(query)
            .unwrap_or_else(|reason| panic!("{reason}"))
    }

    fn find_or_explain(&self, query: D::Query) -> Result<D::Found, String> {
        D::find(self, query).map_err(|error| format!("the query has failed: {error}"))
    }
}
