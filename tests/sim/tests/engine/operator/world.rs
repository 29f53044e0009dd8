//! [`World`]: machines with their volumes and processes. A machine keeps its address, whichever node runs on it.

use std::collections::BTreeSet;
use std::fmt::Display;

use raftbare_server::remedy::Action;
use raftbare_server::{Stop, simulated};
use raftbare_service::engine::{Change, Engine, Member, NodeInfo};
use raftbare_sim::service::cluster::{Binary, Cluster, Config, Disk, SEAT, Thread, WITNESS};

use super::binary_checks::BinaryChecks;
use super::clients::Clients;
use super::coverage::Check;
use super::data_checks::History;
use super::ledger::{DOWNGRADES, Ledger, NODE};
use super::links::Links;
use super::offline::Backup;
use super::planted::Planted;

/// The machine of the witness. Those of the servers are numbered from 0.
pub(super) const BOARD: usize = WITNESS as usize;
pub(super) const DISK_MS: u64 = 2;

/// The identity of a data directory.
#[derive(Clone, Copy)]
pub(super) struct Volume {
    pub(super) store: u64,
    /// An index into [`World::histories`].
    pub(super) history: usize,
}

#[derive(Default)]
pub(super) struct Machine {
    /// The node ID in the settings.
    pub(super) id: u64,
    pub(super) volume: Option<Volume>,
    /// The node's own volume, while it is not mounted.
    pub(super) unmounted: Option<(Volume, Disk)>,
    /// Whether the settings have `join`.
    pub(super) joins: bool,
    pub(super) is_starved: bool,
    /// `None` while no process runs.
    pub(super) links: Option<Links>,
    /// The last message of a process that has stopped by itself.
    pub(super) stop: Option<Stop>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Setup {
    /// Two servers have a witness.
    pub(super) servers: usize,
    pub(super) holds: bool,
    pub(super) downgrades: bool,
    pub(super) quarantines: bool,
    pub(super) snapshot_after: u64,
    /// Whether the operator begins with the status of a single node, instead of the doctor.
    pub(super) reads_status: bool,
    /// A bit for each kind of fault. With fewer kinds, a seed combines the same ones more often.
    pub(super) fault_mask: u32,
}

pub(super) struct World {
    pub(super) setup: Setup,
    pub(super) planted: Option<Planted>,
    pub(super) cluster: Cluster<Ledger>,
    pub(super) machines: Vec<Machine>,
    pub(super) is_board_lost: bool,
    /// The broken links, by sending and receiving machine.
    pub(super) cuts: BTreeSet<(usize, usize)>,
    /// The newest build of the application.
    pub(super) release: Binary,
    pub(super) backup: Option<Backup>,
    pub(super) histories: Vec<History>,
    /// The history with which the people want to continue.
    pub(super) wanted: usize,
    pub(super) clients: Clients,
    pub(super) binary_checks: BinaryChecks,
    pub(super) faults_left: u64,
    pub(super) visits: usize,
    pub(super) followed: Vec<Action>,
    pub(super) checked: BTreeSet<Check>,
    story: Vec<String>,
}

pub(super) fn address(machine: usize) -> String {
    format!("m{machine}")
}

pub(super) fn machine_at(address: &str) -> Option<usize> {
    address.strip_prefix('m')?.parse().ok()
}

impl World {
    pub(super) fn new(seed: u64, planted: Option<Planted>) -> Self {
        let mut cluster = Cluster::new(seed, Config::with_stable_leadership());
        let (random, config) = (&mut cluster.random, &mut cluster.config);
        let setup = Setup {
            servers: [2, 2, 3, 3, 3, 5][random.below(6) as usize],
            holds: random.chance(500),
            downgrades: random.chance(500),
            quarantines: random.chance(500),
            snapshot_after: [30, 100, 1_000][random.below(3) as usize],
            reads_status: random.chance(500),
            fault_mask: random.next_u64() as u32 | 1,
        };
        let delay_ms = [1, 1, 10, 30][random.below(4) as usize];
        cluster.network.delay_ms = (delay_ms, delay_ms);
        DOWNGRADES.set(setup.downgrades);
        config.is_server = true;
        config.has_checksums = true;
        config.subscribers.watches = seed.is_multiple_of(2);
        (config.disk_ms, config.has_witness) = (DISK_MS, setup.servers == 2);
        (config.holds_upgrades, config.has_quarantine) = (setup.holds, setup.quarantines);
        let driver = &mut config.options.driver;
        (driver.has_copy, driver.election_ms) = (true, 400);
        (driver.replica.snapshot_after, driver.replica.keep_bytes) = (setup.snapshot_after, 300);
        Self {
            faults_left: random.between(2, 10),
            setup,
            planted,
            cluster,
            machines: Vec::new(),
            is_board_lost: false,
            cuts: BTreeSet::new(),
            release: Binary::default(),
            backup: None,
            histories: vec![History::default()],
            wanted: 0,
            clients: Clients::default(),
            binary_checks: BinaryChecks::default(),
            visits: 0,
            followed: Vec::new(),
            checked: BTreeSet::new(),
            story: vec![format!("{setup:?}")],
        }
    }

    pub(super) fn bootstrap(&mut self) {
        let mut voters = Vec::from_iter(1..=self.setup.servers as u64);
        for &id in &voters {
            let volume = Some(self.new_volume(0));
            self.machines.push(Machine {
                id,
                volume,
                ..Machine::default()
            });
        }
        self.servers().for_each(|it| self.start(it));
        let has_witness = self.cluster.config.has_witness;
        voters.extend(has_witness.then_some(WITNESS));
        self.cluster.bootstrap(&voters);
        self.pass(1_000);
        if has_witness {
            let address = format!("{}{}", Member::WITNESS, address(BOARD));
            assert!(self.change_members(
                0,
                &Change::Add {
                    id: WITNESS,
                    address,
                    store: SEAT.store
                }
            ));
        }
        self.pass(500);
        assert!(self.take_backup(0));
    }

    pub(super) fn new_volume(&mut self, history: usize) -> Volume {
        Volume {
            store: self.cluster.random.next_u64() | 1,
            history,
        }
    }

    pub(super) fn servers(&self) -> std::ops::Range<usize> {
        0..self.setup.servers
    }

    pub(super) fn servers_where(&self, test: impl Fn(usize) -> bool) -> Vec<usize> {
        self.servers().filter(|it| test(*it)).collect()
    }

    pub(super) fn id(&self, machine: usize) -> u64 {
        self.machines.get(machine).map_or(WITNESS, |it| it.id)
    }

    pub(super) fn machine_of(&self, id: u64) -> Option<usize> {
        self.servers().chain([BOARD]).find(|it| self.id(*it) == id)
    }

    pub(super) fn history(&self, machine: usize) -> Option<usize> {
        Some(self.machines.get(machine)?.volume?.history)
    }

    pub(super) fn is_wanted(&self, machine: usize) -> bool {
        self.history(machine) == Some(self.wanted)
    }

    pub(super) fn config(&mut self, machine: usize) -> &mut Config {
        &mut self.cluster.host(self.id(machine)).config
    }

    pub(super) fn disk(&mut self, machine: usize) -> &mut Disk {
        &mut self.cluster.host(self.id(machine)).disk
    }

    pub(super) fn engine(&self, machine: usize) -> Option<&Engine<Ledger, Vec<u8>>> {
        Some(&self.cluster.running(self.id(machine))?.engine)
    }

    /// Returns whether a process runs, and is not paused.
    pub(super) fn is_up(&self, machine: usize) -> bool {
        match self.cluster.running(self.id(machine)) {
            Some(process) => !matches!(process.thread, Thread::Stopped | Thread::Suspended),
            None => machine == BOARD && self.cluster.board.is_up(),
        }
    }

    /// Starts or resumes a process. It can stop again at once.
    pub(super) fn start(&mut self, machine: usize) {
        if machine == BOARD {
            self.cluster.board.is_frozen = false;
            return self.cluster.start(WITNESS);
        }
        let Machine {
            id,
            volume,
            is_starved,
            ..
        } = self.machines[machine];
        let Some(Volume { store, .. }) = volume else {
            return self.stop_with(machine, simulated::stop_without_data(id));
        };
        if self.engine(machine).is_none() {
            self.config(machine).options.about = Some(NodeInfo {
                address: address(machine),
                store,
            });
            self.machines[machine].stop = None;
            self.cluster.start(id);
            self.plant_in_process(id);
            self.open_links(machine);
        }
        self.cluster.process(id).thread = if is_starved {
            Thread::Queued(2)
        } else {
            Thread::Runs
        };
    }

    pub(super) fn kill(&mut self, machine: usize) {
        let id = self.id(machine);
        self.cluster.crash(id);
        self.clients.disconnect(id);
        if machine != BOARD {
            self.machines[machine].links = None;
        }
    }

    pub(super) fn stop_with(&mut self, machine: usize, stop: Stop) {
        self.tell(format_args!("m{machine} stops: {:?}", stop.kind()));
        self.kill(machine);
        self.machines[machine].stop = Some(stop);
    }

    /// Restarts a server with this binary.
    pub(super) fn install(&mut self, machine: usize, binary: Binary) {
        self.tell(format_args!("m{machine} gets {binary:?}"));
        self.before_install(machine, binary);
        self.kill(machine);
        self.config(machine).binary = binary;
        self.start(machine);
    }

    /// Lets time pass, with clients and checks.
    pub(super) fn pass(&mut self, ms: u64) {
        for _ in 0..ms {
            for id in self.cluster.tick() {
                NODE.set(id);
                while self.cluster.turn(id) {
                    self.after_turn(id);
                }
            }
            if self.cluster.now_ms.is_multiple_of(100) {
                self.servers().for_each(|it| self.discover(it));
                self.send_load();
                self.check_snapshots();
                self.check_odd_state();
            }
        }
    }

    fn after_turn(&mut self, id: u64) {
        let machine = self.machine_of(id).expect("a process has a machine");
        if let Some(stop) = self.cluster.stops.remove(&id) {
            self.cluster.answers.clear();
            return self.stop_with(machine, simulated::stop_of(stop));
        }
        self.follow_membership(machine);
        self.receive_answers(machine);
        self.check_binary(machine);
    }

    /// Returns whether the condition has come true in time.
    pub(super) fn wait_for(&mut self, ms: u64, mut is_done: impl FnMut(&mut Self) -> bool) -> bool {
        (0..ms / 10).any(|_| {
            self.pass(10);
            is_done(self)
        })
    }

    /// Lets a moment or some seconds pass.
    pub(super) fn pause(&mut self) {
        let most_ms = self.pick(&[20, 500, 4_000]);
        let ms = self.cluster.random.below(most_ms);
        self.pass(ms);
    }

    pub(super) fn chance(&mut self, per_mille: u64) -> bool {
        self.cluster.random.chance(per_mille)
    }

    pub(super) fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        *self.cluster.random.pick(items).expect("there is a choice")
    }

    pub(super) fn tell(&mut self, event: impl Display) {
        self.story
            .push(format!("{:>7} ms  {event}", self.cluster.now_ms));
    }

    /// Returns what has happened, and the state of each server.
    pub(super) fn story(&self) -> String {
        let states = self.servers().map(|it| self.describe(it));
        Vec::from_iter(self.story.iter().cloned().chain(states)).join("\n")
    }
}
