//! The checks that a rollback works until the version is finalized, and that a state that is known to be odd does not spread.

use std::collections::BTreeMap;

use raftbare_service::engine::version_in_snapshot;
use raftbare_sim::service::cluster::{Binary, Process};

use super::coverage::Check;
use super::ledger::{Ledger, is_odd_in};
use super::world::World;

#[derive(Default)]
pub(super) struct BinaryChecks {
    /// The highest version that any node has finalized.
    finalized: u32,
    /// The highest version that a person has ordered to be finalized.
    pub(super) ordered: u32,
    /// The highest version whose rollback window has ended without `downgrade`: at the limit of a log, or by a restore.
    closed: u32,
    /// By node ID and version: an index that the node had applied before, and has not yet reached with that version.
    unproven: BTreeMap<(u64, u32), u64>,
    pub(super) odd_node: Option<u64>,
    /// Since the odd node alone has had its state, and has known that: its history, and the nodes with the right state.
    known_odd: Option<(usize, Vec<u64>)>,
}

impl BinaryChecks {
    pub(super) fn on_restore(&mut self, snapshot: &[u8]) {
        self.closed = self
            .closed
            .max(version_in_snapshot(snapshot).expect("a snapshot"));
    }
}

impl World {
    pub(super) fn before_install(&mut self, machine: usize, new: Binary) {
        let (id, old) = (self.id(machine), self.config(machine).binary.version);
        if new.version < old && self.binary_checks.finalized.max(self.binary_checks.closed) < old {
            self.checked.insert(Check::Rollback);
        }
        if new.version > old {
            let applied = self
                .engine(machine)
                .map_or(0, raftbare_service::engine::Engine::applied);
            self.binary_checks
                .unproven
                .entry((id, new.version))
                .or_insert(applied);
        }
    }

    /// Call this after each turn.
    pub(super) fn check_binary(&mut self, machine: usize) {
        let id = self.id(machine);
        let (host, checks) = (&self.cluster.hosts[&id], &mut self.binary_checks);
        let (engine, own) = (
            &host.process.as_ref().expect("it runs").engine,
            host.config.binary.version,
        );
        if own <= checks.finalized {
            return;
        }
        for (_, index) in checks
            .unproven
            .range_mut((id, 0)..=(id, own))
            .filter(|it| *it.1 <= engine.applied())
        {
            *index = 0;
        }
        let (node, version) = (engine.replica().node(), engine.replicated().version());
        if version > checks.finalized {
            checks.finalized = version;
            assert!(
                !self.setup.holds || version <= checks.ordered,
                "version {version} is finalized although it is held"
            );
            // The indexes of different histories cannot be compared.
            for voter in node
                .config()
                .voters
                .iter()
                .filter(|_| self.histories.len() == 1)
            {
                let is_proven = checks
                    .unproven
                    .get(&(voter.get(), version))
                    .is_none_or(|it| *it == 0);
                assert!(
                    is_proven,
                    "version {version} is finalized before node {voter} has applied its log with it"
                );
                self.checked.insert(Check::Finalization);
            }
        }
        if !self.setup.downgrades && node.log().entries().len() as u64 >= self.setup.snapshot_after
        {
            checks.closed = checks.closed.max(own);
        }
    }

    /// The old binary must be able to read every stored snapshot.
    pub(super) fn check_snapshots(&self) {
        let allowed = self.binary_checks.finalized.max(self.binary_checks.closed);
        for (id, host) in self
            .cluster
            .hosts
            .iter()
            .filter(|_| allowed < self.release.version)
        {
            let version = version_in_snapshot(&host.disk.snapshot).unwrap_or(0);
            assert!(
                version <= allowed,
                "node {id} cannot roll back, although version {version} is not finalized"
            );
        }
    }

    /// The odd state may only spread once no node of the majority is left.
    pub(super) fn check_odd_state(&mut self) {
        let Some(odd) = self.binary_checks.odd_node else {
            return;
        };
        // After a panic, the node can adopt the right state, which ends its verdict. If it restarts before its next
        // snapshot, it diverges anew.
        let has_adopted = |it: &Process<Ledger>| {
            it.panic.is_some()
                && !it.has_diverged()
                && it.engine.is_current()
                && !it.engine.machine().is_odd
        };
        if self.cluster.running(odd).is_some_and(has_adopted) {
            self.binary_checks.known_odd = None;
        }
        let others = self.servers_where(|it| self.id(it) != odd && self.is_wanted(it));
        let is_odd = |it| {
            self.engine(it).is_some_and(|it| it.machine().is_odd)
                || is_odd_in(&self.cluster.hosts[&self.id(it)].disk.snapshot)
        };
        let has_spread = others.iter().any(|it| is_odd(*it));
        if let Some((history, majority)) = &self.binary_checks.known_odd {
            let applies =
                *history == self.wanted && others.iter().any(|it| majority.contains(&self.id(*it)));
            assert!(
                !(applies && has_spread),
                "the state of node {odd} has spread, although it was known to be odd"
            );
        } else if !has_spread
            && self.machine_of(odd).is_some_and(|it| self.is_wanted(it))
            && self.cluster.running(odd).is_some_and(Process::has_diverged)
        {
            self.binary_checks.known_odd =
                Some((self.wanted, others.iter().map(|it| self.id(*it)).collect()));
            self.checked.insert(Check::OddState);
            self.tell(format_args!("node {odd} knows that it has diverged"));
        }
    }
}
