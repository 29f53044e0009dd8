//! Decides when a node needs a copy of the database and from whom, and installs that copy.

use std::task::Poll;

use raftbare::NodeId;
use raftbare_service::engine::ConsistencyCheck;

use super::SqliteBackend;
use crate::StopKind;
use crate::backend::sqlite::catch_up::Progress;
use crate::backend::sqlite::database::Database;
use crate::backend::sqlite::fetch_snapshot::Outcome;
use crate::backend::sqlite::open::{self, OpenDatabase, SqliteEngine};
use crate::inbox::Input;
use crate::storage::database::backlog::Backlog;
use crate::storage::database::error::{DatabaseError, Result};
use crate::util::progress::LongWork;

impl<D: Database> SqliteBackend<D> {
    /// Installs a copy that has arrived, and fetches one if needed. Returns whether the database is older than a snapshot.
    pub(super) fn step_copies(
        &mut self,
        engine: &mut SqliteEngine<D>,
        check: &mut ConsistencyCheck,
        now_ms: u64,
    ) -> Result<bool> {
        let snapshot_index = engine
            .replica()
            .node()
            .log()
            .snapshot_position()
            .index
            .get();
        // An operator can put the real database back at any time, and SQLite would apply this WAL to that file.
        if let Some(open) = &self.open
            && engine.applied() == 0
            && snapshot_index > 0
            && !self.is_wal_truncated
        {
            self.is_wal_truncated = open.wal.truncate()?;
        }
        if self.resync == Some(Poll::Pending) {
            self.resync = Some(self.step_resync(engine, snapshot_index, now_ms)?);
        } else {
            self.finish_transfer(engine, snapshot_index, now_ms)?;
        }
        if let Some(open) = &mut self.open {
            self.catch_up.release_marker(engine, open, now_ms)?;
        }
        let mut donors = self.donors(engine, check, snapshot_index)?;
        donors.retain(|id| !check.has_diverged(*id));
        let node = engine.replica().node();
        if node.leader_id().is_some() {
            self.fetcher.record_leader(node.current_term());
        }
        if self.resync != Some(Poll::Pending) {
            let wants_log = self.catch_up.needs_copy_from().is_some();
            self.fetcher.begin(&donors, wants_log, now_ms);
        }
        if self.fetcher.source().is_some() {
            check.expect_copy(engine.applied() + 1);
        }
        let needed = self.catch_up.needed_index().max(snapshot_index);
        let needs_copy = engine.applied() < needed;
        if needs_copy || !donors.is_empty() {
            let at_donor = self.source().map_or(0, |(_, it)| it.waiting_at_donor());
            let here = self.catch_up.unapplied_bytes();
            self.lag_diagnosis.record_waiting(at_donor, here, now_ms);
        } else {
            self.lag_diagnosis.clear();
        }
        // Without a leader, the reports prove nothing. But this node must not pass for a copy of the data between two attempts.
        let is_alone =
            engine.replica().node().leader_id().is_none() && self.fetcher.source().is_none();
        self.lacks_donor = needs_copy
            && self.catch_up.source().is_none()
            && (is_alone || donors.is_empty() || engine.lacks_donor(needed));
        Ok(needs_copy)
    }

    /// Returns the member whose database or whose entries are arriving, and the backlog of that transfer.
    pub(super) fn source(&self) -> Option<(NodeId, &Backlog)> {
        self.fetcher.source().or(self.catch_up.source())
    }

    pub(super) fn apply_backlog(
        &mut self,
        engine: &mut SqliteEngine<D>,
        now_ms: u64,
    ) -> Result<()> {
        match self.catch_up.apply(engine, now_ms)? {
            Progress::Idle => {}
            Progress::HasMore => drop(self.inbox.send(Input::WakeBackend)),
            Progress::Exhausted { donor, limit } => self.lag_diagnosis.record_failure(donor, limit),
        }
        Ok(())
    }

    /// Replaces the database if a copy has arrived.
    fn finish_transfer(
        &mut self,
        engine: &mut SqliteEngine<D>,
        snapshot_index: u64,
        now_ms: u64,
    ) -> Result<()> {
        let too_old = engine.applied().max(snapshot_index.saturating_sub(1));
        match self.fetcher.poll(too_old, now_ms)? {
            Some(Outcome::Fetched { from, backlog }) => {
                self.replace(engine)?;
                self.catch_up.follow(from, backlog);
            }
            Some(Outcome::Failed { from, limit }) if limit.is_some() => {
                self.lag_diagnosis.record_failure(from, limit);
            }
            Some(Outcome::Failed { .. }) | None => {}
        }
        Ok(())
    }

    /// Replaces the database once the copy for a resync has arrived. The log supplies the commands that the copy lacks.
    fn step_resync(
        &mut self,
        engine: &mut SqliteEngine<D>,
        snapshot_index: u64,
        now_ms: u64,
    ) -> Result<Poll<Result<(), String>>> {
        let failed = |reason: &str| Poll::Ready(Err(reason.to_owned()));
        Ok(
            match self.fetcher.poll(snapshot_index.saturating_sub(1), now_ms) {
                Ok(Some(Outcome::Fetched { .. })) => {
                    self.replace(engine)?;
                    Poll::Ready(Ok(()))
                }
                Ok(Some(Outcome::Failed {
                    limit: Some(limit), ..
                })) => failed(limit.reason()),
                Ok(None) if self.fetcher.source().is_some() => Poll::Pending,
                Ok(_) => failed("the log has the reason"),
                Err(error) => failed(&error.to_string()),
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
        let leader = self.catch_up.needs_copy_from();
        let mut donors: Vec<_> = leader.into_iter().chain(check.donors(engine)).collect();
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
        if leader.is_some() && !self.fetcher.damaged().is_empty() {
            // Only the leader offers a snapshot, but the database of a follower can reach its index, too.
            let others = engine.replica().servers().filter(|it| !donors.contains(it));
            donors.extend(others.collect::<Vec<_>>());
        }
        Ok(donors)
    }

    /// Replaces the database with the staged copy, and resumes from that copy.
    fn replace(&mut self, engine: &mut SqliteEngine<D>) -> Result<()> {
        let _work = LongWork::begin();
        self.donor.end_feeds();
        open::take_writer(engine);
        self.pending_reads
            .extend(self.open.take().into_iter().flat_map(OpenDatabase::close));
        self.files.replace()?;
        self.open = Some(OpenDatabase::start(
            &self.files,
            engine,
            self.inbox.clone(),
            false,
        )?);
        engine.set_paused(false);
        Ok(())
    }
}
