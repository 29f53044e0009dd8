//! A board dies. An operator plugs in whatever is in the drawer, and obeys the consoles, while the power fails.
//!
//! If the operator gets stuck, correct the advice, not the operator.

use super::Cluster;

const BOARDS: [usize; 3] = [1, 2, 3];

/// Types the first command in a message, and obeys the error that may follow.
fn obey(cluster: &mut Cluster, survivor: usize, spare: usize, message: &str, story: &mut String) {
    match message.split('`').nth(1) {
        Some(command @ "format yes") => {
            *story += &cluster.ask(spare, command);
            cluster.attach(spare);
        }
        Some(command) => {
            let output = cluster.ask(survivor, command);
            *story += &output;
            if let Some((_, error)) = output.split_once("\nerror ") {
                assert_ne!(error, message, "the advice leads in a circle: {story}");
                obey(cluster, survivor, spare, error, story);
            }
        }
        None => {}
    }
}

/// Follows the advice of a survivor until all boards are healthy. The operator knows which board is the spare.
fn repair(cluster: &mut Cluster, spare: usize, story: &mut String) {
    for _ in 0..6 {
        cluster.boards.run(3_500);
        let statuses = BOARDS.map(|id| cluster.ask(id, "status"));
        if statuses
            .iter()
            .all(|it| it.contains("members 1 2 3 healthy"))
        {
            return;
        }
        let survivor = (spare + cluster.boards.random.below(2)) % 3 + 1;
        let status = &statuses[survivor - 1];
        *story += &format!("\n{survivor}> status{status}");
        let advice = status
            .lines()
            .find(|it| it.starts_with(&format!("* node {spare} ")));
        obey(cluster, survivor, spare, advice.unwrap_or(""), story);
    }
    panic!("the operator is stuck: {story}");
}

/// Checks that the spare has all data, and makes a quorum with one other board.
fn assert_replaced(cluster: &mut Cluster, spare: usize, numbers: &mut Vec<u32>, story: &str) {
    let other = spare % 3 + 1;
    cluster.boards.power_off(other);
    numbers.push(spare as u32);
    assert_eq!(
        cluster.write(spare, spare as u32),
        Ok(numbers.len()),
        "{story}"
    );
    cluster.attach(other);
    for id in BOARDS {
        assert_eq!(cluster.read(id).as_ref(), Ok(&*numbers), "{story}");
    }
}

fn is_long() -> bool {
    std::env::var_os("RAFTBARE_LONG").is_some()
}

#[test]
fn the_power_can_fail_after_each_flash_write_of_a_replacement() {
    let victims: [&[usize]; 4] = [&BOARDS, &[1], &[2], &[3]];
    for victims in &victims[..if is_long() { 4 } else { 1 }] {
        for steps in 1.. {
            let mut cluster = Cluster::with_consoles(3, 1);
            cluster.swap(2, None);
            cluster.boards.run(2_500);
            let mut output = cluster.enter(3, "replace 2", 0);
            for _ in 0..steps {
                let before = cluster.boards.flash_steps();
                while cluster.boards.flash_steps() == before && !output.contains("\nok ") {
                    output += &cluster.listen(3, 1);
                    assert!(!output.contains("\nerror "), "{output}");
                }
            }
            victims.iter().for_each(|&id| cluster.attach(id));
            let mut story = format!("{victims:?} fail after {steps} steps");
            repair(&mut cluster, 2, &mut story);
            assert_replaced(&mut cluster, 2, &mut vec![20], &story);
            if output.contains("\nok ") {
                assert!(steps > 20, "{story}");
                break;
            }
        }
    }
}

#[test]
fn blank_used_and_returning_boards_end_in_a_healthy_cluster_with_all_data() {
    let used = Cluster::used_spares(2, 100);
    for seed in 0..if is_long() { 400 } else { 12 } {
        let mut cluster = Cluster::with_consoles(3, seed);
        let mut drawers = used.clone().map(|flash| vec![flash]);
        let mut numbers = vec![20];
        let mut story = format!("seed {seed}");
        for _ in 0..3 {
            let spare = 1 + cluster.boards.random.below(3);
            let drawer = &mut drawers[spare - 1];
            for _ in 0..=cluster.boards.random.below(3) {
                let choice = cluster.boards.random.below(2 * drawer.len());
                let flash = (choice < drawer.len()).then(|| drawer.remove(choice));
                drawer.push(cluster.swap(spare, flash));
                cluster.boards.run(2_000);
                let ms = cluster.boards.random.below(1_500) as u64;
                story += &cluster.enter(spare % 3 + 1, &format!("replace {spare}"), ms);
                for id in BOARDS {
                    if cluster.boards.random.one_in(2) {
                        cluster.attach(id);
                    }
                }
            }
            repair(&mut cluster, spare, &mut story);
            assert_replaced(&mut cluster, spare, &mut numbers, &story);
        }
    }
}
