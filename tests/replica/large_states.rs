//! A follower races against log compaction: `catch_up_bytes`.

use std::collections::HashSet;

use raftbare::replica::Problem;
use raftbare_tests::values::id;

use crate::race::{BUDGET, LINK, NEW, Race, USUAL_BYTES};
use crate::timed::Site;

#[test]
fn a_node_joins_under_writes_at_any_size() {
    for state_bytes in [0, 1_500_000, 3_000_000, 6_000_000] {
        let mut race = Race::new(state_bytes, BUDGET);
        race.add(LINK);
        race.write(8_000);
        race.assert_caught_up();
        assert_eq!(race.problems, HashSet::new());
    }
}

/// The longer time exceeds `transfer_timeouts`, and the writes in that time exceed the state.
#[test]
fn a_node_joins_however_long_it_loads() {
    for load_ms in [3_000, 20_000] {
        let mut race = Race::new(100_000, BUDGET);
        race.load_ms = load_ms;
        race.add(LINK);
        race.write(load_ms + 5_000);
        race.assert_caught_up();
    }
}

#[test]
fn a_node_joins_however_long_the_leader_copies_its_disk() {
    let mut race = Race::new(3_000_000, BUDGET);
    race.timed.is_on_disk = true;
    race.copy_ms = 12_000;
    race.add(LINK);
    race.write(20_000);
    race.assert_caught_up();
    assert_eq!(race.problems, HashSet::new());
}

/// The node needs many compactions to work off the entries from before the snapshot.
#[test]
fn a_link_that_is_barely_faster_than_the_writes_is_enough() {
    let mut race = Race::new(1_000_000, BUDGET);
    race.add(Site {
        bytes_per_ms: 150,
        ..LINK
    });
    race.write(40_000);
    race.assert_caught_up();
    assert_eq!(race.problems, HashSet::new());
}

#[test]
fn an_outpaced_node_is_reported_until_it_has_caught_up() {
    for (state_bytes, load_ms) in [(3_000_000, 0), (100_000, 3_000)] {
        let mut race = Race::new(state_bytes, 0);
        race.load_ms = load_ms;
        race.add(LINK);
        race.write(12_000);
        assert!(!race.has_joined());
        let problem = Problem::MemberOutpaced(id(NEW));
        assert!(race.problems.contains(&problem), "{:?}", race.problems);
        assert!(problem.to_string().contains("`catch_up_bytes`"));

        (0..10_000).for_each(|_| race.step());
        assert!(race.has_joined());
        assert_eq!(race.timed.replica(1).problems().count(), 0);
    }
}

#[test]
fn a_crawling_transfer_takes_no_more_than_the_budget() {
    let budget = 600_000;
    let mut race = Race::new(1_000_000, budget);
    race.add(Site {
        bytes_per_ms: 50,
        ..LINK
    });
    race.write(20_000);
    assert!(
        race.peak_bytes <= budget + USUAL_BYTES,
        "{}",
        race.peak_bytes
    );
    assert!(race.problems.contains(&Problem::MemberOutpaced(id(NEW))));
}

#[test]
fn the_budget_counts_the_overhead_of_short_commands() {
    let budget = 20_000;
    let mut race = Race::with_options(1_000_000, |options| {
        options.catch_up_bytes = budget;
        options.keep_bytes = 0;
    });
    race.command_bytes = 1;
    race.add(Site {
        bytes_per_ms: 50,
        ..LINK
    });
    race.write(15_000);
    let near_budget = budget * 9 / 10..budget * 11 / 10;
    assert!(
        near_budget.contains(&race.peak_bytes),
        "{}",
        race.peak_bytes
    );
}

#[test]
fn a_node_that_dies_while_it_loads_is_given_up_at_the_end_of_the_budget() {
    let budget = 1_000_000;
    let mut race = Race::new(100_000, budget);
    race.load_ms = 1_000_000;
    race.add(LINK);
    race.write(15_000);
    assert!(!race.timed.config(1).contains(id(NEW)));
    assert!(
        race.peak_bytes <= budget + USUAL_BYTES,
        "{}",
        race.peak_bytes
    );
    assert!(race.log_bytes() <= USUAL_BYTES);
}

#[test]
fn a_follower_that_is_down_gets_entries_until_they_exceed_the_budget() {
    for (budget, down_ms, loads) in [(1_000_000, 7_000, 0), (1_000_000, 15_000, 1), (0, 7_000, 1)] {
        let mut race = Race::new(100, budget);
        race.write(2_000);
        race.outage(3, down_ms);
        assert_eq!(race.log_bytes() > USUAL_BYTES, loads == 0);
        race.write(3_000);
        assert_eq!(race.timed.member(3).loads, loads);
        assert!(race.peak_bytes <= budget + USUAL_BYTES);
        assert!(race.log_bytes() <= USUAL_BYTES);
    }
}

#[test]
fn the_budget_covers_a_former_leader_that_has_never_answered_the_new_one() {
    for (down_ms, loads) in [(7_000, 0), (15_000, 1)] {
        let mut race = Race::new(100, 1_000_000);
        race.write(3_000);
        race.timed.replica(1).transfer_leadership(id(2)).unwrap();
        race.timed.advance(500);
        race.timed.replica(2).transfer_leadership(id(1)).unwrap();
        while race.timed.replica(1).node().role().is_follower() {
            race.timed.advance(1);
        }
        race.timed.switch_off(2);
        race.timed.advance(500);
        race.write(down_ms);
        assert_eq!(race.log_bytes() > USUAL_BYTES, loads == 0);
        let options = race.timed.replica(1).options().clone();
        race.timed.switch_on(2, &options);
        race.write(3_000);
        assert_eq!(race.timed.chunks.min(1), loads);
    }
}

#[test]
fn a_transfer_resumes_after_an_outage() {
    let mut race = Race::new(3_000_000, BUDGET);
    race.timed.is_on_disk = true;
    race.add(LINK);
    race.write_until_progress(NEW, 2_000_000);
    race.outage(NEW, 7_000);
    race.write(6_000);
    race.assert_caught_up();
    assert_eq!(race.copies, 1);
    assert!(race.timed.chunk_bytes < 4_000_000);
}

#[test]
fn a_copy_that_ends_during_an_outage_is_kept_for_its_follower() {
    let mut race = Race::new(100_000, BUDGET);
    race.timed.is_on_disk = true;
    race.copy_ms = 2_000;
    race.add(LINK);
    race.write_until_progress(NEW, 0);
    race.outage(NEW, 4_000);
    race.write(6_000);
    race.assert_caught_up();
    assert_eq!(race.copies, 1);
}

#[test]
fn an_idle_cluster_gives_up_a_new_node_that_dies_during_its_transfer() {
    let mut race = Race::new(3_000_000, BUDGET);
    race.add(LINK);
    race.write_until_progress(NEW, 1);
    race.timed.switch_off(NEW);
    for is_member in [true, false] {
        race.timed.advance(30_000);
        assert_eq!(race.timed.config(1).contains(id(NEW)), is_member);
    }
}

#[test]
fn an_idle_leader_takes_snapshots_again_after_a_voter_has_died_during_its_transfer() {
    let mut race = Race::new(3_000_000, 1_000_000);
    race.outage(3, 15_000);
    race.write_until_progress(3, 1);
    race.timed.switch_off(3);
    race.write(10);
    for can_snapshot in [false, true] {
        race.timed.advance(30_000);
        let snapshot = race.timed.replica(1).begin_snapshot();
        assert_eq!(snapshot.is_some(), can_snapshot);
    }
}

#[test]
fn a_voter_that_dies_during_its_copy_or_transfer_costs_the_budget_once() {
    for (copy_ms, progress) in [(0, 1), (60_000, 0)] {
        let mut race = Race::new(3_000_000, 1_000_000);
        race.timed.is_on_disk = true;
        race.copy_ms = copy_ms;
        race.outage(3, 12_000);
        race.write_until_progress(3, progress);
        race.outage(3, 15_000);
        assert_eq!(race.copies, 1);
        assert!(race.peak_bytes <= 1_000_000 + USUAL_BYTES);
        assert!(race.log_bytes() <= USUAL_BYTES);
    }
}

#[test]
fn the_entries_of_a_dead_voter_do_not_take_the_budget_of_its_replacement() {
    let mut race = Race::new(3_000_000, 1_000_000);
    race.timed.is_on_disk = true;
    race.copy_ms = 3_000;
    race.write(4_000);
    race.timed.switch_off(3);
    race.write(5_000);
    race.add(LINK);
    race.write(10_000);
    race.assert_caught_up();
    assert_eq!(race.copies, 1);
    assert!(race.peak_bytes <= 1_000_000 + USUAL_BYTES);
}

/// The earlier attempts must not make the runtime abandon the copy that can succeed.
#[test]
fn an_outpaced_copy_stays_within_the_budget_and_succeeds_when_the_writes_end() {
    for copy_ms in [4_000, 10_000] {
        let mut race = Race::new(3_000_000, 600_000);
        race.timed.is_on_disk = true;
        race.copy_ms = copy_ms;
        race.add(Site {
            bytes_per_ms: 500,
            ..LINK
        });
        race.write(25_000);
        assert!(race.copies > 3);
        assert!(race.peak_bytes <= 600_000 + USUAL_BYTES);
        (0..20_000).for_each(|_| race.step());
        assert!(race.has_joined());
    }
}

#[test]
fn shrinking_spares_the_entries_of_a_node_that_catches_up() {
    let mut race = Race::new(3_000_000, BUDGET);
    race.load_ms = 8_000;
    race.add(LINK);
    for _ in 0..150 {
        race.write(100);
        race.timed.replica(1).shrink_to_fit();
    }
    race.assert_caught_up();
}

#[test]
fn a_copy_is_not_outpaced_before_a_compaction_is_due() {
    let mut race = Race::with_options(100_000, |options| {
        options.snapshot_after = 300;
        options.max_log = options.max_uncommitted + 100;
    });
    race.timed.is_on_disk = true;
    race.copy_ms = 1_500;
    race.add(LINK);
    race.write(2_300);
    assert!(race.has_joined());
}

#[test]
fn a_voter_that_dies_during_its_transfer_takes_half_of_max_log_at_most() {
    let mut race = Race::with_options(3_000_000, |options| {
        options.max_uncommitted = 50;
        options.max_log = 1_600;
    });
    race.outage(3, 45_000);
    race.write_until_progress(3, 1);
    for is_waiting in [true, false] {
        race.outage(3, 6_000);
        assert_eq!(
            race.timed.replica(1).snapshot_progress(id(3)).is_some(),
            is_waiting
        );
    }
}

#[test]
fn only_a_budget_lets_a_node_load_for_longer_than_any_outage() {
    for budget in [0, BUDGET] {
        let mut race = Race::with_options(10_000, |options| {
            options.catch_up_bytes = budget;
            options.transfer_timeouts = 10;
        });
        race.load_ms = 8_000;
        race.add(LINK);
        (0..10_000).for_each(|_| race.step());
        assert_eq!(race.has_joined(), budget > 0);
    }
}

#[test]
fn without_a_budget_a_node_can_load_for_longer_than_transfer_timeouts() {
    let mut race = Race::new(10_000, 0);
    race.load_ms = 8_000;
    race.add(LINK);
    (0..10_000).for_each(|_| race.step());
    assert!(race.has_joined());
}

#[test]
fn without_a_budget_a_new_node_that_dies_is_given_up_within_a_minute() {
    for (state_bytes, lifetime_ms) in [(3_000_000, 500), (10_000, 2_000)] {
        let mut race = Race::new(state_bytes, 0);
        race.load_ms = 100_000;
        race.add(LINK);
        (0..lifetime_ms).for_each(|_| race.step());
        assert!(race.timed.config(1).contains(id(NEW)));
        race.timed.paused.insert(NEW);
        race.timed.advance(60_000);
        assert!(!race.timed.config(1).contains(id(NEW)));
    }
}

#[test]
fn a_reply_to_a_heartbeat_ends_a_transfer_whose_last_reply_was_lost() {
    let mut race = Race::new(10_000, BUDGET);
    race.load_ms = 1_000;
    race.add(LINK);
    (0..500).for_each(|_| race.step());
    assert!(race.timed.replica(1).snapshot_progress(id(NEW)).is_some());
    let chunks = race.timed.chunks;
    (0..2_000).for_each(|_| race.step());
    assert_eq!(race.timed.replica(1).snapshot_progress(id(NEW)), None);
    assert_eq!(race.timed.chunks, chunks);
}

#[test]
fn the_log_grows_to_its_limit_for_transfers_only_during_a_transfer() {
    let limit = 600_000;
    let mut race = Race::new(300_000, 0);
    race.timed.replica(1).set_max_log_during_transfer(limit);
    race.add(Site {
        bytes_per_ms: 30,
        ..LINK
    });
    assert!(race.peak_bytes <= USUAL_BYTES);
    race.write(6_000);
    assert!(
        race.peak_bytes.abs_diff(limit) < 5_000,
        "{}",
        race.peak_bytes
    );
}

#[test]
fn a_transfer_leaves_room_in_the_log_for_all_uncommitted_entries() {
    let mut race = Race::with_options(300_000, |options| {
        options.max_log = options.max_uncommitted + 250;
    });
    race.add(Site {
        bytes_per_ms: 30,
        ..LINK
    });
    let lengths = (0..400).map(|_| {
        race.write(10);
        race.timed.replica(1).node().log().entries().len()
    });
    assert_eq!(lengths.max(), Some(249));
}

#[test]
fn a_budget_does_not_keep_a_new_node_that_never_answers() {
    let mut race = Race::new(100, BUDGET);
    race.timed.replica(1).add_member(id(NEW)).unwrap();
    race.timed.advance(6_000);
    assert!(!race.timed.config(1).contains(id(NEW)));
}
