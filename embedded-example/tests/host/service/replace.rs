//! The day on which a board dies: blank, used and returning boards, as the consoles show them.

use super::Cluster;

#[track_caller]
fn assert_healthy(cluster: &mut Cluster, members: &str, numbers: &[u32]) {
    cluster.boards.run(4_000);
    for id in members.split(' ').map(|it| it.parse().unwrap()) {
        assert_eq!(cluster.read(id).as_deref(), Ok(numbers));
        cluster.assert_says(id, "status", &format!("members {members} healthy"));
    }
}

#[test]
fn a_used_spare_changes_nothing_and_both_sides_say_so() {
    for (boots, writes) in [(2, 100), (0, 2), (3, 0)] {
        let [_, spare, _] = Cluster::used_spares(boots, writes);
        let mut cluster = Cluster::with_consoles(3, 1);
        cluster.swap(2, Some(spare));
        // The spare is the first to call an election.
        cluster.boards.run(400);
        [1, 3].into_iter().for_each(|id| cluster.attach(id));
        cluster.boards.run(4_000);
        let flashes = [1, 2, 3].map(|id| cluster.boards.image(id));
        assert_eq!(cluster.read(1), Ok(vec![20]));
        assert!(cluster.read(2).is_err());
        for (id, other) in [(1, 2), (3, 2), (2, 1)] {
            let output = cluster.listen(id, 100);
            assert!(
                output.contains(&format!("* node {other} belongs to another cluster")),
                "{output}"
            );
        }
        cluster.assert_says(3, "replace 2", "error that board has other data");
        assert!(flashes == [1, 2, 3].map(|id| cluster.boards.image(id)));
    }
}

#[test]
fn a_blank_board_replaces_a_member_only_on_command_and_the_old_one_is_refused() {
    let mut cluster = Cluster::with_consoles(3, 2);
    let old = cluster.swap(2, None);
    cluster.boards.run(10_000);
    cluster.assert_says(3, "status", "type `replace 2`");
    cluster.assert_says(3, "add 2", "error another board has had this node ID");
    assert!(cluster.boards.image(2).iter().all(|&byte| byte == 0xff));
    cluster.assert_says(3, "replace 2", "ok node 2 is replaced");
    (1..=3).for_each(|id| cluster.assert_says(id, "status", "members 1 2 3 healthy"));
    assert_healthy(&mut cluster, "1 2 3", &[20]);
    cluster.boards.power_off(1);
    assert_eq!(cluster.write(2, 21), Ok(2));

    let new = cluster.swap(2, Some(old));
    cluster.boards.run(2_000);
    assert!(cluster.read(3).is_err(), "the old board makes a quorum");
    cluster.assert_says(2, "status", "* node 2 was removed");
    cluster.assert_says(
        3,
        "status",
        "* node 2 belongs to another cluster or was removed",
    );
    cluster.swap(2, Some(new));
    cluster.attach(1);
    assert_healthy(&mut cluster, "1 2 3", &[20, 21]);
}

#[test]
fn a_formatted_spare_without_entries_does_not_vote_for_a_member() {
    let mut bench: Cluster = Cluster::new(3, 3);
    (1..=3).for_each(|id| bench.attach(id));
    while bench.boards.image(2).iter().all(|&byte| byte == 0xff) {
        bench.boards.run(1);
    }
    let spare = bench.boards.image(2);
    drop(bench);
    let mut cluster = Cluster::with_consoles(3, 4);
    cluster.boards.power_off(1);
    cluster.swap(2, Some(spare));
    assert!(cluster.read(3).is_err());
    cluster.attach(1);
    cluster.assert_says(1, "replace 2", "ok node 2 is replaced");
    assert_healthy(&mut cluster, "1 2 3", &[20]);
}

#[test]
fn mistaken_commands_change_nothing() {
    let mut cluster = Cluster::with_consoles(3, 5);
    for (line, error) in [
        ("replace 2", "that member still answers"),
        ("replace 3", "that member still answers"),
        ("replace 7", "the new node does not answer"),
        ("remove 7", "node 7 is not a member"),
        ("replace", "type: "),
        ("remove 1 2", "type: "),
        ("remove 18", "a node ID must be from 1 to 15"),
    ] {
        cluster.assert_says(3, line, &format!("\nerror {error}"));
    }
    cluster.boards.power_off(2);
    cluster.assert_says(1, "replace 2", "error the new node does not answer");
    cluster.attach(2);
    assert_healthy(&mut cluster, "1 2 3", &[20]);
}

#[test]
fn each_survivor_names_a_dead_member() {
    for dead in 1..=3 {
        let mut cluster = Cluster::with_consoles(3, 6);
        cluster.boards.power_off(dead);
        cluster.boards.run(3_000);
        for id in (1..=3).filter(|&id| id != dead) {
            cluster.assert_says(id, "status", "members 1 2 3 degraded");
            cluster.assert_says(id, "status", &format!("* node {dead} is absent"));
        }
    }
}

#[test]
fn a_removed_board_says_so_also_after_a_restart() {
    for (at, gone, rest) in [(1, 3, "1 2"), (3, 3, "1 2"), (1, 1, "2 3")] {
        let mut cluster = Cluster::with_consoles(3, 7);
        cluster.assert_says(at, &format!("remove {gone}"), "\nok ");
        for _ in 0..2 {
            cluster.boards.run(3_000);
            cluster.assert_says(gone, "status", "\nok removed");
            for id in (1..=3).filter(|&id| id != gone) {
                cluster.assert_says(id, "status", "or was removed");
            }
            assert!(
                cluster
                    .write(gone, 1)
                    .unwrap_err()
                    .to_string()
                    .contains("removed")
            );
            cluster.attach(gone);
        }
        cluster.boards.power_off(gone);
        assert_healthy(&mut cluster, rest, &[20]);
    }
}

#[test]
fn a_cluster_grows_with_a_longer_list_of_first_nodes() {
    for reflashed in [0, 3] {
        let mut cluster = Cluster::with_consoles(5, 8);
        cluster.first_nodes = vec![1, 2, 3, 4, 5];
        (1..=reflashed)
            .chain([4, 5])
            .for_each(|id| cluster.attach(id));
        cluster.boards.run(3_000);
        for id in [4, 5] {
            cluster.assert_says(id, "status", "is not a member yet: type `add NODE`");
            assert_eq!(cluster.wait(cluster.services[1].add_node(id as u8)), Ok(()));
        }
        assert_healthy(&mut cluster, "1 2 3 4 5", &[20]);
    }
}

#[test]
fn a_board_joins_when_no_first_node_is_left() {
    let mut cluster = Cluster::with_consoles(6, 9);
    for id in 1..=3 {
        let member = cluster.services[id + 1];
        cluster.boards.power_off(id);
        assert_eq!(cluster.wait(member.remove_node(id as u8)), Ok(()));
        cluster.attach(id + 3);
        assert_eq!(cluster.wait(member.add_node(id as u8 + 3)), Ok(()));
    }
    assert_healthy(&mut cluster, "4 5 6", &[20]);
}

#[test]
fn each_board_is_replaced_in_turn_up_to_the_limit() {
    let mut cluster = Cluster::with_consoles(3, 10);
    let mut numbers = vec![20];
    for round in 0..15 {
        for id in 1..=3 {
            cluster.swap(id, None);
            cluster.assert_says(id % 3 + 1, &format!("replace {id}"), "\nok ");
            numbers.push(round);
            assert_eq!(cluster.write(id, round), Ok(numbers.len()));
        }
    }
    let last = cluster.swap(2, None);
    cluster.assert_says(1, "replace 2", "error this node ID was replaced 15 times");
    cluster.swap(2, Some(last));
    assert_healthy(&mut cluster, "1 2 3", &numbers);
}

#[test]
fn no_member_is_locked_out_if_it_is_off_while_the_cluster_gets_its_id() {
    for (off, ms) in (1..=3).cycle().zip((0..200).step_by(4)) {
        let mut cluster: Cluster = Cluster::new(3, ms);
        (1..=3).for_each(|id| cluster.attach(id));
        while cluster.services[1].status().applied == 0 && cluster.services[0].status().applied == 0
        {
            cluster.boards.run(1);
        }
        cluster.boards.run(ms);
        cluster.boards.power_off(off);
        assert_eq!(cluster.write(off % 3 + 1, 20), Ok(1), "{ms} ms");
        (1..=3).for_each(|id| cluster.attach(id));
        assert_healthy(&mut cluster, "1 2 3", &[20]);
        cluster.assert_says(off, "status", "* cluster ID ");
    }
}

#[test]
fn a_board_that_waits_while_the_cluster_gets_its_id_can_be_added() {
    for ms in (0..700).step_by(20) {
        let mut cluster: Cluster = Cluster::new(4, 11);
        cluster.first_nodes = vec![1, 2, 3];
        (1..=4).for_each(|id| cluster.attach(id));
        while cluster.services[0].status().leader.is_none() {
            cluster.boards.run(1);
        }
        cluster.boards.power_off(3);
        cluster.boards.run(2_000 + ms);
        // This shifts its announcements against the heartbeats.
        cluster.attach(4);
        cluster.boards.run(1_000 - ms);
        cluster.assert_says(1, "status", "no cluster ID yet");
        cluster.attach(3);
        cluster.boards.run(2_000);
        cluster.assert_says(1, "add 4", "\nok node 4 is added");
    }
}

#[test]
fn without_a_cluster_id_a_replacement_needs_all_other_members() {
    let mut cluster: Cluster = Cluster::new(5, 15);
    (1..=5).for_each(|id| cluster.attach(id));
    while cluster.services[0].status().leader.is_none() {
        cluster.boards.run(1);
    }
    [4, 5]
        .into_iter()
        .for_each(|id| cluster.boards.power_off(id));
    assert_eq!(cluster.write(1, 20), Ok(1));
    cluster.swap(5, None);
    cluster.boards.run(3_000);
    cluster.assert_says(1, "replace 5", "error another member is off");
    cluster.attach(4);
    cluster.boards.run(3_000);
    cluster.assert_says(1, "replace 5", "ok node 5 is replaced");
    assert_healthy(&mut cluster, "1 2 3 4 5", &[20]);
}

#[test]
fn an_unfinished_replacement_is_not_healthy_until_it_is_given_up() {
    for ms in (50..500).step_by(50) {
        let mut cluster = Cluster::with_consoles(3, 12);
        cluster.swap(2, None);
        cluster.boards.run(3_000);
        cluster.enter(1, "replace 2", ms);
        cluster.boards.power_off(2);
        [1, 3].into_iter().for_each(|id| cluster.attach(id));
        cluster.boards.run(4_000);
        cluster.assert_says(3, "status", " degraded");
        cluster.assert_says(3, "remove 2", "ok node 2 is removed");
        assert_healthy(&mut cluster, "1 3", &[20]);
        cluster.swap(2, None);
        cluster.assert_says(3, "replace 2", "ok node 2 is replaced");
    }
}

#[test]
fn a_spare_is_not_healthy_before_it_has_the_state() {
    let mut cluster = Cluster::with_consoles(3, 13);
    for _ in 0..500 {
        cluster.write(1, u32::MAX).unwrap();
    }
    cluster.swap(2, None);
    cluster.enter(1, "replace 2", 0);
    let first_healthy = (0..20_000).find_map(|_| {
        cluster.listen(1, 1);
        Some(cluster.services[1].status()).filter(|status| status.members.is_healthy())
    });
    assert!(first_healthy.unwrap().applied > 500);
}

#[test]
fn the_advice_for_a_board_with_an_older_flash_leads_to_its_removal() {
    let mut cluster = Cluster::with_consoles(3, 14);
    let older = cluster.boards.image(2);
    assert_eq!(cluster.write(2, 21), Ok(2));
    cluster.boards.run(1_000);
    cluster.swap(2, Some(older));
    cluster.boards.run(5_000);
    cluster.assert_says(2, "status", "* node 2 has lost data");
    cluster.assert_says(1, "replace 2", "`remove NODE`");
    cluster.assert_says(1, "remove 2", "\nok ");
}
