//! The smallest store, and layouts that do not fit their flash.

use raftbare_embedded::service::Error;
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

use super::Cluster;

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

#[test]
fn a_full_state_can_shrink_after_any_number_of_restarts_with_answers_of_any_length() {
    for (count, log_sectors, answer_len) in [(1, 2, 30), (3, 2, 60), (1, 2, 2_000), (1, 4, 200)] {
        let mut cluster = Cluster::with_log_sectors(count, log_sectors);
        cluster.fill();
        cluster.resize_once_per_boot(-1, answer_len);
        cluster.fill();
        cluster.resize_once_per_boot(0, answer_len);
        for _ in 0..200 {
            assert_eq!(cluster.resize(-1, answer_len), Ok(()));
        }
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
