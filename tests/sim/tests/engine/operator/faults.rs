//! Faults of machines, binaries and people. A broken part stays broken until a remedy names it.

use std::mem::take;

use raftbare_server::remedy::Action;
use raftbare_sim::service::cluster::{Binary, Thread};

use super::actions::Order;
use super::ledger::{FATAL, ODD, damage};
use super::offline::open;
use super::world::{BOARD, World};

/// The name, the weight, and the effect, given a random server.
type Fault = (&'static str, usize, fn(&mut World, usize));

const FAULTS: &[Fault] = &[
    ("crash", 3, World::kill),
    ("power cycle of all servers", 1, World::power_cycle),
    ("pause", 2, World::freeze),
    ("partition", 2, World::partition),
    ("broken link", 1, World::break_link),
    ("full disk", 2, |world, it| {
        world.config(it).is_disk_full = true;
    }),
    ("slow disk", 1, |world, it| world.config(it).disk_ms = 700),
    ("stalled disk", 1, |world, it| {
        world.config(it).disk_ms = 1 << 40;
    }),
    (
        "damaged snapshot for a lagging node",
        1,
        World::damage_snapshot,
    ),
    ("starved process", 1, World::starve),
    ("lost volume", 4, World::lose_volume),
    ("failure of the witness", 2, World::break_witness),
    ("idle clients", 1, |world, _| {
        world.clients.idle_until_ms = world.cluster.now_ms + 8_000;
    }),
    ("command that always panics", 2, |world, it| {
        _ = world.begin_write(it, FATAL, 0);
    }),
    ("nondeterminism", 3, World::diverge),
    ("build that panics", 2, |world, it| {
        world.roll_out(it, 0, true);
    }),
    ("upgrade", 3, |world, it| world.roll_out(it, 1, false)),
    ("upgrade that cannot replay the log", 2, |world, it| {
        world.roll_out(it, 1, true);
    }),
    ("rollback", 2, World::roll_back),
    ("wrong directory", 1, World::unmount),
    ("restore on one node", 1, World::restore_one),
    ("restore on every node", 1, World::restore_all),
    (
        "recover while the others are only paused",
        2,
        World::recover_hastily,
    ),
];

impl World {
    pub(super) fn inject_fault(&mut self) {
        self.faults_left -= 1;
        let enabled = (0..)
            .zip(FAULTS)
            .filter(|it| self.setup.fault_mask >> it.0 & 1 == 1);
        let weighted = enabled.flat_map(|(_, it)| std::iter::repeat_n(it, it.1));
        let (name, _, inject) = self.pick(&Vec::from_iter(weighted));
        let machine = self.any_server();
        self.tell(format_args!(
            "FAULT at m{machine}, node {}: {name}",
            self.id(machine)
        ));
        inject(self, machine);
    }

    /// Faults also happen between the steps of the operator, whose advice is then out of date.
    pub(super) fn maybe_inject_fault(&mut self) {
        if self.faults_left > 0 && self.chance(250) {
            self.inject_fault();
        }
    }

    fn any_server(&mut self) -> usize {
        self.pick(&Vec::from_iter(self.servers()))
    }

    fn power_cycle(&mut self, _: usize) {
        self.servers().for_each(|it| self.kill(it));
        self.servers().for_each(|it| self.start(it));
    }

    fn freeze(&mut self, machine: usize) {
        if self.is_up(machine) {
            let thread = self.pick(&[Thread::Stopped, Thread::Suspended]);
            self.cluster.process(self.id(machine)).thread = thread;
        }
    }

    /// The leader's next snapshot would repair this, so the clients pause.
    fn damage_snapshot(&mut self, lagging: usize) {
        self.kill(lagging);
        self.pass(8_000);
        self.clients.idle_until_ms = self.cluster.now_ms + 15_000;
        if let Some(leader) = self.cluster.leader() {
            damage(&mut self.cluster.host(leader).disk.snapshot);
        }
        self.start(lagging);
    }

    fn starve(&mut self, machine: usize) {
        self.machines[machine].is_starved = true;
        if self.is_up(machine) {
            self.start(machine);
        }
    }

    fn cut(&mut self, links: &[(usize, usize)]) {
        self.cuts.extend(links);
        self.tell(format!("broken links: {:?}", self.cuts));
        self.reconnect();
    }

    fn partition(&mut self, machine: usize) {
        let side = [
            machine,
            if self.setup.servers > 3 {
                self.any_server()
            } else {
                machine
            },
        ];
        let others = self.servers().filter(|it| !side.contains(it));
        self.cut(&Vec::from_iter(
            others
                .flat_map(|b| side.map(|a| [(a, b), (b, a)]))
                .flatten(),
        ));
    }

    fn break_link(&mut self, from: usize) {
        let to = self.pick(&self.servers_where(|it| it != from));
        self.cut(&[(from, to)]);
    }

    fn break_witness(&mut self, machine: usize) {
        match self.cluster.random.below(4) {
            0 => self.cut(&[(machine, BOARD), (BOARD, machine)]),
            1 => self.cluster.board.is_frozen = true,
            kind => {
                self.is_board_lost |= kind == 2;
                self.kill(BOARD);
            }
        }
    }

    /// Returns whether another voter has a volume that a remedy can find. No node knows of a volume that a restored
    /// directory hides.
    fn has_other_volume(&self, machine: usize) -> bool {
        let replicas = Vec::from_iter(
            self.servers()
                .filter_map(|it| Some((it, open(self.id(it), self.wanted_disk(it)?)))),
        );
        let newest = replicas
            .iter()
            .map(|it| it.1.node())
            .max_by_key(|it| it.log().last_position());
        replicas.iter().any(|(other, replica)| {
            let mut views = newest.into_iter().chain([replica.node()]);
            *other != machine
                && self.history(*other).is_none_or(|it| it == self.wanted)
                && views.all(|it| it.config().voters.contains(&replica.node().id()))
        })
    }

    fn lose_volume(&mut self, machine: usize) {
        if self.has_other_volume(machine) {
            self.unmount(machine);
            self.machines[machine].unmounted = None;
        } else {
            self.tell("the last volume is spared");
        }
    }

    fn unmount(&mut self, machine: usize) {
        self.kill(machine);
        let (is_wanted, disk) = (self.is_wanted(machine), take(self.disk(machine)));
        let own = &mut self.machines[machine];
        if let Some(volume) = own
            .volume
            .take()
            .filter(|_| is_wanted || own.unmounted.is_none())
        {
            own.unmounted = Some((volume, disk));
        }
        self.start(machine);
    }

    fn diverge(&mut self, machine: usize) {
        if self.binary_checks.odd_node.is_none() {
            self.binary_checks.odd_node = Some(self.id(machine));
            self.begin_write(machine, ODD, self.id(machine) as u8);
            self.pause();
        }
    }

    /// Installs a new build on some or all servers, at once or one by one.
    fn roll_out(&mut self, first: usize, versions: u32, panics: bool) {
        self.release.version += versions;
        self.release.panics = panics;
        let count = if self.chance(600) {
            self.setup.servers
        } else {
            1 + self.any_server()
        };
        let gap_ms = self.pick(&[0, 0, 100, 1_000]);
        for machine in self.servers().cycle().skip(first).take(count) {
            self.install(machine, self.release);
            self.pass(gap_ms);
        }
        if versions > 0 && self.chance(500) {
            self.pause();
            match self.chance(600) {
                true => self.roll_back(first),
                false => {
                    // Nobody has advised this, so it does not count as a remedy.
                    let followed = self.followed.len();
                    self.act(Order::new(Action::FinalizeUpgrade, first));
                    self.followed.truncate(followed);
                }
            }
        }
    }

    /// Installs the previous version, even if that is too late.
    fn roll_back(&mut self, _: usize) {
        let (newest, gap_ms) = (self.release.version, self.pick(&[0, 100, 1_000]));
        for machine in self.servers() {
            if newest > 0 && self.config(machine).binary.version == newest {
                self.install(
                    machine,
                    Binary {
                        version: newest - 1,
                        ..Binary::default()
                    },
                );
                self.pass(gap_ms);
            }
        }
    }

    /// Somebody tries to repair a member with a backup. The old cluster is still wanted.
    fn restore_one(&mut self, machine: usize) {
        if self.has_other_volume(machine) {
            self.unmount(machine);
            self.restore(machine);
        }
    }

    fn restore_all(&mut self, wanted: usize) {
        self.take_backup(wanted);
        for machine in self.servers() {
            self.machines[machine].unmounted = None;
            self.restore(machine);
        }
        self.wanted = self.history(wanted).expect("it was restored");
    }

    fn recover_hastily(&mut self, machine: usize) {
        if self.chance(600) {
            self.partition(machine);
            let ms = self.cluster.random.below(4_000);
            self.pass(ms);
        }
        self.kill(machine);
        let others = self.servers_where(|it| self.is_up(it));
        others.iter().for_each(|it| self.freeze(*it));
        let result = self.recover(machine, false);
        self.tell(format_args!("recover: {result:?}"));
        self.pause();
        others.into_iter().for_each(|it| self.start(it));
    }
}
