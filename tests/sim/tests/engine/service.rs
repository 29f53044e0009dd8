//! A correct state machine passes `simulate`, whose runs cover enough cases.

use std::collections::BTreeMap;

use crate::seeds::seeds_or;
use raftbare::NodeId;
use raftbare_service::{Context, StateMachine};
use raftbare_sim::random::Random;
use raftbare_sim::service::Condition;
use raftbare_sim::service::cluster::{Cluster, Config};
use raftbare_sim::service::world::World;
use raftbare_sim::simulate;
use serde::{Deserialize, Serialize};

/// The owner of each lock, and the time at which the lock expires.
#[derive(Default, Serialize, Deserialize)]
struct Locks(BTreeMap<String, (String, u64)>);

#[derive(Serialize, Deserialize)]
enum Command {
    Take {
        lock: String,
        owner: String,
        lease_ms: u64,
    },
    Release {
        lock: String,
        owner: String,
    },
}

impl StateMachine for Locks {
    type Command = Command;
    type Answer = bool;

    /// Returns whether `owner` held the lock or got it.
    fn apply(&mut self, command: Command, context: &Context) -> bool {
        self.0.retain(|_, (_, end)| *end > context.time_ms);
        let (Command::Take { lock, owner, .. } | Command::Release { lock, owner }) = &command;
        let is_mine = self.0.get(lock).is_none_or(|(holder, _)| holder == owner);
        match command {
            _ if !is_mine => {}
            Command::Take {
                lock,
                owner,
                lease_ms,
            } => {
                let end = context.time_ms + lease_ms;
                self.0.insert(lock, (owner, end));
            }
            Command::Release { lock, .. } => drop(self.0.remove(&lock)),
        }
        is_mine
    }
}

fn draw(random: &mut Random) -> Command {
    let (lock, owner) = ("pump".into(), format!("board {}", random.below(3)));
    match random.below(4) {
        0 => Command::Release { lock, owner },
        _ => Command::Take {
            lock,
            owner,
            lease_ms: 500,
        },
    }
}

#[test]
fn a_lock_has_one_owner_at_a_time() {
    simulate::<Locks>(draw)
        .seeds(0..60)
        .always(|locks, context| {
            let mut ends = locks.0.values().map(|it| it.1);
            ends.all(|end| end <= context.time_ms + 500)
        })
        .run();
}

#[test]
fn simulations_cover_enough_writes_reads_and_snapshots() {
    let (mut writes, mut reads, mut snapshots) = (0, 0, 0);
    for seed in seeds_or(100..130) {
        let mut next = draw;
        let always: Condition<Locks> = Box::new(|_, _| true);
        let mut world = World::new(seed, &mut next, &always);
        assert_eq!(world.run(), Ok(()), "seed {seed}");
        let answered = world.answered();
        (writes, reads) = (writes + answered.0, reads + answered.1);
        snapshots += world.replayed_snapshots();
    }
    println!("{writes} writes, {reads} reads, {snapshots} replayed snapshots");
    assert!(snapshots > 200, "{snapshots}");
    assert!(writes > 8_000 && reads > 3_000, "{writes}, {reads}");
}

#[test]
fn the_nodes_run_the_maintenance_steps_of_a_server() {
    let (mut expired, mut compared, mut diagnosed) = (0, 0, 0);
    for seed in seeds_or(0..30) {
        let mut next = draw;
        let always: Condition<Locks> = Box::new(|_, _| true);
        let mut world = World::new(seed, &mut next, &always);
        assert_eq!(world.run(), Ok(()), "seed {seed}");
        expired += world.expired_sessions();
        for (id, node) in world.cluster().processes() {
            let check = node.control.as_ref().unwrap().consistency_check();
            compared += (1..=5)
                .filter(|&it| check.equal_at(NodeId::new(it)) > 0)
                .count();
            diagnosed += world.cluster().hosts[&id].leader_changes.len();
        }
    }
    println!("{expired} expired sessions, {compared} equal checksums, {diagnosed} leader changes");
    assert!(expired >= 5 && compared >= 5 && diagnosed >= 20);
}

/// Every simulated engine asserts that this problem does not arise.
#[test]
#[should_panic = "node 1 reports: the leader lacks committed entries"]
fn a_disk_that_is_rolled_back_fails_the_run() {
    let mut cluster = Cluster::<Locks>::new(0, Config::default());
    cluster.bootstrap(&[1, 2, 3]);
    cluster.pass(1_000);
    cluster.crash(3);
    let older = cluster.host(2).disk.clone();
    let command = draw(&mut cluster.random);
    let request = cluster.call(1, |engine, now_ms| engine.write_command(&command, now_ms));
    cluster.pass(1_000);
    assert!(cluster.answers[&(1, request.unwrap())].is_ok());
    cluster.network.cuts = [(1, 2), (2, 1), (1, 3), (3, 1)].into();
    cluster.crash(2);
    cluster.host(2).disk = older;
    cluster.start(2);
    cluster.start(3);
    cluster.pass(5_000);
    cluster.network.cuts.clear();
    cluster.pass(5_000);
}
