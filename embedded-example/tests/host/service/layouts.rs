//! The smallest store, and layouts that do not fit their flash.

use embassy_futures::join::join_array;
use embassy_futures::select::select;
use embassy_time::{Duration, Timer};
use raftbare_embedded::service::{BackgroundError, Error};
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

use super::Cluster;
use crate::seeds::seeds_or;

#[derive(Default, Serialize, Deserialize)]
struct Bytes(Vec<u8>);

impl StateMachine for Bytes {
    /// The change of the length, the length of the answer, and padding, so that the log takes as much flash as it can.
    type Command = (isize, usize, [[u8; 30]; 2]);
    type Answer = Vec<u8>;

    fn apply(&mut self, (change, answer_len, _): Self::Command, _context: &Context) -> Vec<u8> {
        self.0.resize(self.0.len().saturating_add_signed(change), 7);
        vec![0; answer_len]
    }
}

impl Cluster<Bytes> {
    fn with_log_sectors(count: usize, log_sectors: u32) -> Self {
        let mut cluster = Self::new(count, 1);
        cluster.boards.layout.log_sectors = log_sectors;
        (1..=count).for_each(|id| cluster.power_on(id));
        cluster
    }

    fn resize(&mut self, change: isize, answer_len: usize) -> Result<(), Error> {
        let command = (change, answer_len, Default::default());
        let answer = self.wait(self.services[0].write(command))?;
        assert_eq!(answer.len(), answer_len);
        Ok(())
    }

    fn fill(&mut self) {
        for bit in (0..13).rev() {
            let _ = self.resize(1 << bit, 0);
        }
        assert_eq!(self.resize(1, 0), Err(Error::StateTooLong));
    }

    /// Restarts board 1 before each write, and writes more entries than a log holds.
    fn resize_once_per_boot(&mut self, change: isize, answer_len: usize) {
        for boot in 0..120 {
            self.power_on(1);
            let resized = self.resize(change, answer_len);
            assert_eq!(
                resized,
                Ok(()),
                "boot {boot}, answers of {answer_len} bytes"
            );
        }
    }
}

#[test]
fn the_smallest_stores_hold_the_whole_state_of_their_layout() {
    for log_sectors in [2, 3] {
        let mut cluster = Cluster::with_log_sectors(1, log_sectors);
        cluster.fill();
        cluster.resize_once_per_boot(0, 8);
        cluster.boards.run(2_000);
        assert_eq!(cluster.services[0].status().usage.bytes, 4096);
    }
}

/// `StateTooLong` would promise that the command was not applied.
#[test]
fn a_write_that_times_out_at_a_board_whose_snapshot_does_not_fit_has_an_unknown_outcome() {
    let mut cluster = Cluster::<Bytes>::new(3, 1);
    let small = cluster.boards.layout;
    cluster.boards.layout.snapshot_sectors += 3;
    for id in 2..=3 {
        let erased = vec![0xff; cluster.boards.layout.len() as usize];
        cluster.boards.write_image(id, erased);
        cluster.power_on(id);
    }
    cluster.boards.layout = small;
    cluster.power_on(1);
    cluster.resize(0, 0).unwrap();
    // Only the leader decides what fits, so board 1 must not lead.
    cluster.boards.power_off(1);
    cluster.boards.run(5_000);
    cluster.power_on(1);
    cluster.resize(12_000, 0).unwrap();
    let is_stuck = |cluster: &Cluster<Bytes>| {
        cluster.services[0].status().background_error == Some(BackgroundError::SnapshotTooLong)
    };
    for _ in 0..200 {
        if !is_stuck(&cluster) {
            let _ = cluster.resize(0, 0);
        }
    }
    assert!(is_stuck(&cluster));
    (2..=3).for_each(|id| cluster.boards.power_off(id));
    assert_eq!(cluster.resize(0, 0), Err(Error::TimedOut));
}

#[test]
fn a_full_state_can_shrink_by_one_byte_after_any_number_of_restarts() {
    for (count, log_sectors, answer_len) in [(1, 2, 20), (3, 2, 20), (1, 4, 80)] {
        let mut cluster = Cluster::with_log_sectors(count, log_sectors);
        cluster.fill();
        cluster.resize_once_per_boot(0, answer_len);
        cluster.resize_once_per_boot(-1, answer_len);
    }
}

#[test]
fn long_answers_leave_the_log_to_deletions_after_any_number_of_restarts() {
    for (count, log_sectors, answer_len) in [(1, 2, 60), (3, 2, 200), (1, 4, 1_000)] {
        let mut cluster = Cluster::with_log_sectors(count, log_sectors);
        cluster.fill();
        for _ in 0..120 {
            cluster.power_on(1);
            let _ = cluster.resize(0, answer_len);
        }
        assert_eq!(cluster.resize(0, answer_len), Err(Error::StateTooLong));
        for _ in 0..150 {
            assert_eq!(
                cluster.resize(-25, answer_len),
                Ok(()),
                "{answer_len} bytes"
            );
        }
    }
}

#[test]
fn writes_with_short_answers_follow_a_burst_of_long_ones() {
    for (log_sectors, answer_len) in [(2, 100), (4, 100), (4, 400)] {
        let mut cluster = Cluster::with_log_sectors(1, log_sectors);
        cluster.fill();
        let mut refused = 0;
        for _ in 0..30 {
            cluster.power_on(1);
            refused += usize::from(cluster.resize(0, answer_len).is_err());
        }
        assert!(refused > 0, "answers of {answer_len} bytes");
        cluster.resize_once_per_boot(0, 0);
    }
}

#[test]
fn concurrent_writes_with_long_answers_are_answered_or_refused() {
    let mut cluster = Cluster::with_log_sectors(3, 2);
    cluster.fill();
    let services = cluster.services.clone();
    let mut answered = 0;
    for _ in 0..20 {
        let writes: [_; 24] =
            std::array::from_fn(|call| services[call % 3].write((0, 200, Default::default())));
        for result in cluster.wait(join_array(writes)) {
            match result {
                Ok(_) => answered += 1,
                Err(error) => assert_eq!(error, Error::StateTooLong),
            }
        }
    }
    assert!(answered > 20, "{answered}");
}

#[test]
fn power_cuts_during_writes_with_long_answers_jam_no_store() {
    for seed in seeds_or(0..4) {
        let mut cluster = Cluster::<Bytes>::new(3, seed);
        cluster.boards.layout.log_sectors = 2;
        (1..=3).for_each(|id| cluster.power_on(id));
        cluster.fill();
        for _ in 0..150 {
            let id = 1 + cluster.boards.random.below(3);
            let answer_len = cluster.boards.random.below(400);
            let write = cluster.services[id - 1].write((0, answer_len, Default::default()));
            let until_cut = Duration::from_millis(cluster.boards.random.below(1_500) as u64);
            let _ = cluster.wait(select(write, Timer::after(until_cut)));
            let victim = 1 + cluster.boards.random.below(3);
            cluster.power_on(victim);
        }
        for _ in 0..120 {
            assert_eq!(cluster.resize(-30, 200), Ok(()), "seed {seed}");
        }
        let stops = cluster.services.iter().filter_map(|board| board.stopped());
        assert_eq!(Vec::from_iter(stops), [], "seed {seed}");
    }
}

#[test]
fn a_state_that_grows_after_long_answers_leaves_room_for_later_sessions() {
    let mut cluster = Cluster::with_log_sectors(1, 2);
    for _ in 0..4 {
        assert_eq!(cluster.resize(0, 500), Ok(()));
        cluster.power_on(1);
    }
    cluster.fill();
    cluster.resize_once_per_boot(0, 0);
}

#[test]
fn a_full_state_in_the_smallest_store_outlasts_all_replacements_of_three_boards() {
    let mut cluster = Cluster::with_log_sectors(3, 2);
    cluster.fill();
    cluster.resize_once_per_boot(0, 8);
    for round in 0..45 {
        let id = 1 + round % 3;
        cluster.boards.replace_flash(id);
        cluster.power_on(id);
        let replaced = cluster.wait(cluster.services[id % 3].replace_node(id as u8));
        assert_eq!(replaced, Ok(()), "round {round}");
        assert_eq!(cluster.resize(0, 8), Ok(()), "round {round}");
    }
    for _ in 0..200 {
        assert_eq!(cluster.resize(0, 8), Ok(()));
    }
}

#[test]
fn a_wrong_layout_is_named_and_the_board_is_not_blamed() {
    for (sector_len, expected) in [(2048, "`ERASE_SIZE`"), (8192, "`capacity`")] {
        let mut cluster = Cluster::<Bytes>::new(1, 2);
        cluster.boards.layout.sector_len = sector_len;
        cluster.power_on(1);
        let error = cluster.resize(1, 0).unwrap_err().to_string();
        assert!(
            error.contains("`Layout`") && error.contains(expected),
            "{error}"
        );
        assert!(!error.contains("replace"), "{error}");
    }
}
