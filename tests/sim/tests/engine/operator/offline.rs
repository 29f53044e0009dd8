//! Models of `raftbare-ctl backup`, `restore` and `recover` on simulated disks, with the refusals of the real commands.

use raftbare::replica::{Replica, ReplicaOptions, Snapshot, Stored};
use raftbare::{LogIndex, LogPosition, NodeId};
use raftbare_service::engine::{Member, MemberState, member_entry, membership_in_log};
use raftbare_service::witness::Frame;
use raftbare_sim::service::cluster::{Disk, SEAT, WITNESS};

use super::coverage::Check;
use super::data_checks::History;
use super::world::{BOARD, World};

#[derive(Clone)]
pub(super) struct Backup {
    position: LogPosition,
    bytes: Vec<u8>,
    history: usize,
}

pub(super) fn open(id: u64, disk: &Disk) -> Replica<Vec<u8>> {
    let start = disk.stored().fitting_start();
    Replica::restart(
        NodeId::new(id),
        ReplicaOptions::default(),
        disk.stored(),
        start,
    )
    .expect("a sound store")
}

/// Makes node `id` the only voter, and appends these members, each a node ID and a store ID.
fn rewrite(
    id: u64,
    disk: &mut Disk,
    stored: Stored<Vec<u8>>,
    standing: MemberState,
    members: &[(u64, u64)],
) {
    let others = Vec::from_iter(
        members
            .iter()
            .filter(|it| it.0 != id)
            .map(|it| NodeId::new(it.0)),
    );
    let mut options = ReplicaOptions::default();
    options.max_uncommitted = u64::MAX;
    let mut replica =
        Replica::recover(NodeId::new(id), options, stored, &others).expect("these are the others");
    for &(id, store) in members {
        let entry = member_entry(Member {
            id,
            address: String::new(),
            store,
            standing,
        });
        replica
            .propose(entry.expect("a vector has room"))
            .expect("it leads");
    }
    while let Some(batch) = replica.next_batch() {
        disk.store(&batch);
        replica.persisted(batch).for_each(drop);
    }
}

impl World {
    pub(super) fn take_backup(&mut self, machine: usize) -> bool {
        let read = self.begin_read(machine);
        let serves = self.finish(&[read], 2_000)[0];
        let Some(engine) = self.engine(machine).filter(|it| serves && it.is_current()) else {
            return false;
        };
        let (term, index) = (
            engine.replica().node().current_term(),
            LogIndex::new(engine.applied()),
        );
        self.backup = Some(Backup {
            position: LogPosition { term, index },
            bytes: self.cluster.backup(self.id(machine)),
            history: self.history(machine).expect("it runs"),
        });
        true
    }

    /// Restores the last backup into a new data directory, and starts the node with it.
    pub(super) fn restore(&mut self, machine: usize) {
        self.kill(machine);
        let Backup {
            position,
            bytes,
            history,
        } = self.backup.clone().expect("each run begins with a backup");
        let (id, origin) = (self.id(machine), self.histories.len());
        let volume = self.new_volume(origin);
        let (mut disk, mut stored) = (Disk::default(), Stored::default());
        stored.snapshot = Some(Snapshot::for_new_cluster(position, NodeId::new(id), &bytes));
        (stored.current_term, disk.snapshot) = (position.term, bytes);
        rewrite(
            id,
            &mut disk,
            stored,
            MemberState::Member,
            &[(id, volume.store)],
        );
        let writes = self.histories[history].writes_on(id, &disk);
        self.histories.push(History {
            writes,
            origin,
            ..History::default()
        });
        self.binary_checks.on_restore(&disk.snapshot);
        *self.disk(machine) = disk;
        self.machines[machine].volume = Some(volume);
        self.start(machine);
    }

    /// Recovers a stopped node, and starts it.
    pub(super) fn recover(
        &mut self,
        machine: usize,
        without_witness: bool,
    ) -> Result<(), &'static str> {
        let (id, old) = (
            self.id(machine),
            self.history(machine).ok_or("it has no store")?,
        );
        let replica = open(id, self.disk(machine));
        let membership = membership_in_log(&replica, &self.disk(machine).snapshot);
        let others = replica.node().peers().map(NodeId::get);
        let others =
            Vec::from_iter(others.map(|id| (id, membership.get(id).map_or(0, |it| it.store))));
        if !replica.node().config().contains(NodeId::new(id)) || others.is_empty() {
            return Err("it is not a member, or is the only one");
        }
        if self
            .servers()
            .any(|it| self.reaches(machine, it) && others.contains(&(self.id(it), self.store(it))))
        {
            return Err("another member is running");
        }
        if others.contains(&(WITNESS, SEAT.store)) && !without_witness {
            self.dismiss_witness(machine)?;
            // A node that is out of date cannot fence a cluster whose members have changed.
            if self.machines.iter().all(|it| !it.joins) {
                self.histories[old].fenced_ms = Some(self.cluster.now_ms);
                self.checked.insert(Check::Fence);
            }
        }
        let writes = self.histories[old].writes_on(id, &self.cluster.hosts[&id].disk);
        let stored = self.disk(machine).stored();
        rewrite(
            id,
            self.disk(machine),
            stored,
            MemberState::Removed,
            &others,
        );
        self.wanted = self.histories.len();
        self.histories.push(History {
            writes,
            origin: self.histories[old].origin,
            ..History::default()
        });
        self.machines[machine]
            .volume
            .as_mut()
            .expect("it has a store")
            .history = self.wanted;
        self.start(machine);
        Ok(())
    }

    fn dismiss_witness(&mut self, machine: usize) -> Result<(), &'static str> {
        let id = self.id(machine);
        if !self.reaches(machine, BOARD) {
            return Err("the witness does not answer");
        }
        if self.keeps_planted_grant() {
            return Ok(());
        }
        self.cluster
            .send(id, WITNESS, Frame::dismissal(SEAT.store, id));
        self.wait_for(5_000, |it| it.cluster.board.has_left);
        let is_own = self.cluster.board.record().dismissed_by() == Some(id);
        is_own.then_some(()).ok_or("another server was recovered")
    }
}
