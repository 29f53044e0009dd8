//! Hands the jobs of the engine to the disk and to the second copy of the state.

use std::io::{self, ErrorKind, Write as _};
use std::sync::mpsc::channel;

use raftbare::replica::NewSnapshot;
use raftbare_service::StateMachine;
use raftbare_service::engine::{self, Done, Job};

use super::Node;
use crate::Stop;
use crate::input::{Export, Input};
use crate::internal::disk::Task;
use crate::internal::spool::Spool;
use crate::opening::failure;

impl<M: StateMachine + Send> Node<M> {
    pub(super) fn begin_jobs(&mut self) -> Result<(), Stop> {
        while let Some(job) = self.engine.next_job() {
            match job {
                Job::Store(batch) => self.disk.begin(Task::Store(batch)),
                Job::SendChunk(to, chunk) => self.disk.begin(Task::SendChunk(to, chunk)),
                Job::SaveCopy(new) => {
                    self.copy.save(&self.engine, false, |spool| {
                        Some(Input::Spooled(Box::new((new, spool))))
                    });
                }
                Job::Save(new, bytes) => {
                    let mut spool = self.copy.new_spool();
                    self.save(new, spool.write_all(&bytes).map(|()| spool))?;
                }
                Job::Load(snapshot) => {
                    let ((sender, spool), index) = (channel(), snapshot.position().index.get());
                    self.disk
                        .begin(Task::Load(snapshot.clone(), self.copy.new_spool(), sender));
                    let then = |state| Input::Done(Box::new(Ok(Done::Decoded(snapshot, state))));
                    self.copy.load(index, move || spool.recv().ok(), then);
                }
            }
        }
        Ok(())
    }

    pub(super) fn save(&self, new: NewSnapshot, spool: io::Result<Spool>) -> Result<(), Stop> {
        let spool = spool.map_err(|error| match error.kind() {
            ErrorKind::InvalidData => Stop::of_engine(engine::Stop::UnreadableSnapshot),
            _ => Stop::store(failure(&error.into())),
        })?;
        self.disk.begin(Task::Save(new, spool));
        Ok(())
    }

    /// Begins backups and transfers, once the state is current.
    pub(super) fn begin_exports(&mut self) {
        let replica = self.engine.replica();
        while let Some(Export {
            is_for_new_cluster,
            sender,
        }) = self
            .exports
            .pop_if(|_| self.engine.is_current() || self.engine.stall().is_some())
        {
            let end = replica
                .node()
                .log()
                .get_position_and_config(replica.applied());
            let Some((end, _)) = end.filter(|_| self.engine.is_current()) else {
                let _ = sender.send(Err(io::Error::other(
                    "this node applies no commands: see its status",
                )));
                continue;
            };
            self.copy
                .save(&self.engine, is_for_new_cluster, move |spool| {
                    let _ = sender.send(spool.map(|it| (end, it)));
                    None
                });
        }
    }
}
