//! The smallest store, and layouts that do not fit their flash.

use embassy_futures::join::join_array;
use embassy_futures::select::select;
use embassy_time::{Duration, Timer};
use raftbare_embedded::service::Error;
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

use super::Cluster;
use crate::seeds::seeds_or;

/// Long enough for an election, the timeout of a call, and one log entry for each session.
const ANSWER_EXPIRY_MS: u64 = 16_000;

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

/// A state that grows in `wake`, where the leader cannot refuse that.
#[derive(Default, Serialize, Deserialize)]
struct LateBytes {
    bytes: Vec<u8>,
    wanted_len: usize,
}

impl StateMachine for LateBytes {
    type Command = usize;
    type Answer = Vec<u8>;

    fn apply(&mut self, len: usize, _context: &Context) -> Vec<u8> {
        self.bytes.truncate(len);
        self.wanted_len = len;
        vec![0; 50]
    }

    fn wakes_at(&self) -> Option<u64> {
        (self.bytes.len() < self.wanted_len).then_some(0)
    }

    fn wake(&mut self, _context: &Context) {
        self.bytes.resize(self.wanted_len, 7);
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

#[test]
fn a_full_state_can_shrink_after_any_number_of_restarts_with_long_answers() {
    for (count, log_sectors, answer_len) in [(1, 2, 40), (3, 2, 60), (1, 2, 800), (1, 4, 2_000)] {
        let mut cluster = Cluster::with_log_sectors(count, log_sectors);
        cluster.fill();
        let mut refusals = 0;
        for boot in 0..120 {
            cluster.power_on(1);
            match cluster.resize(-1, answer_len) {
                Err(Error::StateTooLong) => refusals += 1,
                resized => assert_eq!(resized, Ok(()), "boot {boot}, {answer_len} bytes"),
            }
        }
        assert!(refusals > 0, "{answer_len} bytes have filled no snapshot");
        cluster.boards.run(ANSWER_EXPIRY_MS);
        for _ in 0..200 {
            assert_eq!(cluster.resize(-1, answer_len), Ok(()), "{answer_len} bytes");
        }
    }
}

#[test]
fn old_answers_are_dropped_before_a_write_needs_their_room() {
    let mut cluster = Cluster::with_log_sectors(1, 2);
    cluster.fill();
    for boot in 0..40 {
        cluster.power_on(1);
        assert_eq!(cluster.resize(0, 400), Ok(()), "boot {boot}");
        cluster.boards.run(ANSWER_EXPIRY_MS);
    }
}

#[test]
fn a_refused_deletion_makes_the_leader_drop_a_few_short_answers_too() {
    let mut cluster = Cluster::with_log_sectors(1, 2);
    cluster.fill();
    for _ in 0..8 {
        cluster.power_on(1);
        assert_eq!(cluster.resize(0, 50), Ok(()));
    }
    cluster.power_on(1);
    assert_eq!(cluster.resize(-1, 1_200), Err(Error::StateTooLong));
    cluster.boards.run(ANSWER_EXPIRY_MS);
    assert_eq!(cluster.resize(-1, 1_200), Ok(()));
}

#[test]
fn a_store_with_room_takes_no_entries_to_drop_answers() {
    let mut cluster = Cluster::with_log_sectors(1, 2);
    assert_eq!(cluster.resize(100, 400), Ok(()));
    let applied = cluster.services[0].status().applied;
    cluster.boards.run(ANSWER_EXPIRY_MS);
    assert_eq!(cluster.services[0].status().applied, applied);
}

#[test]
fn a_log_that_cannot_be_compacted_is_kept_for_deletions() {
    let mut cluster = Cluster::<LateBytes>::new(1, 1);
    cluster.boards.layout.log_sectors = 2;
    for _ in 0..20 {
        cluster.power_on(1);
        cluster.wait(cluster.services[0].write(0)).unwrap();
    }
    cluster.wait(cluster.services[0].write(5_500)).unwrap();
    cluster.boards.run(2_000);
    let status = cluster.services[0].status();
    assert!(status.usage.bytes > 5_500);
    cluster.boards.run(ANSWER_EXPIRY_MS);
    assert_eq!(cluster.services[0].status().applied, status.applied);
    cluster.wait(cluster.services[0].write(0)).unwrap();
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
fn power_cuts_during_deletions_with_long_answers_jam_no_store() {
    for seed in seeds_or(0..4) {
        let mut cluster = Cluster::<Bytes>::new(3, seed);
        cluster.boards.layout.log_sectors = 2;
        (1..=3).for_each(|id| cluster.power_on(id));
        cluster.fill();
        for _ in 0..150 {
            let id = 1 + cluster.boards.random.below(3);
            let answer_len = cluster.boards.random.below(2_000);
            let write = cluster.services[id - 1].write((-1, answer_len, Default::default()));
            let until_cut = Duration::from_millis(cluster.boards.random.below(1_500) as u64);
            let _ = cluster.wait(select(write, Timer::after(until_cut)));
            let victim = 1 + cluster.boards.random.below(3);
            cluster.power_on(victim);
        }
        cluster.boards.run(ANSWER_EXPIRY_MS);
        for _ in 0..120 {
            assert_eq!(cluster.resize(-1, 200), Ok(()), "seed {seed}");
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
