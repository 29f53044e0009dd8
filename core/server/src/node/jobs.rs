//! Dispatches the engine's I/O jobs to the disk thread and to the backend.

use std::io::{self, ErrorKind};

use raftbare_service::StateMachine;
use raftbare_service::engine::{Done, Job};

use super::Node;
use crate::Stop;
use crate::inbox::{EncodedSnapshot, Purpose};
use crate::storage::disk::Task;
use crate::storage::open::failure;

impl<M: StateMachine + Send> Node<M> {
    pub(super) fn start_jobs(&mut self) {
        while let Some(job) = self.engine.next_job() {
            match job {
                Job::Store(batch) => self.disk.begin(Task::Store(batch)),
                Job::SendChunk(..) if self.control.consistency_check_mut().withhold_snapshot() => {}
                Job::SendChunk(to, chunk) => self.disk.begin(Task::SendChunk(to, chunk)),
                Job::SaveCopy(new) | Job::Save(new, _) => {
                    self.backend
                        .save_snapshot(&mut self.engine, new, &self.disk);
                }
                Job::Load(snapshot) => {
                    self.backend
                        .load_snapshot(&self.engine, snapshot, &self.disk);
                }
            }
        }
    }

    /// Hands a snapshot that the backend has serialized to the disk thread, unless it cannot be decoded, or would rule out a
    /// rollback early.
    pub(super) fn save(&mut self, encoded: EncodedSnapshot) -> Result<(), Stop> {
        let EncodedSnapshot {
            new,
            spool,
            version,
        } = encoded;
        let spool = match spool {
            Ok(spool) => spool,
            // The backend reports the defect, and holds further snapshots.
            Err(error) if error.kind() == ErrorKind::InvalidData => {
                self.disk.begin(Task::DiscardSnapshot);
                self.engine.reject_snapshot(new);
                return Ok(());
            }
            Err(error) => return Err(failure(error)),
        };
        if self.engine.accept_snapshot(version) {
            self.disk.begin(Task::Save(new, spool));
        } else {
            // The last close of a removed file frees its blocks, which is too slow for this thread.
            drop(spool);
            self.disk.begin(Task::DiscardSnapshot);
            self.engine.finish(Done::NotSaved(new));
        }
        Ok(())
    }

    /// Starts the queued backups and state transfers once the state has caught up, or fails them if apply is halted.
    pub(super) fn start_exports(&mut self) {
        let (engine, replica) = (&self.engine, self.engine.replica());
        // After a restart, a database is ahead of the commit index until a new entry is committed, which can need the member
        // that asks for the copy. Such a state has only committed entries, and a leader's log has all that follow.
        let leads_ahead = replica.node().role().is_leader()
            && engine.stall().is_none()
            && engine.applied() > replica.delivered_index().get();
        let can_export = engine.is_current() || leads_ahead;
        let is_decided = can_export || engine.stall().is_some();
        while let Some(export) = self.exports.pop_if(|_| is_decided) {
            let log = replica.node().log();
            match log.get_position_and_config(replica.delivered_index()) {
                _ if export.purpose != Purpose::Backup
                    && self.control.consistency_check().diverged_at().is_some() =>
                {
                    let error = io::Error::other("this node has diverged from the majority");
                    let _ = export.sender.send(Err(error));
                }
                Some((end, _)) if can_export => self.backend.export(engine, end, export),
                _ => {
                    let error = io::Error::other("this node applies no commands: see its status");
                    let _ = export.sender.send(Err(error));
                }
            }
        }
    }
}
