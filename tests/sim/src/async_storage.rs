//! A server whose node continues while its disk writes (thesis §10.2.1): [`AsyncStorageServer`].

use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;
use core::mem;

use raftbare::{LogIndex, LogPosition, Node, NodeId, NodeOptions, ReadStatus, StableLeadership};

use crate::integration::{Content, DiskWork, Durable, Effect, Integration, Read};
use crate::options::Options;
use crate::random::{Random, mix};
pub use crate::server::AsyncStorageFlaw;
use crate::server::{Payload, Server};
use crate::simulation::Simulation;
use crate::state::State;
use crate::violation::Violation;
use crate::write::Report;

/// The simulator's server with an asynchronous disk. Writes wait in a queue. Each write is reported some time after it
/// completes, alone or together with later writes, once or twice.
///
/// With [perturbations](Simulation::take_liberties), a snapshot can overtake the pending writes, and the report of one write
/// can come long after that of a later write of the other kind.
#[derive(Debug, Clone)]
pub struct AsyncStorageServer {
    server: Server,
    options: NodeOptions,
    /// The source of randomness of this disk.
    random: Random,
    is_disk_busy: bool,
    /// Something was stored that the checker has not seen.
    has_stored: bool,
    /// The error in a write, if there is one.
    write_error: Option<&'static str>,
    /// A write takes up to this long, in microseconds.
    max_write_us: u64,
    is_perturbed: bool,
    /// A completed write was not reported, so the disk's work is not finished.
    has_delayed_report: bool,
}

impl AsyncStorageServer {
    /// Creates a new server. Unless the options enable asynchronous storage, its disk is synchronous.
    #[must_use]
    pub fn new(
        id: NodeId,
        seed: u64,
        options: NodeOptions,
        flaw: Option<AsyncStorageFlaw>,
    ) -> Self {
        let mut random = Random::new(mix(seed ^ mix(id.get())));
        let max_write_us = random.between(100, 60_000);
        let mut this = Self {
            server: Server::new(id, None).with_async_storage_flaw(flaw),
            options,
            random,
            is_disk_busy: false,
            has_stored: false,
            write_error: None,
            max_write_us,
            is_perturbed: false,
            has_delayed_report: false,
        };
        this.set_node_options(options);
        this
    }

    /// The server, with its durable data and its pending writes.
    #[must_use]
    pub fn server(&self) -> &Server {
        &self.server
    }

    /// Returns whether to deviate from the usual order now. Without perturbations, it draws no random number, so that saved
    /// seeds keep their runs.
    fn should_perturb(&mut self) -> bool {
        self.is_perturbed && self.random.chance(300)
    }

    /// Completes the oldest pending write, or several at once.
    fn finish_writes(&mut self) -> Result<(), &'static str> {
        if mem::take(&mut self.has_delayed_report) || self.random.chance(100) {
            // Repeats the last report while a newer write is pending.
            let newest: Vec<_> = self.server.newest_reports().collect();
            newest.into_iter().for_each(|it| self.server.report(it));
        }
        let waiting = self.server.waiting_writes().len() as u64;
        let count = if self.random.chance(600) {
            1
        } else {
            self.random.between(1, waiting.max(1))
        };
        let mut hard_state = None;
        let mut log = None;
        for _ in 0..count {
            let Some(write) = self.server.write_next()? else {
                break;
            };
            self.has_stored = true;
            match write.report() {
                // All earlier writes are reported before a snapshot, so the node sees them in the order of the disk.
                None => self.report(hard_state.take(), log.take()),
                Some(report @ Report::HardState(..)) => hard_state = Some(report),
                Some(report @ Report::Log(_)) => {
                    log = Some(report);
                    if self.random.chance(500) {
                        self.server.report(report);
                    }
                }
            }
        }
        self.report(hard_state, log);
        Ok(())
    }

    /// Reports the last write of each kind, which covers all earlier writes. The reports come in any order, once or twice.
    fn report(&mut self, hard_state: Option<Report>, log: Option<Report>) {
        let mut reports = [hard_state, log];
        if self.random.chance(500) {
            reports.reverse();
        }
        for report in reports.into_iter().flatten() {
            if self.should_perturb() {
                self.has_delayed_report = true;
                continue;
            }
            self.server.report(report);
            let is_duplicated = self.random.chance(100);
            if is_duplicated {
                self.server.report(report);
            }
        }
    }
}

/// A simulation with such servers. With every other seed, they have stable leadership.
#[must_use]
pub fn world(
    seed: u64,
    options: Options,
    flaw: Option<AsyncStorageFlaw>,
) -> Simulation<AsyncStorageServer> {
    let mut node_options = NodeOptions::default();
    node_options.asynchronous_storage = true;
    if seed.is_multiple_of(2) {
        node_options.stable_leadership = Some(StableLeadership::default());
    }
    Simulation::with_integration(seed, options, |id| {
        AsyncStorageServer::new(id, seed, node_options, flaw)
    })
}

/// A simulation in which each server has random options, and leaders transfer leadership.
#[must_use]
pub fn mixed_world(seed: u64) -> Simulation<AsyncStorageServer> {
    let mut random = Random::new(!seed);
    let (options, _) = Options::with_random_faults_and_nodes(&mut random);
    Simulation::with_integration(seed, options, |id| {
        let (_, mut options) = Options::with_random_faults_and_nodes(&mut random);
        options.asynchronous_storage = random.chance(500);
        AsyncStorageServer::new(id, seed, options, None)
    })
}

impl Integration for AsyncStorageServer {
    type Packet = Box<Payload>;

    fn node(&self) -> Option<&Node> {
        self.server.node.as_ref()
    }

    fn node_mut(&mut self) -> Option<&mut Node> {
        self.server.node.as_mut()
    }

    fn set_node_options(&mut self, options: NodeOptions) {
        // The kind of storage belongs to the server, so the caller cannot change it.
        let asynchronous_storage = self.options.asynchronous_storage;
        self.options = options;
        self.options.asynchronous_storage = asynchronous_storage;
        if let Some(node) = &mut self.server.node {
            node.set_options(self.options);
        }
    }

    fn receive(&mut self, packet: Box<Payload>) {
        match *packet {
            Payload::Snapshot(snapshot) if self.should_perturb() => self.server.install(snapshot),
            _ => Integration::receive(&mut self.server, packet),
        }
    }

    fn propose(&mut self, command: u64) -> LogPosition {
        self.server.propose(command)
    }

    fn next_effect(&mut self) -> Option<Effect<Box<Payload>>> {
        if let Some(what) = self.write_error {
            return Some(Effect::Failed(Violation {
                property: "What is written fits",
                detail: format!("{}: {what}", self.server.id),
            }));
        }
        if mem::take(&mut self.has_stored) {
            return Some(Effect::Stored);
        }
        self.server.next_effect()
    }

    fn disk_work(&mut self) -> DiskWork {
        if self.server.waiting_writes().len() == 0 && !self.has_delayed_report {
            return DiskWork::None;
        }
        if self.is_disk_busy {
            return DiskWork::GoesOn;
        }
        self.is_disk_busy = true;
        DiskWork::Begins(self.random.between(1, self.max_write_us))
    }

    fn finish_disk_work(&mut self) {
        self.is_disk_busy = false;
        self.write_error = self.finish_writes().err();
    }

    fn apply_next(&mut self) -> Result<bool, &'static str> {
        self.server.apply_next()
    }

    fn lose_power(&mut self, random: &mut Random) {
        if !self.options.asynchronous_storage {
            return Integration::lose_power(&mut self.server, random);
        }
        let waiting = self.server.waiting_writes().len() as u64;
        let count = random.below(waiting + 1) as usize;
        let torn_after = random.chance(300).then(|| random.below(8) as usize);
        self.server.crash_within_writes(count, torn_after);
        self.is_disk_busy = false;
        self.has_stored = false;
        self.has_delayed_report = false;
    }

    fn restart(&mut self) {
        self.server.restart();
        self.set_node_options(self.options);
    }

    fn durable(&self) -> Durable<'_> {
        self.server.disk.durable()
    }

    fn command(&self, position: LogPosition) -> Option<u64> {
        self.server.commands.get(position)
    }

    fn state(&self) -> State {
        self.server.state
    }

    fn content(packet: &Box<Payload>) -> Content<'_> {
        Server::content(packet)
    }

    fn take_snapshot(&mut self) {
        self.server.take_snapshot();
    }

    fn snapshot(&self) -> Option<Box<Payload>> {
        self.server.snapshot()
    }

    fn take_liberties(&mut self) {
        self.is_perturbed = true;
    }

    fn calm_down(&mut self) {
        self.is_perturbed = false;
    }

    fn cut(&self, packet: &mut Box<Payload>, len: usize) {
        self.server.cut(packet, len);
    }

    fn commit_index(&self) -> LogIndex {
        self.server.commit_index()
    }

    fn read_status(&self, read: &Read) -> ReadStatus {
        self.server.read_status(read)
    }
}
