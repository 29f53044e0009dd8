//! The trouble of a follower is among its own problems and those of the leader, until it is over.

use raftbare::NodeId;
use raftbare::replica::{Problem, Trouble};
use raftbare_sim::service::cluster::Thread;

use super::cluster::{Cluster, servers, work};

fn troubled(trouble: Trouble) -> Problem {
    let node = NodeId::new(3);
    Problem::Troubled { node, trouble }
}

/// Node 1 leads, and node 3 has the problem.
#[track_caller]
fn assert_reported_until_repaired(cluster: &mut Cluster, problem: Problem) {
    for id in [1, 3] {
        let problems = cluster.problems(id);
        assert!(problems.contains(&problem), "node {id}: {problems:?}");
    }
    cluster.network.cuts.clear();
    cluster.host(3).config.disk_ms = 5;
    work(cluster, 7_000);
    assert_eq!([1, 2, 3].map(|id| cluster.problems(id)), [[], [], []]);
    assert_eq!(cluster.leadership(), Some((1, 1)));
}

#[test]
fn a_slow_or_stalled_disk_is_reported() {
    for (disk_ms, trouble) in [(700, Trouble::SLOW_DISK), (60_000, Trouble::STALLED_DISK)] {
        let mut cluster = servers(1, 3);
        cluster.host(3).config.disk_ms = disk_ms;
        work(&mut cluster, 4_000);
        assert_eq!(cluster.problems(2), []);
        assert_reported_until_repaired(&mut cluster, troubled(trouble));
    }
}

#[test]
fn a_standstill_is_not_blamed_on_the_disk_or_a_link() {
    for (thread, trouble) in [
        (Thread::Stopped, Trouble::PAUSED),
        (Thread::Queued(0), Trouble::STARVED),
        (Thread::Busy, Trouble::BUSY),
    ] {
        let mut cluster = servers(2, 3);
        cluster.host(3).config.disk_ms = 200;
        for (thread, ms) in [(Thread::Runs, 500), (thread, 8_000), (Thread::Runs, 500)] {
            cluster.process(3).thread = thread;
            work(&mut cluster, ms);
        }
        assert_eq!(cluster.problems(3), [troubled(trouble)]);
        assert_reported_until_repaired(&mut cluster, troubled(trouble));
    }
}

#[test]
fn a_link_that_is_lost_in_one_direction_is_reported() {
    for (from, to) in [(1, 3), (3, 1), (2, 3), (3, 2)] {
        let mut cluster = servers(3, 3);
        cluster.network.cuts.insert((from, to));
        work(&mut cluster, 5_000);
        let (from, to) = (NodeId::new(from), NodeId::new(to));
        assert_eq!(cluster.problems(3), [Problem::LinkLost { from, to }]);
        assert_reported_until_repaired(&mut cluster, Problem::LinkLost { from, to });
    }
}

#[test]
fn a_growing_lag_is_reported() {
    let mut cluster = servers(4, 3);
    cluster.network.link(1, 3).packet_ms = 300;
    work(&mut cluster, 12_000);
    assert_eq!(cluster.problems(1), [troubled(Trouble::LAGGING)]);
}

#[test]
fn a_follower_that_is_down_or_restarts_causes_no_false_alarm() {
    let mut cluster = servers(5, 3);
    cluster.crash(3);
    for step in 0..150 {
        if step == 80 {
            cluster.start(3);
        }
        work(&mut cluster, 100);
        assert_eq!([1, 2].map(|id| cluster.problems(id)), [[], []]);
        assert!(step < 80 || cluster.problems(3).is_empty());
    }
}

#[test]
fn a_link_whose_queue_delays_the_health_reports_is_not_lost() {
    let mut cluster = servers(9, 3);
    cluster.network.reports_progress = true;
    for (from, to) in [(1, 2), (3, 1)] {
        cluster.network.link(from, to).bytes_per_second = Some(10_000);
        cluster.send(from, to, vec![0xff; 60_000]);
        for _ in 0..100 {
            work(&mut cluster, 100);
            let mut problems = (1..=3).flat_map(|id| cluster.problems(id));
            assert_eq!(
                problems.find(|it| matches!(it, Problem::LinkLost { .. })),
                None
            );
        }
    }
}
