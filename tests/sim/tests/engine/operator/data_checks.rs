//! The checks that no acknowledged write is lost, and that the doctor reports a split brain.

use std::collections::{BTreeMap, BTreeSet};

use raftbare_server::doctor::{Answer, Diagnosis, Observation};
use raftbare_service::engine::command_in;
use raftbare_sim::service::cluster::Disk;

use super::coverage::Check;
use super::ledger::{number_in, numbers_in};
use super::offline::open;
use super::world::{World, machine_at};

/// The life of one cluster. `recover` and `restore` each begin a new history.
#[derive(Default)]
pub(super) struct History {
    /// The acknowledged writes, each with its log index and the time of its response.
    pub(super) writes: BTreeMap<u16, (u64, u64)>,
    /// The history whose cluster ID this history has.
    pub(super) origin: usize,
    /// When `recover` dismissed the witness, and so took the quorum away.
    pub(super) fenced_ms: Option<u64>,
    /// The writes that an operator has given up with `skip`.
    pub(super) skipped: BTreeSet<u16>,
}

impl History {
    /// Returns the acknowledged writes of which this disk has a copy.
    pub(super) fn writes_on(&self, id: u64, disk: &Disk) -> BTreeMap<u16, (u64, u64)> {
        let (replica, in_snapshot) = (open(id, disk), numbers_in(&disk.snapshot));
        let entries = replica.node().log().entries().iter_with_positions();
        let in_log = BTreeSet::from_iter(entries.filter_map(|(at, _)| {
            Some((
                number_in(command_in(replica.payload(at)?)?)?,
                at.index.get(),
            ))
        }));
        let mut writes = self.writes.clone();
        writes.retain(|number, it| {
            !self.skipped.contains(number)
                && (in_snapshot.contains(number) || in_log.contains(&(*number, it.0)))
        });
        writes
    }
}

impl World {
    fn serving_history(&self, machine: usize, began_ms: u64) -> usize {
        let history = self.history(machine).expect("it runs");
        let is_fenced = self.histories[history]
            .fenced_ms
            .is_some_and(|it| it < began_ms);
        assert!(
            !is_fenced,
            "m{machine} serves although its cluster was fenced"
        );
        history
    }

    pub(super) fn check_write(&mut self, machine: usize, number: u16, index: u64, began_ms: u64) {
        let history = self.serving_history(machine, began_ms);
        self.histories[history]
            .writes
            .insert(number, (index, self.cluster.now_ms));
    }

    pub(super) fn check_read(&self, machine: usize, began_ms: u64) {
        let history = &self.histories[self.serving_history(machine, began_ms)];
        let numbers = &self.engine(machine).expect("it runs").machine().numbers;
        for (number, &(index, at_ms)) in &history.writes {
            assert!(
                at_ms > began_ms || numbers.contains(number) || history.skipped.contains(number),
                "m{machine} lacks the acknowledged write at index {index}"
            );
        }
    }

    /// Returns the acknowledged writes of the wanted cluster that are on these machines.
    pub(super) fn copies(&self, machines: impl IntoIterator<Item = usize>) -> BTreeSet<u16> {
        let history = &self.histories[self.wanted];
        let writes = |it| {
            Some(
                history
                    .writes_on(self.id(it), self.wanted_disk(it)?)
                    .into_keys(),
            )
        };
        machines.into_iter().filter_map(writes).flatten().collect()
    }

    /// Returns this machine's volume of the wanted cluster, mounted or not.
    pub(super) fn wanted_disk(&self, machine: usize) -> Option<&Disk> {
        match &self.machines[machine].unmounted {
            _ if self.is_wanted(machine) => Some(&self.cluster.hosts[&self.id(machine)].disk),
            Some((volume, disk)) if volume.history == self.wanted => Some(disk),
            _ => None,
        }
    }

    /// A directory that is moved aside counts as wiped, because no remedy brings it back.
    pub(super) fn check_wipe(&self, machine: usize) {
        let others = self.copies(self.servers().filter(|it| *it != machine));
        assert!(
            self.copies([machine]).is_subset(&others),
            "a remedy wipes m{machine}, which has the last copy of a write"
        );
    }

    /// Even with the data-loss flag, the doctor gives up no write that has survived, except on a diverged node.
    pub(super) fn check_survivor(&self, machine: usize) {
        let sound = self
            .servers()
            .filter(|it| Some(self.id(*it)) != self.binary_checks.odd_node);
        assert!(
            self.copies(sound).is_subset(&self.copies([machine])),
            "m{machine} is not the best survivor"
        );
    }

    /// A node that `recover` has left behind may be reported as removed instead, unless it still serves.
    pub(super) fn check_split(
        &mut self,
        observations: &[Observation],
        serves: &[bool],
        diagnosis: &Diagnosis,
    ) {
        let with_data = observations
            .iter()
            .filter(|it| matches!(&it.answer, Answer::Server(view) if !view.members.is_empty()));
        let machines = with_data.filter_map(|it| machine_at(&it.address));
        let reached =
            Vec::from_iter(machines.filter_map(|it| Some((self.history(it)?, serves[it]))));
        let pairs = reached
            .iter()
            .flat_map(|a| reached.iter().map(move |b| (a, b)));
        let apart = Vec::from_iter(pairs.filter(|(a, b)| a.0 < b.0));
        let origin = |it: usize| self.histories[it].origin;
        let is_reported = diagnosis.causes.iter().any(|it| it.kind == "two_clusters");
        if apart
            .iter()
            .any(|(old, new)| origin(old.0) != origin(new.0) || old.1)
        {
            self.checked.insert(Check::TwoClusters);
            assert!(
                is_reported,
                "the doctor reaches two clusters, and does not say so"
            );
        }
        assert!(
            !(is_reported && apart.is_empty()),
            "the doctor takes one cluster for two"
        );
    }
}
