//! The smallest store, and layouts that do not fit their flash.

use raftbare_embedded::service::Error;
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

use super::Cluster;

#[derive(Default, Serialize, Deserialize)]
struct Bytes(Vec<u8>);

impl StateMachine for Bytes {
    /// The change of the length, and the length of the answer.
    type Command = (isize, usize);
    type Answer = Vec<u8>;

    fn apply(&mut self, (change, answer_len): Self::Command, _context: &Context) -> Vec<u8> {
        self.0.resize(self.0.len().saturating_add_signed(change), 7);
        vec![0; answer_len]
    }
}

impl Cluster<Bytes> {
    fn resize(&mut self, change: isize, answer_len: usize) -> Result<(), Error> {
        self.wait(self.services[0].write((change, answer_len)))
            .map(drop)
    }
}

#[test]
fn a_full_state_in_the_smallest_store_can_shrink_after_any_number_of_restarts() {
    // The sessions with the longer answers exceed their reserve.
    for (answer_len, overwritten) in [(8, Ok(())), (60, Err(Error::StateTooLong))] {
        let mut cluster = Cluster::<Bytes>::new(1, 1);
        cluster.boards.layout.log_sectors = 2;
        cluster.power_on(1);
        for bit in (0..13).rev() {
            let _ = cluster.resize(1 << bit, 0);
        }
        assert_eq!(cluster.resize(1, 0), Err(Error::StateTooLong));
        for _ in 0..120 {
            cluster.power_on(1);
            let _ = cluster.resize(0, answer_len);
        }
        assert_eq!(cluster.resize(0, answer_len), overwritten);
        for _ in 0..200 {
            assert_eq!(cluster.resize(-10, answer_len), Ok(()));
        }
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
