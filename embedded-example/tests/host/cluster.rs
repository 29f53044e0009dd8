//! Whole boards in one process: their loops, links, stores and consoles, on a clock that only the test moves on.

mod harness;
mod operator;

use harness::Cluster;

/// Boards with formatted stores, of which the first one has founded a cluster with all.
fn founded(count: usize, seed: u64) -> Cluster {
    let mut cluster = Cluster::new(count, seed);
    for id in (2..=count).rev() {
        assert_eq!(cluster.ask(id, "format"), "ok formatting");
    }
    let voters: Vec<String> = (1..=count).map(|id| id.to_string()).collect();
    let found = format!("format {}", voters.join(" "));
    assert_eq!(cluster.ask(1, &found), "ok formatting");
    cluster.wait_from(1, 0, "* node 1 starts", 5_000);
    cluster
}

/// Commits at the leader, whoever that is when it is tried.
fn put(cluster: &mut Cluster, key: &str, value: &str) -> usize {
    for _ in 0..20 {
        let leader = cluster.leader(20_000);
        let answer = cluster.ask(leader, &format!("put {key} {value}"));
        if answer.starts_with("ok ") {
            return leader;
        }
        cluster.run(200);
    }
    panic!("nothing is committed: {:#?}", cluster.lines());
}

fn get(cluster: &mut Cluster, key: &str) -> String {
    for _ in 0..20 {
        let leader = cluster.leader(20_000);
        let answer = cluster.ask(leader, &format!("get {key}"));
        if let Some((value, _)) = answer
            .strip_prefix("ok ")
            .and_then(|it| it.rsplit_once(" in "))
        {
            return value.to_owned();
        }
        cluster.run(200);
    }
    panic!("nothing can be read: {:#?}", cluster.lines());
}

/// Waits until each of these nodes has applied this.
fn wait_applied(cluster: &mut Cluster, ids: &[usize], command: &str) {
    for &id in ids {
        cluster.wait_from(id, 0, command, 20_000);
    }
}

#[test]
fn three_boards_elect_commit_and_go_on_without_the_leader() {
    let mut cluster = founded(3, 1);
    let leader = put(&mut cluster, "colour", "green");
    wait_applied(&mut cluster, &[1, 2, 3], "put colour green");
    let other = leader % 3 + 1;
    let refused = cluster.ask(other, "put colour red");
    assert_eq!(
        refused,
        format!("error this node does not lead: try at node {leader}")
    );
    cluster.power_off(leader);
    let second = put(&mut cluster, "colour", "blue");
    assert_ne!(second, leader);
    cluster.power_on(leader);
    wait_applied(&mut cluster, &[leader], "put colour blue");
    assert_eq!(get(&mut cluster, "colour"), "colour = blue");
}

#[test]
fn acknowledged_writes_survive_a_power_cut_of_all_boards() {
    let mut cluster = founded(3, 2);
    for round in 0..8 {
        let value = format!("v{round}");
        put(&mut cluster, "k", &value);
        // At another moment in each round.
        cluster.run(round * 7);
        (1..=3).for_each(|id| cluster.power_off(id));
        cluster.run(20);
        (1..=3).for_each(|id| cluster.power_on(id));
        assert_eq!(get(&mut cluster, "k"), format!("k = {value}"));
    }
}

#[test]
fn five_in_a_ring_commit_over_noisy_wires_and_around_a_cut() {
    let mut cluster = founded(5, 3);
    cluster.boards.bits_per_error = 20_000;
    put(&mut cluster, "a", "1");
    wait_applied(&mut cluster, &[1, 2, 3, 4, 5], "put a 1");
    assert!(
        cluster
            .ask(1, "peers")
            .starts_with("ok config {1,2,3,4,5} voters 1 2 3 4 5 routes 2:")
    );
    cluster.set_cut(1, 2, true);
    put(&mut cluster, "a", "2");
    wait_applied(&mut cluster, &[1, 2, 3, 4, 5], "put a 2");
    // Two cuts divide the ring: three go on, two wait.
    cluster.set_cut(3, 4, true);
    cluster.run(3_000);
    let leader = put(&mut cluster, "a", "3");
    assert!(
        [1, 4, 5].contains(&leader),
        "{leader} cannot have a majority"
    );
    wait_applied(&mut cluster, &[1, 4, 5], "put a 3");
    let from = cluster.line_count(2);
    cluster.type_at(2, "get a");
    cluster.wait_from(2, from, "error ", 10_000);
    cluster.set_cut(1, 2, false);
    cluster.set_cut(3, 4, false);
    wait_applied(&mut cluster, &[2, 3], "put a 3");
    assert_eq!(get(&mut cluster, "a"), "a = 3");
}

#[test]
fn a_board_that_was_off_for_long_gets_a_snapshot() {
    let mut cluster = founded(3, 4);
    put(&mut cluster, "first", "1");
    wait_applied(&mut cluster, &[1, 2, 3], "put first 1");
    cluster.power_off(3);
    for number in 0..120 {
        put(
            &mut cluster,
            &format!("k{}", number % 20),
            &number.to_string(),
        );
    }
    let leader = cluster.leader(5_000);
    assert!(!cluster.ask(leader, "status").contains("snapshot 0/0"));
    cluster.power_on(3);
    put(&mut cluster, "last", "yes");
    wait_applied(&mut cluster, &[3], "put last yes");
    let status = cluster.ask(3, "status");
    assert!(status.contains("settings 22/28"), "{status}");
    assert!(!status.contains("snapshot 0/0"), "{status}");
    // All accepted commands are durable.
    (1..=3).for_each(|id| cluster.power_off(id));
    (1..=3).for_each(|id| cluster.power_on(id));
    assert_eq!(get(&mut cluster, "first"), "first = 1");
    assert_eq!(get(&mut cluster, "k19"), "k19 = 119");
}

#[test]
fn boards_are_added_and_removed() {
    let mut cluster = Cluster::new(4, 5);
    for id in [2, 3, 4] {
        assert_eq!(cluster.ask(id, "format"), "ok formatting");
    }
    assert_eq!(cluster.ask(1, "format 1 2 3"), "ok formatting");
    cluster.wait_from(1, 0, "* node 1 starts", 5_000);
    put(&mut cluster, "k", "1");
    let leader = cluster.leader(5_000);
    assert_eq!(cluster.ask(leader, "add 4"), "ok the voters are 1 2 3 4");
    wait_applied(&mut cluster, &[4], "put k 1");
    let leader = cluster.leader(5_000);
    assert_eq!(
        cluster.ask(leader, "add 4"),
        "error node 4 is already a voter"
    );
    let gone = leader % 4 + 1;
    let rest = cluster.ask(leader, &format!("remove {gone}"));
    assert!(rest.starts_with("ok the voters are"), "{rest}");
    assert!(!rest.contains(&gone.to_string()), "{rest}");
    cluster.power_off(gone);
    put(&mut cluster, "k", "2");
}

#[test]
fn a_board_that_does_not_answer_is_not_added() {
    let mut cluster = Cluster::new(4, 9);
    for id in [2, 3] {
        assert_eq!(cluster.ask(id, "format"), "ok formatting");
    }
    assert_eq!(cluster.ask(1, "format 1 2 3"), "ok formatting");
    cluster.wait_from(1, 0, "* node 1 starts", 5_000);
    let leader = put(&mut cluster, "k", "1");
    // One that does not exist, and one without a store.
    for id in [9, 4] {
        let answer = cluster.ask(leader, &format!("add {id}"));
        let expected = format!("error node {id} has not answered within ");
        assert!(answer.starts_with(&expected), "{answer}");
    }
    // The majority is that of three, as before.
    cluster.power_off(leader % 3 + 1);
    let leader = put(&mut cluster, "k", "2");
    assert_eq!(cluster.ask(4, "format"), "ok formatting");
    cluster.wait_from(4, 0, "* node 4 starts", 5_000);
    assert_eq!(cluster.ask(leader, "add 4"), "ok the voters are 1 2 3 4");
}

#[test]
fn pasted_lines_are_all_answered_in_order() {
    let mut cluster = founded(3, 10);
    let leader = put(&mut cluster, "k", "0");
    let from = cluster.line_count(leader);
    let lines = (0..25).map(|number| format!("put k{number} v{number}\r\nget k{number}\r\n"));
    cluster.type_at(leader, &lines.collect::<String>());
    cluster.run(5_000);
    let lines = cluster.lines()[leader - 1].iter().skip(from);
    let answers: Vec<&String> = lines.filter(|line| !line.starts_with('*')).collect();
    assert_eq!(answers.len(), 50, "{answers:#?}");
    for (number, pair) in answers.chunks(2).enumerate() {
        let read = format!("ok k{number} = v{number} in ");
        assert!(pair[0].starts_with("ok added at "), "{pair:?}");
        assert!(pair[1].starts_with(&read), "{pair:?}");
    }
}

#[test]
fn formatting_an_existing_store_needs_confirmation() {
    let mut cluster = Cluster::new(3, 6);
    let blank = cluster.ask(1, "put a 1");
    assert!(
        blank.starts_with("error there is no store yet: `format`"),
        "{blank}"
    );
    assert!(blank.ends_with("an unused node ID"), "{blank}");
    assert_eq!(cluster.ask(1, "format 1"), "ok formatting");
    cluster.wait_from(1, 0, "* leader of term 1", 5_000);
    assert!(cluster.ask(1, "put a 1").starts_with("ok added at 1/"));
    assert!(
        cluster
            .ask(1, "format")
            .starts_with("error this node already has data")
    );
    assert!(cluster.ask(1, "get a").starts_with("ok a = 1 in "));
    assert!(
        cluster
            .ask(1, "snapshot")
            .starts_with("ok it is stored in ")
    );
    assert!(
        cluster
            .ask(1, "snapshot")
            .starts_with("error nothing was applied")
    );
    let from = cluster.line_count(1);
    assert_eq!(cluster.ask(1, "format yes"), "ok formatting");
    cluster.wait_from(1, from, "* node 1 starts in term 0 at 0/0", 5_000);
    assert!(
        cluster
            .ask(1, "get a")
            .starts_with("error this node does not lead")
    );
}

#[test]
fn the_same_seed_gives_the_same_console_output() {
    let story = |seed| {
        let mut cluster = founded(3, seed);
        cluster.boards.bits_per_error = 5_000;
        for number in 0..5 {
            put(&mut cluster, "k", &number.to_string());
        }
        format!("{:?}", cluster.lines())
    };
    let first = story(7);
    assert_eq!(first, story(7));
    assert_ne!(first, story(8));
}

#[test]
fn a_used_spare_is_refused_and_so_is_an_empty_store_under_the_id_of_a_voter() {
    let mut bench = founded(3, 0xbe_0000);
    for number in 0..100 {
        put(&mut bench, "colour", "test");
        if number % 40 == 39 {
            (1..=3).for_each(|id| bench.power_off(id));
            (1..=3).for_each(|id| bench.power_on(id));
        }
    }
    let spare = bench.boards.image(2);
    drop(bench);
    let mut cluster = founded(3, 11);
    put(&mut cluster, "colour", "green");
    cluster.run(1_000);
    cluster.power_off(2);
    cluster.boards.write_image(2, spare);
    cluster.power_on(2);
    cluster.run(5_000);
    assert_eq!(get(&mut cluster, "colour"), "colour = green");
    assert!(cluster.ask(1, "status").contains(" leader term 1 "));
    for (id, other) in [(1, 2), (3, 2), (2, 1)] {
        cluster.wait_from(
            id,
            0,
            &format!("* node {other} belongs to another cluster"),
            1,
        );
    }
    for (id, line) in [(1, "format yes"), (3, "format yes 1 2 3")] {
        let answer = cluster.ask(id, line);
        assert!(answer.starts_with("error not erased"), "{answer}");
    }
    assert_eq!(cluster.ask(2, "format yes"), "ok formatting");
    for id in [1, 2] {
        cluster.wait_from(
            id,
            0,
            "* node 2 is a voter of an existing cluster, but",
            5_000,
        );
    }
    assert!(cluster.ask(2, "status").contains(" term 0 "));
    assert!(cluster.ask(1, "remove 2").starts_with("ok "));
    cluster.run(5_000);
    let answer = cluster.ask(2, "get colour");
    assert!(answer.contains("only if it never had a node 2"), "{answer}");
    for id in [1, 3] {
        assert_eq!(cluster.ask(id, "format yes"), "ok formatting");
    }
}

#[test]
fn a_damaged_store_is_reported_and_its_snapshot_is_replaced_for_a_new_board() {
    let mut cluster = Cluster::new(2, 14);
    cluster.ask(1, "format 1");
    cluster.ask(2, "format");
    for _ in 0..70 {
        put(&mut cluster, "colour", "ultramarine");
    }
    assert!(cluster.ask(1, "snapshot").starts_with("ok "));
    cluster.run(500);
    // The entries, and the snapshot.
    (0..71).for_each(|_| cluster.boards.damage(1, b"ultramarine"));
    cluster.boards.skip_day(0);
    cluster.wait_from(1, 0, "* node 1 has a damaged store", 5_000);
    assert_eq!(cluster.ask(1, "add 2"), "ok the voters are 1 2");
}

#[test]
fn the_cluster_id_outlasts_laps_of_the_ring() {
    let mut cluster = founded(1, 12);
    // Each boot begins a new sector, of eleven.
    let ids = [(); 25].map(|()| {
        put(&mut cluster, "k", "1");
        cluster.run(200);
        let from = cluster.line_count(1);
        cluster.ask(1, "peers");
        let id = cluster.wait_from(1, from, "* cluster ID ", 1);
        cluster.power_off(1);
        cluster.power_on(1);
        id
    });
    assert!(ids.iter().all(|id| *id == ids[0]), "{ids:?}");
}

#[test]
fn an_invited_board_reports_no_restart() {
    let mut cluster = Cluster::new(2, 13);
    (1..=2).for_each(|id| cluster.power_on(id));
    cluster.ask(1, "format 1");
    cluster.ask(2, "format");
    put(&mut cluster, "k", "1");
    cluster.run(2_000);
    let from = cluster.line_count(2);
    cluster.ask(1, "add 2");
    cluster.wait_from(2, from, "put k 1", 5_000);
    let lines = &cluster.lines()[1][from..];
    assert!(lines.iter().all(|it| !it.contains("starts")), "{lines:?}");
}

#[test]
fn a_board_keeps_the_last_copy_until_it_is_unsealed() {
    let mut cluster = founded(3, 8);
    let kept = put(&mut cluster, "key", "first");
    let [rolled_back, absent] = [kept % 3 + 1, (kept + 1) % 3 + 1];
    cluster.run(2_000);
    cluster.power_off(absent);
    let older = cluster.boards.image(rolled_back);
    put(&mut cluster, "key", "only here");
    let isolate = |cluster: &mut Cluster, is_cut| {
        (1..=3).for_each(|id| cluster.set_cut(kept, id, is_cut));
    };
    isolate(&mut cluster, true);
    cluster.power_off(rolled_back);
    cluster.boards.write_image(rolled_back, older);
    cluster.power_on(rolled_back);
    cluster.power_on(absent);
    cluster.run(5_000);
    put(&mut cluster, "key", "other");
    isolate(&mut cluster, false);
    cluster.run(5_000);

    cluster.power_off(kept);
    cluster.power_on(kept);
    cluster.run(5_000);
    let from = cluster.line_count(kept);
    cluster.ask(kept, "status");
    cluster.wait_from(kept, from, "and type `unseal yes`", 100);
    let has_copy = |cluster: &Cluster| {
        String::from_utf8_lossy(&cluster.boards.image(kept)).contains("only here")
    };
    assert!(has_copy(&cluster));
    assert_eq!(cluster.ask(kept, "unseal"), "error type: unseal yes");
    assert_eq!(cluster.ask(kept, "unseal yes"), "ok unsealed");
    cluster.wait_from(kept, from, "* follower of", 10_000);
}
