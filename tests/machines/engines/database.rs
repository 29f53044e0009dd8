//! The upgrade of a database, its commits, and the calendar time.

use std::cell::Cell;
use std::ops::RangeInclusive;

use raftbare::NodeId;
use raftbare_service::engine::DatabaseFlags;
use raftbare_service::{Context, FormatError, RawMachine};
use raftbare_sim::service::cluster::{self, Config};

/// Records the date of each step, command and timer. Each command starts a timer that is due at once.
#[derive(Default)]
struct Dates {
    seen: Vec<Option<u64>>,
    is_upgraded: bool,
    has_timer: bool,
    needs_commit: Cell<bool>,
}

impl RawMachine for Dates {
    fn apply_raw(
        &mut self,
        _: &[u8],
        context: &Context,
        _: &mut Vec<u8>,
    ) -> Result<(), FormatError> {
        self.seen.push(context.unix_time_ms);
        self.has_timer = true;
        Ok(())
    }

    fn wakes_at_raw(&self) -> Option<u64> {
        self.has_timer.then_some(0)
    }

    fn wake_raw(&mut self, context: &Context) {
        self.seen.push(context.unix_time_ms);
        self.has_timer = false;
    }

    fn agree_raw(&mut self, context: &Context, upgrades: bool) {
        match upgrades {
            true => self.is_upgraded = true,
            false => self.seen.push(context.unix_time_ms),
        }
    }

    fn flags_raw(&self) -> DatabaseFlags {
        DatabaseFlags {
            needs_upgrade: !self.is_upgraded,
            needs_commit: self.needs_commit.get(),
            is_interrupted: false,
        }
    }

    fn save(&self, _: &mut Vec<u8>) -> Result<(), FormatError> {
        Ok(())
    }

    fn load(&mut self, _: &[u8]) -> Result<(), FormatError> {
        unreachable!("no node restarts or lags")
    }

    fn versions_raw(&self) -> RangeInclusive<u32> {
        0..=1
    }

    fn calendar_time_since_raw() -> Option<u32> {
        Some(1)
    }

    fn is_external_raw() -> bool {
        true
    }
}

type Cluster = cluster::Cluster<Dates>;

/// Starts three nodes, of which these have step hashes. Node 1 leads.
fn start(with_hashes: &[u64]) -> Cluster {
    let mut cluster = Cluster::new(1, Config::with_stable_leadership());
    cluster.bootstrap(&[1, 2, 3]);
    for &id in with_hashes {
        cluster.engine(id).set_step_hashes(vec![[0; 4]]);
    }
    cluster.engine(1).set_calendar(|_| 20);
    cluster.engine(2).set_calendar(|_| 10);
    cluster
}

/// Does the work of a database runtime for three seconds. Returns the dates that all nodes have seen.
fn run(cluster: &mut Cluster) -> Vec<Option<u64>> {
    for id in [1, 2, 3].repeat(100) {
        cluster.pass(10);
        cluster.call(id, |it, now_ms| {
            it.step_upgrade(now_ms);
            if it.compare_steps().0 > it.replicated().version() && it.is_drained() {
                it.finalize(1, now_ms);
            }
        });
    }
    let [one, two, three] = [1, 2, 3].map(|id| cluster.engine(id).machine().seen.clone());
    assert_eq!([&two, &three], [&one; 2]);
    one
}

fn write(cluster: &mut Cluster, id: u64) {
    cluster
        .call(id, |it, now_ms| it.write(vec![0], now_ms))
        .unwrap();
}

#[test]
fn a_new_cluster_is_upgraded_before_its_first_step_even_if_hashes_are_lost() {
    let mut cluster = start(&[1, 2, 3]);
    cluster.network.drops = |it| it.bytes.starts_with(&[0x27, 11]);
    assert_eq!(run(&mut cluster), []);
    cluster.network.drops = |_| false;
    assert_eq!(run(&mut cluster), [Some(20)]);
}

#[test]
fn timers_get_the_date_of_the_leader_which_can_go_back() {
    let mut cluster = start(&[1, 2, 3]);
    run(&mut cluster);
    cluster
        .engine(1)
        .replica_mut()
        .transfer_leadership(NodeId::new(2))
        .unwrap();
    run(&mut cluster);
    write(&mut cluster, 2);
    cluster.pass(1);
    // This entry has no date, and is applied while the timer is due.
    cluster.call(2, |it, now_ms| it.acknowledge(7, 2, now_ms));
    assert_eq!(run(&mut cluster), [20, 10, 10].map(Some));
}

#[test]
fn commands_wait_for_a_commit() {
    let mut cluster = start(&[1, 2, 3]);
    run(&mut cluster);
    cluster.engine(3).set_paused(true);
    write(&mut cluster, 1);
    cluster.pass(500);
    cluster.call(3, |it, now_ms| {
        it.set_paused(false);
        it.machine().needs_commit.set(true);
        it.outputs(now_ms, |_| ()).unwrap();
        assert_eq!((it.machine().seen.len(), it.deadline(now_ms)), (1, now_ms));
        it.machine().needs_commit.set(false);
    });
    assert_eq!(run(&mut cluster).len(), 3);
}

#[test]
fn idle_nodes_learn_the_libraries_of_each_other() {
    let mut cluster = start(&[1, 2, 3]);
    run(&mut cluster);
    for (library, expected) in [(5, vec![(NodeId::new(3), 5)]), (0, vec![])] {
        // As at a restart.
        cluster.engine(3).set_step_hashes(vec![[0; 4]]);
        cluster.engine(3).set_library(library);
        run(&mut cluster);
        assert_eq!(
            Vec::from_iter(cluster.engine(2).other_libraries()),
            expected
        );
    }
}
