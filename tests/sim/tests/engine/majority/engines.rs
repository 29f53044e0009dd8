//! Clusters of `Engine`.

use raftbare::{LogEntry, NodeId};
use raftbare_sim::progress::Exception;
use raftbare_sim::service::cluster::WITNESS;

use super::search::{Outcome, search};
use super::site::{Kind, Site};

fn run(seed: u64, kind: Kind, voters: &[u64]) -> Outcome {
    let mut site = Site::new(seed, kind, voters);
    site.stagger_compactions();
    for _ in 0..site.cluster.random.between(1, 6) {
        site.pass_up_to(1_000);
        site.disturb();
    }
    site.check_random_majority()
}

fn voters(seed: u64) -> &'static [u64] {
    if seed % 4 == 3 {
        &[1, 2, 3, 4, 5]
    } else {
        &[1, 2, 3]
    }
}

#[test]
fn a_majority_of_servers_writes() {
    search("of_servers", 100, |seed| {
        run(seed, Kind::Server, voters(seed))
    });
}

#[test]
fn a_majority_of_boards_writes() {
    search("of_boards", 100, |seed| {
        run(seed, Kind::Board, voters(seed))
    });
}

#[test]
fn a_majority_with_a_witness_writes() {
    search("with_a_witness", 100, |seed| {
        run(seed, Kind::Server, &[1, 2, WITNESS])
    });
}

/// Three nodes, at each of which writes overlap.
fn busy_site(kind: Kind) -> Site {
    let mut site = Site::new(1, kind, &[1, 2, 3]);
    site.write_every_ms = 5;
    site.cluster.network.delay_ms = (10, 10);
    site
}

#[test]
fn a_busy_node_replaces_its_expired_session() {
    let mut site = busy_site(Kind::Server);
    site.outlive_session(3, 2);
    assert_eq!(site.check(&[1, 3]), Ok(None));
}

#[test]
fn a_busy_node_replaces_its_evicted_session() {
    let mut site = busy_site(Kind::Board);
    site.isolate(3);
    for _ in 0..33 {
        site.cluster.restart(2);
        assert_eq!(site.check(&[1, 2]), Ok(None));
    }
    site.cluster.crash(2);
    assert_eq!(site.check(&[1, 3]), Ok(None));
}

/// Three boards without writes, with empty logs, which compact after 80 entries. Node 1 leads.
fn idle_boards() -> Site {
    let mut site = Site::new(1, Kind::Board, &[1, 2, 3]);
    site.write_every_ms = u64::MAX;
    site.cluster.network.delay_ms = (5, 5);
    for id in 1..=3 {
        site.cluster
            .host(id)
            .config
            .options
            .driver
            .replica
            .snapshot_after = 80;
        site.cluster.restart(id);
    }
    site.pass(3_000);
    hand_over(&mut site, 1);
    site.pass(1_000);
    (1..=3).for_each(|id| compact(&mut site, id));
    site
}

fn hand_over(site: &mut Site, to: u64) {
    let leader = site.cluster.leader().unwrap();
    if leader != to {
        let replica = site.cluster.engine(leader).replica_mut();
        replica.transfer_leadership(NodeId::new(to)).unwrap();
        assert!(site.pass_until(500, |site| site.cluster.leader() == Some(to)));
    }
}

fn compact(site: &mut Site, id: u64) {
    assert!(site.cluster.engine(id).save_soon());
    site.pass(100);
}

fn write(site: &mut Site, commands: u64) {
    for _ in 0..commands {
        site.cluster
            .call(1, |engine, now_ms| engine.write_command(&(), now_ms))
            .unwrap();
        site.pass(50);
    }
}

#[test]
fn a_half_received_snapshot_does_not_prevent_compaction() {
    let mut site = idle_boards();
    write(&mut site, 60);
    (1..=2).for_each(|id| compact(&mut site, id));
    site.isolate(3);
    write(&mut site, 60);
    compact(&mut site, 1);
    site.heal(&[1, 2, 3]);
    assert!(site.pass_until(1_000, |site| {
        let leader = site.cluster.running(1).unwrap().engine.replica();
        leader.snapshot_progress(NodeId::new(3)).is_some()
    }));
    site.pass(30);
    // Node 2 still has the entries, which are more than the log of node 3 takes.
    hand_over(&mut site, 2);
    site.cluster.crash(1);
    site.write_every_ms = 2_000;
    assert_eq!(site.check(&[2, 3]), Ok(None));
}

/// Returns boards of which only the leader has the last command, and the number of commands at a follower.
fn boards_with_an_uncommitted_command() -> (Site, u64) {
    let mut site = idle_boards();
    write(&mut site, 70);
    site.isolate(1);
    write(&mut site, 1);
    site.write_every_ms = 100;
    let entries = site.node(2).unwrap().log().entries().iter();
    let commands = entries.filter(|entry| *entry == LogEntry::Command).count();
    (site, commands as u64)
}

fn stop_and_set_max_log(site: &mut Site, max_log: u64) {
    for id in 1..=3 {
        site.cluster.crash(id);
        site.cluster.host(id).config.options.driver.replica.max_log = max_log;
    }
}

#[test]
fn a_cluster_whose_logs_all_exceed_a_lowered_max_log_goes_on() {
    let (mut site, _) = boards_with_an_uncommitted_command();
    stop_and_set_max_log(&mut site, 64);
    assert_eq!(site.check(&[1, 2]), Ok(None));
}

#[test]
fn a_max_log_that_only_the_leader_exceeds_stops_the_cluster_until_it_is_undone() {
    let (mut site, commands) = boards_with_an_uncommitted_command();
    for (max_log, outcome) in [(commands, Some(Exception::LogAboveLimit)), (96, None)] {
        stop_and_set_max_log(&mut site, max_log);
        assert_eq!(site.check(&[1, 2]), Ok(outcome));
    }
}

#[test]
fn a_healthy_leader_is_not_blamed_for_an_outpaced_follower() {
    let mut site = idle_boards();
    site.write_every_ms = 4;
    for (id, disk_ms) in [(1, 1), (2, 1), (3, 10)] {
        site.cluster.host(id).config.disk_ms = disk_ms;
    }
    site.isolate(3);
    site.pass(2_000);
    site.heal(&[1, 2, 3]);
    assert_eq!(
        site.check(&[2, 3]),
        Ok(Some(Exception::WritesOutpaceSnapshot))
    );
}
