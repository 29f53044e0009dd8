//! Boards die, and bits flip. An operator plugs in whatever is in the drawer, and obeys the consoles, sometimes in the
//! wrong window, while the power fails.
//!
//! If the operator gets stuck, correct the advice, not the operator.

use super::Cluster;
use crate::seeds::seeds_or;

const BOARDS: [usize; 3] = [1, 2, 3];

/// Types the first command in a member's message about a board, and obeys the error that may follow.
fn obey(cluster: &mut Cluster, member: usize, board: usize, message: &str, story: &mut String) {
    if message.contains("blank board") && !cluster.boards.is_on(board) {
        cluster.swap(board, None);
    }
    match message.split('`').nth(1) {
        Some(command @ "format yes") => {
            if cluster.boards.random.one_in(2) {
                *story += &format!("{member}> {command}{}", cluster.ask(member, command));
            }
            *story += &cluster.ask(board, command);
            cluster.attach(board);
        }
        Some(command) => {
            let output = cluster.ask(member, &command.replace("NODE", &board.to_string()));
            *story += &output;
            if let Some((_, error)) = output.split_once("\nerror ") {
                assert_ne!(error, message, "the advice leads in a circle: {story}");
                obey(cluster, member, board, error, story);
            }
        }
        None => {}
    }
}

/// Follows the first advice of any member that has a leader, until all boards with power say that they are healthy.
fn repair(cluster: &mut Cluster, story: &mut String) {
    for _ in 0..8 {
        cluster.boards.run(3_500);
        let mut statuses = Vec::new();
        for id in BOARDS {
            if cluster.boards.is_on(id) {
                statuses.push((id, cluster.ask(id, "status")));
            }
        }
        if statuses
            .iter()
            .all(|(_, status)| status.contains(" healthy"))
        {
            return;
        }
        let first = cluster.boards.random.below(statuses.len());
        statuses.rotate_left(first);
        for (member, status) in statuses {
            *story += &format!("\n{member}> status{status}");
            if status.contains(" degraded")
                && let Some(line) = status.lines().find_map(|line| line.strip_prefix("* node "))
                && let Some((board, advice)) = line.split_once(' ')
                && board != member.to_string()
            {
                obey(cluster, member, board.parse().unwrap(), advice, story);
                break;
            }
        }
    }
    panic!("the operator is stuck: {story}");
}

/// Checks that the other boards make a quorum without the `dead` one, and have all data, also after a power cycle.
fn assert_survives(cluster: &mut Cluster, dead: usize, numbers: &mut Vec<u32>, story: &str) {
    cluster.boards.power_off(dead);
    let others = BOARDS.into_iter().filter(|&id| cluster.boards.is_on(id));
    for id in others.collect::<Vec<_>>() {
        numbers.push(id as u32);
        assert_eq!(cluster.write(id, id as u32), Ok(numbers.len()), "{story}");
    }
    for id in BOARDS.into_iter().filter(|&id| id != dead) {
        cluster.attach(id);
    }
    assert_eq!(
        cluster.read(dead % 3 + 1).as_ref(),
        Ok(&*numbers),
        "{story}"
    );
    cluster.attach(dead);
    for id in BOARDS {
        assert_eq!(cluster.read(id).as_ref(), Ok(&*numbers), "{story}");
    }
}

fn seeds() -> std::ops::Range<u64> {
    seeds_or(0..if is_long() { 400 } else { 12 })
}

fn is_long() -> bool {
    std::env::var_os("RAFTBARE_LONG").is_some()
}

#[test]
fn the_power_can_fail_after_each_flash_write_of_a_replacement() {
    let victims: [&[usize]; 4] = [&BOARDS, &[1], &[2], &[3]];
    let victims = &victims[..if is_long() { 4 } else { 1 }];
    for (victims, spare_dies) in victims.iter().flat_map(|ids| [(ids, false), (ids, true)]) {
        for steps in 1.. {
            let mut cluster = Cluster::with_consoles(3, 1);
            let old = cluster.swap(2, None);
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
            if spare_dies {
                story += ", and the spare dies";
                cluster.boards.power_off(2);
            }
            repair(&mut cluster, &mut story);
            assert_survives(&mut cluster, 3, &mut vec![20], &story);
            cluster.swap(2, Some(old));
            cluster.boards.run(3_000);
            for id in [1, 3] {
                cluster.assert_says(id, "format yes", "\nerror not erased");
            }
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
    for seed in seeds() {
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
            repair(&mut cluster, &mut story);
            assert_survives(&mut cluster, spare % 3 + 1, &mut numbers, &story);
        }
    }
}

#[test]
fn boards_that_are_healthy_a_day_after_bits_have_flipped_survive_the_next_failure() {
    for seed in seeds() {
        let mut cluster = Cluster::with_consoles(3, seed);
        let mut numbers = vec![20];
        let mut story = format!("seed {seed}");
        for _ in 0..3 {
            for number in 0..cluster.boards.random.below(100) as u32 {
                numbers.push(number);
                assert_eq!(cluster.write(1, number), Ok(numbers.len()), "{story}");
            }
            let damaged = 1 + cluster.boards.random.below(3);
            let addresses = cluster.boards.programmed(damaged);
            for _ in 0..=cluster.boards.random.below(3) {
                let address = addresses[cluster.boards.random.below(addresses.len())];
                story += &format!("\na bit flips at {address} of board {damaged}");
                cluster.boards.flip(damaged, address);
            }
            match cluster.boards.random.below(4) {
                0 => cluster.attach(damaged),
                1 => cluster.boards.power_off(damaged % 3 + 1),
                _ => {}
            }
            cluster.boards.skip_day(1_000);
            repair(&mut cluster, &mut story);
            let dead = 1 + cluster.boards.random.below(3);
            assert_survives(&mut cluster, dead, &mut numbers, &story);
        }
    }
}

#[test]
fn a_console_takes_back_its_alarm_once_the_cluster_is_healthy() {
    const HEALTHY: &str = "* members 1 2 3 healthy";
    let mut cluster = Cluster::with_consoles(3, 71);
    let output = cluster.listen(1, 8_000);
    assert!(!output.contains(HEALTHY), "{output}");
    for (missing, alarm) in [(&[3][..], "node 3 is absent"), (&[2, 3], "waits for nodes")] {
        missing.iter().for_each(|&id| cluster.boards.power_off(id));
        let output = cluster.listen(1, 10_000);
        assert!(
            output.contains(alarm) && !output.contains(HEALTHY),
            "{output}"
        );
        missing.iter().for_each(|&id| cluster.attach(id));
        let output = cluster.listen(1, 15_000);
        assert_eq!(output.matches(HEALTHY).count(), 1, "{output}");
    }
}

#[test]
fn a_removed_board_that_calls_for_a_members_predecessor_does_not_let_that_member_be_erased() {
    let mut cluster = Cluster::with_consoles(3, 1);
    let [old, _] = [1, 2].map(|id| {
        let old = cluster.swap(id, None);
        cluster.boards.run(2_500);
        cluster.assert_says(3, &format!("replace {id}"), "\nok ");
        old
    });
    cluster.swap(1, Some(old));
    cluster.boards.run(3_500);
    for _ in 0..100 {
        cluster.boards.run(10);
        cluster.assert_says(2, "format yes", "\nerror not erased");
    }
}
