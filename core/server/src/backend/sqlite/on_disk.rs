//! [`SqliteBackend`]: the backend for a state in a SQLite file.
//!
//! A Raft snapshot is only a marker here, so a node needs a database that reaches the snapshot's index before it accepts the
//! snapshot. The node fetches that database first, from a *donor*: another member whose database is new enough.

use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::task::Poll;
use std::time::Instant;

use raftbare::replica::{NewSnapshot, Snapshot};
use raftbare::{LogPosition, NodeId};
use raftbare_service::control_plane::DatabaseFrames;
use raftbare_service::engine::{Checksum, ConsistencyCheck, Done, Finalization, marker};
use tracing::warn;

use super::database::Database;
use super::failed_command;
use super::fetch_snapshot::Fetcher;
use super::finalizer::Finalizer;
use super::hash::hash;
use super::library;
use super::open::{self, OpenDatabase, SqliteEngine};
use super::retention::Retention;
use super::schema::Schema;
use super::scrub::Divergence;
use super::shrink::Shrinker;
use super::state::Sqlite;
use super::validation::DryRun;
use crate::backend::{Backend, BackendContext, BackendProperties, BackendType};
use crate::cluster::problem_table::{NO_DONOR, SENT_DAMAGED};
use crate::inbox::{Callback, EncodedSnapshot, Export, Exported, InboxSender, Input};
use crate::storage::database::SnapshotSender;
use crate::storage::database::error::{DatabaseError, Result};
use crate::storage::database::files::Files;
use crate::storage::database::wal::check_library;
use crate::storage::disk::{Disk, Payload};
use crate::storage::markers;
use crate::storage::spool::Spool;
use crate::util::progress::LongWork;
use crate::{Problem, Stop, StopKind};

/// A transaction batches commands for this long, unless a read needs them earlier.
const COMMIT_MS: u64 = 50;
/// A member that has received a copy accepts no entries until it has synced and checked the copy. It is no problem if the
/// sync takes this long, and the check is as slow as [`CHECKED_BYTES_PER_MS`].
const SYNC_MS: u64 = 60_000;
const CHECKED_BYTES_PER_MS: u64 = 20_000;

pub(super) struct SqliteBackend<D> {
    id: NodeId,
    files: Files,
    store: Arc<Path>,
    inbox: InboxSender,
    /// The open database, or `None` once the node is stopping.
    open: Option<OpenDatabase<D>>,
    /// When the last periodic commit was due.
    committed_ms: u64,
    retention: Retention,
    shrinker: Shrinker,
    /// Until when a member can be busy with a copy that this node has sent, unless that time has passed.
    copy_busy_until_ms: Option<u64>,
    finalizer: Finalizer,
    /// The members that run another version of SQLite, each with that version.
    other_libraries: Vec<(NodeId, u32)>,
    fetcher: Fetcher,
    /// The applied index of the last fetched database, until this node needs another one.
    copied_index: Option<u64>,
    /// The outcome of the transfer for a resync, until the node takes it.
    resync: Option<Poll<Result<(), String>>>,
    divergence: Divergence,
    /// Whether this node needs a newer database, and no member reports having one.
    lacks_donor: bool,
    /// Whether the WAL of an empty database was truncated, while this node waits for a copy.
    is_wal_truncated: bool,
    /// The last snapshot that was held back until the database reaches its index: its sender, that index, and the frame.
    held_snapshot: Option<(NodeId, u64, Vec<u8>)>,
    /// Reads that wait until the tables exist and the state is not being rebuilt.
    pending_reads: Vec<Callback>,
}

impl<D: Database> SqliteBackend<D> {
    pub(super) const TYPE: BackendType<Sqlite<D>> = BackendType {
        start: Self::start,
        properties: BackendProperties {
            configure: |options| {
                // A snapshot of a database costs only an fsync.
                options.driver.snapshot_bytes = Some(4 << 20);
                options.driver.replica.keep_bytes = 4 << 20;
            },
            check: || DryRun::of(Schema::of::<D>()).map(drop),
            command_result: failed_command::open,
            has_database: true,
            has_slow_reads: true,
        },
        #[cfg(feature = "ctl")]
        schema: Some(Schema::of::<D>()),
    };

    fn start(
        context: BackendContext,
        engine: &mut SqliteEngine<D>,
    ) -> Result<Box<dyn Backend<Sqlite<D>>>, Stop> {
        check_library(rusqlite::version_number())
            .map_err(|it| Stop::failed(StopKind::Other, it.to_string()))?;
        engine.set_step_hashes(D::SCHEMA.iter().map(|it| hash(it)).collect());
        engine.set_library(rusqlite::version_number().cast_unsigned());
        let files = Files::of(context.store_dir.parent().unwrap_or(Path::new("")));
        let finalizer = Finalizer::new(engine, &files, context.is_joining)?;
        claim(&context.store_dir, &files).map_err(DatabaseError::into_stop)?;
        let open = OpenDatabase::start(&files, engine, context.inbox.clone())
            .map_err(DatabaseError::into_stop)?;
        Ok(Box::new(Self {
            id: NodeId::new(context.id),
            finalizer,
            lacks_donor: false,
            is_wal_truncated: false,
            resync: None,
            divergence: Divergence::new(NodeId::new(context.id), context.peers.clone()),
            other_libraries: Vec::new(),
            fetcher: Fetcher::new(context.peers, files.staged()),
            copied_index: None,
            files,
            store: context.store_dir,
            inbox: context.inbox,
            open: Some(open),
            committed_ms: 0,
            retention: Retention::default(),
            shrinker: Shrinker::default(),
            copy_busy_until_ms: None,
            held_snapshot: None,
            pending_reads: Vec::new(),
        }))
    }

    /// Handles a failed command and finished transfers, fetches a database if needed, and drives pending migrations.
    fn step(
        &mut self,
        engine: &mut SqliteEngine<D>,
        check: &mut ConsistencyCheck,
        now_ms: u64,
    ) -> Result<()> {
        let Some(open) = &mut self.open else {
            return Ok(());
        };
        if engine.is_poisoned() {
            open.roll_back(&self.files, engine)?;
        }
        open.handle_events(engine)?;
        self.copy_busy_until_ms = match open.wal.has_copy() {
            true => Some(now_ms + SYNC_MS + open.wal.database_len() / CHECKED_BYTES_PER_MS),
            false => self.copy_busy_until_ms.filter(|it| now_ms < *it),
        };
        let snapshot_index = engine
            .replica()
            .node()
            .log()
            .snapshot_position()
            .index
            .get();
        // An operator can put the real database back at any time, and SQLite would apply this WAL to that file.
        if engine.applied() == 0 && snapshot_index > 0 && !self.is_wal_truncated {
            self.is_wal_truncated = open.wal.truncate()?;
        }
        if self.resync == Some(Poll::Pending) {
            self.resync = Some(self.step_resync(engine, snapshot_index, now_ms)?);
        } else if self.fetcher.has_newer(
            engine.applied().max(snapshot_index.saturating_sub(1)),
            now_ms,
        )? {
            self.replace(engine)?;
            self.copied_index = Some(engine.applied());
        }
        if let Some((from, _, frame)) = self.held_snapshot.take_if(|it| it.1 <= engine.applied()) {
            engine.receive(from, &frame, now_ms);
        }
        if self.held_snapshot.is_some() && self.copied_index.take() == Some(engine.applied()) {
            warn!(
                "the leader has already dropped the log entries after index {}, where the copy ends, so this node needs \
                 another copy. If that repeats, reduce the writes until this node has caught up",
                engine.applied()
            );
        }
        let mut donors = self.donors(engine, check, snapshot_index)?;
        donors.retain(|id| !check.has_diverged(*id));
        self.fetcher.begin(&donors, now_ms);
        if self.fetcher.donor().is_some() {
            check.expect_copy(engine.applied() + 1);
        }
        let needed = self
            .held_snapshot
            .as_ref()
            .map_or(snapshot_index, |it| it.1.max(snapshot_index));
        let needs_copy = engine.applied() < needed;
        // Without a leader, the reports prove nothing. But this node must not pass for a copy of the data between two attempts.
        let is_alone =
            engine.replica().node().leader_id().is_none() && self.fetcher.donor().is_none();
        self.lacks_donor =
            needs_copy && (is_alone || donors.is_empty() || engine.lacks_donor(needed));
        engine.step_upgrade(now_ms);
        self.other_libraries = engine.other_libraries().collect();
        let finalization = self.finalizer.step(engine, self.open.as_mut(), now_ms);
        engine.set_finalization(
            finalization,
            needs_copy || finalization == Finalization::Blocked,
        );
        Ok(())
    }

    /// Replaces the database once the copy for a resync has arrived. The log supplies the commands that the copy lacks.
    fn step_resync(
        &mut self,
        engine: &mut SqliteEngine<D>,
        snapshot_index: u64,
        now_ms: u64,
    ) -> Result<Poll<Result<(), String>>> {
        Ok(
            match self
                .fetcher
                .has_newer(snapshot_index.saturating_sub(1), now_ms)
            {
                Ok(true) => {
                    self.replace(engine)?;
                    Poll::Ready(Ok(()))
                }
                Ok(false) if self.fetcher.donor().is_some() => Poll::Pending,
                Ok(false) => Poll::Ready(Err("the log has the reason".into())),
                Err(error) => Poll::Ready(Err(error.to_string())),
            },
        )
    }

    /// Returns the members from which to fetch a database. The list is empty if this node needs no copy.
    fn donors(
        &self,
        engine: &SqliteEngine<D>,
        check: &ConsistencyCheck,
        snapshot_index: u64,
    ) -> Result<Vec<NodeId>> {
        let mut donors: Vec<_> = self
            .held_snapshot
            .iter()
            .map(|it| it.0)
            .chain(check.donors(engine))
            .collect();
        if engine.applied() < snapshot_index {
            donors.extend(engine.replica().servers());
            if donors.is_empty() {
                return Err(DatabaseError::new(
                    StopKind::MissingData,
                    "the database is missing or older than the log, and no other member has a copy: put the files \
                     `state.sqlite*` back. If they are lost, recover a removed server that still has its data, or restore a \
                     backup into a new data directory",
                ));
            }
        }
        if self.held_snapshot.is_some() && !self.fetcher.damaged().is_empty() {
            // Only the leader offers a snapshot, but the database of a follower can reach its index, too.
            let others = engine.replica().servers().filter(|it| !donors.contains(it));
            donors.extend(others.collect::<Vec<_>>());
        }
        Ok(donors)
    }

    /// Replaces the database with the staged copy, and resumes from that copy.
    fn replace(&mut self, engine: &mut SqliteEngine<D>) -> Result<()> {
        let _work = LongWork::begin();
        open::take_writer(engine);
        self.pending_reads
            .extend(self.open.take().into_iter().flat_map(OpenDatabase::close));
        self.files.replace()?;
        self.open = Some(OpenDatabase::start(
            &self.files,
            engine,
            self.inbox.clone(),
        )?);
        engine.set_paused(false);
        Ok(())
    }

    /// Commits all applied commands, and returns the database unless it has failed.
    fn committed(&mut self, engine: &SqliteEngine<D>) -> Option<&mut OpenDatabase<D>> {
        let open = self.open.as_mut()?;
        open.commit(engine).map(|()| open)
    }
}

impl<D: Database> DatabaseFrames<Sqlite<D>, Payload> for SqliteBackend<D> {
    fn on_table_checksums(&mut self, body: &[u8]) {
        self.divergence.receive(body);
    }

    fn accepts_packet(&mut self, engine: &SqliteEngine<D>, frame: &[u8]) -> bool {
        let Some((from, snapshot)) = engine.replica().snapshot_in(frame) else {
            return true;
        };
        let index = snapshot.position().index.get();
        // Entries that were applied since the last sync are in the log, and then the replica needs no snapshot.
        let has_it = index <= engine.applied();
        if !has_it {
            self.held_snapshot = Some((from, index, frame.to_vec()));
        }
        has_it
    }
}

impl<D: Database> Backend<Sqlite<D>> for SqliteBackend<D> {
    fn before_turn(
        &mut self,
        engine: &mut SqliteEngine<D>,
        check: &mut ConsistencyCheck,
        now_ms: u64,
    ) -> Result<(), Stop> {
        self.step(engine, check, now_ms)
            .map_err(DatabaseError::into_stop)
    }

    fn after_turn(&mut self, engine: &SqliteEngine<D>, now_ms: u64) -> Result<(), Stop> {
        if now_ms >= self.committed_ms + COMMIT_MS || engine.machine().writer.flags().needs_commit {
            self.committed_ms = now_ms;
            if let Some(open) = self.committed(engine) {
                open.read_pool.interrupt_overdue();
                // During a copy, moved pages would only pile up in the WAL.
                if engine.is_current() && engine.machine().is_autocommit() && !open.wal.has_copy() {
                    self.shrinker.step(&engine.machine().writer, now_ms);
                }
            }
        }
        let writer = &engine.machine().writer;
        if let Some(checksums) = writer.checksum.take() {
            let _ = self
                .inbox
                .send(Input::Checksum(checksums.total, Default::default()));
            if writer.is_upgraded() {
                let servers: Vec<_> = engine.replica().servers().collect();
                self.divergence.record(checksums, &servers);
            }
        }
        writer
            .failure()
            .cloned()
            .map_or(Ok(()), |it| Err(it.into_stop()))
    }

    fn read(&mut self, engine: &SqliteEngine<D>, then: Callback) {
        let has_tables = engine.replicated().version() > 0 && !engine.is_rebuilding();
        match self.committed(engine).filter(|_| has_tables) {
            Some(open) => open.read_pool.read(then),
            None => self.pending_reads.push(then),
        }
    }

    fn resume_reads(&mut self, engine: &SqliteEngine<D>) {
        for then in std::mem::take(&mut self.pending_reads) {
            self.read(engine, then);
        }
    }

    fn save_snapshot(&mut self, engine: &mut SqliteEngine<D>, new: NewSnapshot) {
        let holds = |it: &OpenDatabase<D>| self.retention.holds(engine.replica(), &it.wal);
        let (holds, inbox) = (self.open.as_ref().is_none_or(holds), self.inbox.clone());
        let mut spool = Spool::new(self.store.clone());
        let bytes = marker(engine.replicated().membership()).unwrap_or_default();
        let spool = spool.write_all(&bytes).map(|()| spool);
        match self.committed(engine).filter(|_| !holds) {
            Some(open) => open.checkpoints.sync(move || {
                let encoded = EncodedSnapshot {
                    new,
                    spool,
                    version: 0,
                };
                let _ = inbox.send(Input::SnapshotEncoded(Box::new(encoded)));
            }),
            None => drop(engine.finish(Done::NotSaved(new))),
        }
    }

    /// Does nothing: the database is older than the snapshot, and [`step`](Self::step) detects that and fetches a copy.
    fn load_snapshot(&mut self, _: &SqliteEngine<D>, _: Snapshot, _: &Disk) {}

    fn export(&mut self, engine: &SqliteEngine<D>, _: LogPosition, export: Export) {
        if let Some(open) = self.committed(engine) {
            let _ = export
                .sender
                .send(Ok(Exported::Database(SnapshotSender::new(
                    open.wal.clone(),
                ))));
        }
    }

    fn idle_checksum(&mut self, engine: &SqliteEngine<D>) {
        let (writer, index, begun) = (&engine.machine().writer, engine.applied(), Instant::now());
        // A corrupt page must not stop an idle node: the page check reports it. No commands are uncommitted meanwhile,
        // because an error can roll back the transaction.
        if self.committed(engine).is_some()
            && let Some(scrub) = &writer.scrub
            && let Ok(Some(value)) = scrub.peek(&writer.connection)
        {
            let _ = self.inbox.send(Input::IdleChecksum(
                Checksum { index, value },
                begun.elapsed(),
            ));
        }
    }

    fn resync(
        &mut self,
        _: &mut SqliteEngine<D>,
        donor: NodeId,
        now_ms: u64,
    ) -> Poll<Result<(), String>> {
        if self.resync.is_none() {
            self.fetcher.restart(donor, now_ms);
            self.resync = Some(Poll::Pending);
        }
        self.resync
            .take_if(|it| it.is_ready())
            .unwrap_or(Poll::Pending)
    }

    fn add_problems(&self, problems: &mut Vec<Problem>) {
        problems.extend(self.finalizer.problems());
        self.divergence.add_problems(problems);
        if let Some(open) = &self.open {
            open.page_check.add_problems(self.id, problems);
        }
        let (damaged, trouble) = (self.fetcher.damaged().iter(), SENT_DAMAGED);
        problems.extend(damaged.map(|&node| Problem::Troubled { node, trouble }));
        problems.extend(self.other_libraries.iter().copied().map(library::problem));
        if self.lacks_donor {
            let (node, trouble) = (self.id, NO_DONOR);
            problems.push(Problem::Troubled { node, trouble });
        } else if let Some(node) = self.fetcher.donor() {
            problems.retain(|it| *it != Problem::NotJoined);
            problems.push(Problem::FetchingDatabase { node });
        }
        if self.copy_busy_until_ms.is_some() {
            problems.retain(|it| !matches!(it, Problem::MemberTakesNothing(_)));
        }
    }

    fn close(&mut self, engine: &mut SqliteEngine<D>) {
        self.fetcher.cancel();
        if let Some(open) = self.open.take() {
            open::seal(open, &self.files, engine);
        }
    }
}

/// Marks a new store as having a database. Refuses a leftover database, because the node would skip all commands up to its
/// index.
fn claim(store: &Path, files: &Files) -> Result<()> {
    if markers::has_database(store) {
        return Ok(());
    }
    let path = files.database();
    match path.try_exists()? {
        true => Err(DatabaseError::new(
            StopKind::MissingData,
            format!(
                "the database {} has no log: put the directory `store` back. If that is lost, keep the database, and run \
                 `raftbare-ctl doctor` at another node. Only if no member is left, `restore` the database into a new data directory",
                path.display()
            ),
        )),
        false => Ok(markers::mark_database(store)?),
    }
}
