//! Blank boards create no second cluster beside boards that were added later.

use raftbare_embedded::service::Waiting;

use super::Cluster;

#[test]
fn blank_first_nodes_wait_while_they_hear_the_added_boards() {
    for seed in 0..8 {
        let mut cluster: Cluster = Cluster::new(5, seed);
        cluster.first_nodes = vec![1, 2, 3];
        (1..=5).for_each(|id| cluster.power_on(id));
        assert_eq!(cluster.write(1, 7), Ok(1));
        cluster.boards.run(2_000);
        for id in [4, 5] {
            assert_eq!(cluster.wait(cluster.services[0].add_node(id)), Ok(()));
        }
        cluster.boards.run(2_000);

        // The whole site is switched on at once, or only the blank boards are.
        let restarted = if seed % 2 == 0 { 1..=5 } else { 1..=3 };
        restarted
            .clone()
            .for_each(|id| cluster.boards.power_off(id));
        (1..=3).for_each(|id| cluster.boards.replace_flash(id));
        cluster.boards.run(3_000);
        restarted.for_each(|id| cluster.power_on(id));
        cluster.boards.run(10_000);
        let first_nodes = Vec::from_iter(cluster.services[..3].iter().map(|it| it.status()));
        assert!(first_nodes.iter().all(|it| it.term == 0), "seed {seed}");
        let is_waiting = |it: &raftbare_embedded::service::Status| {
            matches!(it.waiting, Some(Waiting::BesideCluster(_)))
        };
        assert!(first_nodes.iter().any(is_waiting), "seed {seed}");

        // The owner gives the old cluster up.
        for id in [4, 5] {
            cluster.boards.replace_flash(id);
            cluster.power_on(id);
        }
        cluster.boards.run(4_000);
        assert_eq!(cluster.write(1, 8), Ok(1), "seed {seed}");
    }
}
