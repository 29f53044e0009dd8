//! The last surviving board gives its application the committed state, and never as a current one.

use raftbare_embedded::service::Error;

use super::Cluster;

#[test]
fn the_last_survivor_has_its_committed_state_after_a_restart() {
    // Without a snapshot, and with entries after one.
    for (survivor, count) in [(1, 5), (2, 5), (3, 110)] {
        let mut cluster = Cluster::started(3, 1);
        for number in 1..count {
            cluster.write(1, number).unwrap();
        }
        cluster.boards.run(1_500);
        (1..=3).for_each(|id| cluster.boards.power_off(id));
        cluster.power_on(survivor);
        let numbers = Vec::from_iter(0..count);
        let read = cluster.services[survivor - 1].read_stale(|it| it.0.clone());
        assert_eq!(cluster.wait(read), Ok(numbers.clone()));
        assert_eq!(cluster.read(survivor), Err(Error::TimedOut));
        let view = cluster.view(survivor, |_| true);
        assert_eq!((view.is_current(), &view.last_known().0), (false, &numbers));
    }
}

#[test]
fn a_survivor_without_a_cluster_id_keeps_its_commit_index() {
    let mut cluster: Cluster = Cluster::new(3, 3);
    (1..=3).for_each(|id| cluster.power_on(id));
    while cluster.services[0].status().leader.is_none() {
        cluster.boards.run(1);
    }
    // The agreement on a cluster ID needs all members.
    cluster.boards.power_off(3);
    for number in 0..5 {
        cluster.write(1, number).unwrap();
    }
    cluster.boards.run(1_500);
    assert_eq!(cluster.services[0].status().members.cluster_id, None);
    (1..=2).for_each(|id| cluster.boards.power_off(id));
    for survivor in [1, 2] {
        cluster.power_on(survivor);
        let read = cluster.services[survivor - 1].read_stale(|numbers| numbers.0.clone());
        assert_eq!(cluster.wait(read), Ok(Vec::from_iter(0..5)));
        cluster.boards.power_off(survivor);
    }
}

#[test]
fn a_busy_leader_that_loses_its_quorum_keeps_all_commits_and_shows_no_other_entry() {
    let mut cluster = Cluster::started(3, 2);
    for number in 1..40 {
        cluster.boards.run(1_000);
        cluster.write(1, number).unwrap();
    }
    assert_eq!(cluster.services[0].status().leader, Some(1));
    cluster.isolate(1, true);
    assert_eq!(cluster.write(1, 999), Err(Error::TimedOut));
    cluster.power_on(1);
    cluster.boards.run(1_000);
    assert_eq!(
        cluster.view(1, |_| true).last_known().0,
        Vec::from_iter(0..40)
    );
}

#[test]
fn a_stale_read_at_boot_waits_for_the_snapshot() {
    // One of these ends right after a snapshot, which is then newer than the stored commit index.
    for count in 76..88 {
        let mut cluster = Cluster::started(3, 7);
        cluster.boards.run(2_000);
        for number in 1..count {
            cluster.write(1, number).unwrap();
        }
        (1..=3).for_each(|id| cluster.boards.power_off(id));
        cluster.power_on(1);
        let read = cluster.services[0].read_stale(|it| it.0.len());
        assert!(cluster.wait(read).unwrap() > 0, "{count}");
    }
}
