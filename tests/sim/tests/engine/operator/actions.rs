//! Carries out one remedy. Each repairs only what it names, on the machine that it names.

use std::mem::{replace, take};

use raftbare::NodeId;
use raftbare_server::remedy::Action;
use raftbare_service::engine::Change;
use raftbare_sim::service::cluster::{Binary, WITNESS};

use super::ledger::number_in;
use super::world::{BOARD, DISK_MS, World};

/// A remedy, with the machines that it concerns.
#[derive(Clone, Copy)]
pub(super) struct Order {
    pub(super) action: Action,
    pub(super) node: Option<u64>,
    /// `None` if the node no longer exists, or the action needs none.
    pub(super) machine: Option<usize>,
    pub(super) run_at: usize,
    pub(super) without_witness: bool,
}

impl Order {
    pub(super) fn new(action: Action, machine: usize) -> Self {
        Self {
            action,
            node: None,
            machine: Some(machine),
            run_at: machine,
            without_witness: false,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Done,
    /// There was nothing to repair, or the command has failed.
    NoChange,
    /// The node or its volume is lost for good.
    Impossible,
}

fn done_if(has_changed: bool) -> Outcome {
    if has_changed {
        Outcome::Done
    } else {
        Outcome::NoChange
    }
}

impl World {
    pub(super) fn act(&mut self, order: Order) -> Outcome {
        let Order { action, run_at, .. } = order;
        let id = order
            .node
            .unwrap_or_else(|| self.id(order.machine.unwrap_or(run_at)));
        let outcome = match (action, order.machine.filter(|it| self.id(*it) == id)) {
            (Action::Wait | Action::RunDoctor, _) => Outcome::Done,
            (Action::Remove | Action::Replace, machine) => {
                let is_known = self.is_up(run_at)
                    && self
                        .engine(run_at)
                        .is_some_and(|it| it.replica().node().config().contains(NodeId::new(id)));
                let is_removed = is_known && self.change_members(run_at, &Change::Remove(id));
                // The simulator has only one witness, so none takes its place.
                if let Some(machine) =
                    machine.filter(|it| is_removed && action == Action::Replace && *it != BOARD)
                {
                    self.rejoin(machine);
                }
                done_if(is_removed)
            }
            (Action::CorrectAllBinaries, _) => {
                self.release.panics = false;
                let is_current = |it: Binary| !it.panics && it.version == self.release.version;
                let others = self.servers_where(|it| {
                    !is_current(self.cluster.hosts[&self.id(it)].config.binary)
                });
                for &machine in &others {
                    self.deploy(machine, self.release);
                }
                done_if(!others.is_empty())
            }
            (
                Action::FinalizeUpgrade | Action::Skip { .. } | Action::Transfer | Action::Resync,
                _,
            ) => done_if(self.is_up(run_at) && self.run_command(action, id, run_at)),
            (_, None) => Outcome::Impossible,
            (_, Some(BOARD)) if self.is_board_lost => Outcome::Impossible,
            (_, Some(machine)) => self.act_on(machine, order),
        };
        self.tell(format_args!("  {action:?}, node {id}: {outcome:?}"));
        self.followed
            .extend((outcome == Outcome::Done).then_some(action));
        outcome
    }

    fn act_on(&mut self, machine: usize, order: Order) -> Outcome {
        match order.action {
            Action::Start if self.is_up(machine) => Outcome::NoChange,
            Action::Start if machine != BOARD && self.machines[machine].stop.is_some() => {
                self.follow_stop(machine)
            }
            Action::Start => self.start_and_watch(machine),
            Action::CheckNetwork => {
                let count = self.cuts.len();
                self.cuts.retain(|it| it.0 != machine && it.1 != machine);
                self.reconnect();
                done_if(self.cuts.len() < count)
            }
            Action::Stop => {
                self.kill(machine);
                Outcome::Done
            }
            Action::Restart => {
                self.kill(machine);
                self.start_and_watch(machine)
            }
            // No fault changes the settings, or the disk or the load of the witness.
            Action::CorrectSettings => Outcome::NoChange,
            _ if machine == BOARD => Outcome::NoChange,
            Action::FreeDiskSpace => {
                self.config(machine).is_disk_full = false;
                self.start_and_watch(machine)
            }
            Action::CheckDisk => {
                done_if(replace(&mut self.config(machine).disk_ms, DISK_MS) != DISK_MS)
            }
            Action::ReduceLoad => {
                let was_starved = take(&mut self.machines[machine].is_starved);
                if self.is_up(machine) {
                    self.start(machine);
                }
                done_if(was_starved)
            }
            Action::MountVolume => self.mount(machine),
            Action::InstallVersion { version }
                if self.config(machine).binary.version >= version =>
            {
                Outcome::NoChange
            }
            Action::InstallVersion { version } => {
                let panics = self.release.panics && self.release.version == version;
                self.deploy(
                    machine,
                    Binary {
                        version,
                        panics,
                        ..self.release
                    },
                )
            }
            Action::CorrectBinary => {
                let mut binary = self.config(machine).binary;
                if !take(&mut binary.panics) {
                    return Outcome::NoChange;
                }
                // The remedy leaves the choice between the previous binary and a corrected one.
                match binary.version > 0 && self.chance(500) {
                    true => binary.version -= 1,
                    false => self.release.panics = false,
                }
                self.deploy(machine, binary)
            }
            Action::Backup => done_if(self.take_backup(machine)),
            Action::Rejoin => {
                self.rejoin(machine);
                Outcome::Done
            }
            Action::Recover => self.recover_and_rejoin(machine, order.without_witness),
            Action::Restore => {
                self.servers().for_each(|it| self.kill(it));
                self.restore(machine);
                self.wanted = self.history(machine).expect("it was restored");
                self.let_others_join(machine)
            }
            action => panic!("no simulated fault calls for {action:?}"),
        }
    }

    /// Runs a command of `raftbare-ctl` that concerns node `id`. Returns whether it was accepted.
    fn run_command(&mut self, action: Action, id: u64, at: usize) -> bool {
        let history = self.history(at).expect("it runs");
        let process = self.cluster.process(self.id(at));
        let engine = &mut process.engine;
        let is_accepted = match action {
            Action::Skip { index } => {
                let is_accepted = !engine.skip_drops_later_writes() && engine.request_skip(index);
                let command = engine.stalled_command().filter(|_| is_accepted);
                self.histories[history]
                    .skipped
                    .extend(command.and_then(|it| number_in(it.1)));
                if is_accepted {
                    self.wait_for_skip(self.id(at), index);
                }
                is_accepted
            }
            // A follower forwards this request.
            Action::Transfer => {
                let leader = engine.replica().node().leader_id().map(NodeId::get);
                let is_reached = |it| self.is_up(it) && self.reaches(at, it);
                leader
                    .filter(|it| self.machine_of(*it).is_some_and(is_reached))
                    .is_some_and(|it| {
                        let replica = self.cluster.process(it).engine.replica_mut();
                        replica.transfer_leadership(NodeId::new(id)).is_ok()
                    })
            }
            Action::Resync => {
                self.machine_of(id).is_some_and(|it| self.reaches(at, it))
                    && self.cluster.process(id).resync(None).is_ok()
            }
            _ => {
                self.binary_checks.ordered = self.release.version;
                engine.finalize_upgrade(process.now_ms).is_ok()
            }
        };
        self.pass(300);
        is_accepted
    }

    /// Waits for up to ten seconds, as `skip` does. The request ends with that command.
    fn wait_for_skip(&mut self, id: u64, index: u64) {
        for _ in 0..100 {
            let stall = self.cluster.running(id).and_then(|it| it.engine.stall());
            if stall.is_none_or(|it| it.index != index) {
                break;
            }
            self.pass(100);
        }
        if self.cluster.running(id).is_some() {
            self.cluster.engine(id).withdraw_skip(index);
        }
    }

    fn deploy(&mut self, machine: usize, binary: Binary) -> Outcome {
        self.install(machine, binary);
        self.start_and_watch(machine)
    }

    fn start_and_watch(&mut self, machine: usize) -> Outcome {
        self.start(machine);
        self.pass(300);
        self.follow_stop(machine)
    }

    /// Follows the last message of a process, if it has stopped.
    pub(super) fn follow_stop(&mut self, machine: usize) -> Outcome {
        let stop = self.machines.get_mut(machine).and_then(|it| it.stop.take());
        stop.and_then(|it| it.remedy())
            .map_or(Outcome::Done, |it| self.act(Order::new(it.action, machine)))
    }

    fn mount(&mut self, machine: usize) -> Outcome {
        let is_original = self
            .history(machine)
            .is_some_and(|it| self.histories[it].origin == 0);
        if self.is_wanted(machine) || is_original {
            self.start(machine);
            return Outcome::NoChange;
        }
        let Some((volume, disk)) = self.machines[machine].unmounted.take() else {
            return Outcome::Impossible;
        };
        self.kill(machine);
        self.machines[machine].volume = Some(volume);
        *self.disk(machine) = disk;
        self.start_and_watch(machine)
    }

    fn rejoin(&mut self, machine: usize) {
        self.kill(machine);
        self.check_wipe(machine);
        let id = self.cluster.hosts.keys().fold(WITNESS, |a, b| a.max(*b)) + 1;
        let old = self
            .cluster
            .hosts
            .remove(&self.id(machine))
            .expect("it has run");
        self.cluster.host(id).config = old.config;
        let (volume, new) = (self.new_volume(self.wanted), &mut self.machines[machine]);
        (new.id, new.volume, new.unmounted, new.joins) = (id, Some(volume), None, true);
        self.tell(format_args!("m{machine} joins as node {id}"));
        self.start_and_watch(machine);
    }

    /// The remedy says to stop all servers first.
    fn recover_and_rejoin(&mut self, machine: usize, without_witness: bool) -> Outcome {
        self.servers().for_each(|it| self.kill(it));
        self.check_survivor(machine);
        if let Err(reason) = self.recover(machine, without_witness) {
            self.tell(format_args!("recover refuses: {reason}"));
            return Outcome::NoChange;
        }
        self.let_others_join(machine)
    }

    /// `recover` and `restore` print this instruction.
    fn let_others_join(&mut self, machine: usize) -> Outcome {
        self.start_and_watch(machine);
        self.servers()
            .filter(|it| *it != machine)
            .for_each(|it| self.rejoin(it));
        Outcome::Done
    }
}
