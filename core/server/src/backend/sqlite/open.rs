//! [`OpenDatabase`]: the database of a running node, with its threads.

use std::sync::Arc;
use std::sync::mpsc::Receiver;

use raftbare_service::FormatError;
use raftbare_service::engine::{Engine, Replicated};
use rusqlite::Connection;
use tracing::warn;

use super::checkpoints::{Checkpoints, Event};
use super::database::Database;
use super::page_check::PageCheck;
use super::read_gate::ReadGate;
use super::read_pool::ReadPool;
use super::rehearsal::Rehearsal;
use super::schema::{self, Failure, Schema};
use super::scrub::Scrub;
use super::state::Sqlite;
use super::validation;
use super::writer::Writer;
use crate::StopKind;
use crate::backend::EventSender;
use crate::inbox::{Callback, InboxSender};
use crate::storage::database::error::{DatabaseError, Result};
use crate::storage::database::files::{self, Files};
use crate::storage::database::metadata::{self, MetadataCursor};
use crate::storage::database::wal::Wal;
use crate::storage::log::Payload;

/// The engine of a node with a database. Its state machine owns the write connection.
pub(super) type SqliteEngine<D> = Engine<Sqlite<D>, Payload>;

pub(super) struct OpenDatabase<D> {
    pub(super) read_pool: ReadPool<D>,
    pub(super) page_check: PageCheck,
    pub(super) rehearsal: Rehearsal,
    /// The step that has caused the last rollback.
    pub(super) failed_step: Option<Failure>,
    pub(super) checkpoints: Checkpoints,
    pub(super) wal: Arc<Wal>,
    /// Whether the WAL is so long that the status should say so.
    pub(super) is_wal_large: bool,
    /// Whether copies were aborted for lack of room, until the backend takes this.
    pub(super) has_aborted_copies: bool,
    events: Receiver<Event>,
    /// The bookmark of the last commit.
    cursor: MetadataCursor,
}

impl<D: Database> OpenDatabase<D> {
    /// Opens the database, and resumes the engine from it. `is_suspect` says that the file may have been found corrupt.
    pub(super) fn start(
        files: &Files,
        engine: &mut SqliteEngine<D>,
        inbox: InboxSender,
        is_suspect: bool,
    ) -> Result<Self> {
        let (connection, path) = (files.open()?, files.database());
        metadata::begin(
            &connection,
            D::SERVICE_NAME,
            &Replicated::<Sqlite<D>>::default(),
        )?;
        check(Schema::of::<D>(), &connection)?;
        let (wal, (event_sender, events)) = (Arc::new(Wal::open(&path)?), EventSender::new(inbox));
        let gate = Arc::new(ReadGate::default());
        Ok(Self {
            read_pool: ReadPool::new(&path, gate.clone()),
            page_check: PageCheck::start(&path, D::prepare, is_suspect)?,
            rehearsal: Rehearsal::new(Schema::of::<D>(), files.clone()),
            failed_step: None,
            checkpoints: Checkpoints::start(wal.clone(), gate, move |it| event_sender.send(it))?,
            wal,
            is_wal_large: false,
            has_aborted_copies: false,
            events,
            cursor: resume(connection, engine)?,
        })
    }

    /// Rolls back to the last commit, after a command has failed halfway.
    pub(super) fn roll_back(&mut self, files: &Files, engine: &mut SqliteEngine<D>) -> Result<()> {
        self.failed_step = engine.machine().failed_step.clone();
        take_writer(engine);
        self.cursor = resume(files::connect(&files.database())?, engine)?;
        Ok(())
    }

    /// Commits the applied commands together with their index and the session table. Returns `None` if the database has
    /// failed.
    pub(super) fn commit(&mut self, engine: &SqliteEngine<D>) -> Option<()> {
        let (applied, writer) = (engine.applied(), &engine.machine().writer);
        // This also skips a state that a panic has invalidated, because such a state reports the index 0.
        if applied <= self.cursor.applied {
            return writer.failure().is_none().then_some(());
        }
        writer.begin()?;
        writer.attempt(|connection| {
            self.cursor
                .write(connection, applied, engine.replicated(), &writer.scrub)
        })?;
        writer.commit()
    }

    /// Handles the events of the checkpoint thread.
    pub(super) fn handle_events(&mut self, engine: &mut SqliteEngine<D>) -> Result<()> {
        while let Ok(event) = self.events.try_recv() {
            match event {
                Event::WantsPause => {
                    self.commit(engine);
                    engine.set_paused(true);
                    self.checkpoints.restart();
                }
                Event::PauseOver => engine.set_paused(false),
                Event::WalIsLarge(is_large) => self.is_wal_large = is_large,
                Event::CopiesAborted => self.has_aborted_copies = true,
                Event::Failed(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Closes all connections except the engine's. Returns the reads that have not started.
    pub(super) fn close(self) -> impl IntoIterator<Item = Callback> {
        self.wal.close();
        self.read_pool.close()
    }
}

/// Takes the write connection out of the engine and drops it, which rolls back its transaction.
pub(super) fn take_writer<D: Database>(engine: &mut SqliteEngine<D>) {
    drop(engine.continue_at(0, Replicated::default()));
}

/// Closes the database of a stopping node, and marks it as cleanly shut down if everything is committed.
pub(super) fn seal<D: Database>(
    mut open: OpenDatabase<D>,
    files: &Files,
    engine: &mut SqliteEngine<D>,
) {
    let (is_committed, wal) = (open.commit(engine).is_some(), open.wal.clone());
    take_writer(engine);
    drop(open.close());
    // The next connection would not find the commits in an unlinked WAL.
    if let Err(error) = wal.rescue_unlinked() {
        return warn!(%error, "the database lacks the commits of its deleted WAL");
    }
    drop(wal);
    let connection = files::connect(&files.database()).map_err(DatabaseError::from);
    if is_committed && let Err(error) = connection.and_then(|it| files.seal(it)) {
        warn!(%error, "the database keeps its WAL, which belongs to it");
    }
}

/// Checks that the database belongs to this service, and that no migration step has changed since it ran.
pub(super) fn check(schema: Schema, connection: &Connection) -> Result<()> {
    let (found, own) = (metadata::service(connection)?, schema.service);
    if !found.is_empty() && found != own {
        return Err(DatabaseError::new(
            StopKind::WrongData,
            format!(
                "the database has the data of the service {found:?}, but the `SERVICE_NAME` of this binary is {own:?}: choose \
                 the data directory of this service"
            ),
        ));
    }
    validation::adopt(schema, connection)?;
    if found != own {
        metadata::set_service(connection, own)?;
    }
    check_steps(schema, connection)?;
    warn_of_edits(schema, connection)
}

/// Fails if a migration step has changed since it ran.
pub(super) fn check_steps(schema: Schema, connection: &Connection) -> Result<()> {
    match schema::first_changed(connection, schema.steps)? {
        None => Ok(()),
        Some((number, text)) => Err(DatabaseError::wrong_binary(format!(
            "step {number} of SCHEMA has changed since it has run, or the cluster has run a correction: use a binary whose \
                 step is {text:?}, and add a new step at the end for any change. If \
                 `raftbare_schema` of another member shows that it has run the text in this binary, move the files \
                 `state.sqlite*` aside instead: this node then copies a member's database"
        ))),
    }
}

/// Logs a schema that was edited in a backup. All members have the same edit, so it is not a reason to stop.
fn warn_of_edits(schema: Schema, connection: &Connection) -> Result<()> {
    if let Some(steps) = schema.steps.get(..schema::version(connection)? as usize)
        && let Ok(Some(difference)) = validation::difference(Schema { steps, ..schema }, connection)
    {
        warn!(
            "the database differs from the steps of SCHEMA that it has run, so later steps can fail: {difference}"
        );
    }
    Ok(())
}

/// Loads the replicated metadata from the database, and makes the engine continue at its applied index.
fn resume<D: Database>(
    connection: Connection,
    engine: &mut SqliteEngine<D>,
) -> Result<MetadataCursor> {
    let (applied, (rows, scrub)) = (
        metadata::applied(&connection)?,
        metadata::read(&connection)?,
    );
    let scrub = Scrub::decode(&scrub).ok_or(FormatError)?;
    let version = schema::version(&connection)?;
    let mut machine = Sqlite::new(Writer::new(connection, version, Some(scrub), D::prepare)?);
    machine.update_wake_time();
    let (state, cursor) = MetadataCursor::restore(applied, machine, rows)?;
    engine.continue_at(applied, state);
    Ok(cursor)
}
