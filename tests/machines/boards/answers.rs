//! A tiny state whose snapshot is full of old answers: what the board advises, and that each remedy works.

use raftbare_embedded::console::MAX_ANSWER;
use raftbare_embedded::service::Error;
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

use crate::cluster::Cluster;

/// The length of a long answer.
const LONG: usize = 250;

#[derive(Default, Serialize, Deserialize)]
struct Verbose(Vec<u8>);

impl StateMachine for Verbose {
    /// The growth of the state, and the length of the answer.
    type Command = (usize, usize);
    type Answer = Vec<u8>;

    fn apply(&mut self, (growth, answer_len): Self::Command, _context: &Context) -> Vec<u8> {
        self.0.resize(self.0.len() + growth, 7);
        vec![0; answer_len]
    }
}

impl Cluster<Verbose> {
    /// Each of three boards writes once after each power cycle, until the answers have no room.
    fn full_of_answers() -> Self {
        let mut cluster = Self::new(3, 1);
        for _ in 0..11 {
            (1..=3).for_each(|id| cluster.power_on(id));
            for id in 1..=3 {
                let _ = cluster.grow(id, 0, LONG);
            }
        }
        assert_eq!(cluster.grow(1, 0, LONG), Err(Error::StateTooLong));
        cluster
    }

    fn grow(&mut self, id: usize, growth: usize, answer_len: usize) -> Result<(), Error> {
        let write = self.services[id - 1].write((growth, answer_len));
        self.wait(write).map(drop)
    }

    fn status_line(&mut self) -> String {
        self.boards.run(2_000);
        self.services[0].status().to_string()
    }

    fn assert_recovered(&mut self) {
        for id in 1..=3 {
            assert_eq!(self.grow(id, 1, LONG), Ok(()), "node {id}");
        }
        let status = self.status_line();
        assert!(!status.contains("answers"), "{status}");
    }

    /// Lets a day pass, and calls `work` twice an hour.
    fn pass_day(&mut self, work: fn(&mut Self)) {
        for _ in 0..48 {
            self.boards.skip(30 * 60_000, 200);
            work(self);
        }
    }
}

#[test]
fn the_status_and_the_error_name_the_remedies() {
    let status = Cluster::full_of_answers().status_line();
    assert!(!status.contains("remove data"), "{status}");
    assert!("ok ".len() + status.len() <= MAX_ANSWER, "{status}");
    for text in [status, Error::StateTooLong.to_string()] {
        for remedy in ["shorten the answers", "enlarge the store", "24 hours"] {
            assert!(text.contains(remedy), "{text}");
        }
    }
}

#[test]
fn shorter_answers_fit_at_once_and_displace_the_old_ones() {
    let mut cluster = Cluster::full_of_answers();
    for _ in 0..4 {
        (1..=3).for_each(|id| cluster.power_on(id));
        (1..=3).for_each(|id| assert_eq!(cluster.grow(id, 0, 8), Ok(())));
    }
    cluster.assert_recovered();
}

#[test]
fn a_larger_store_has_room_at_once() {
    let mut cluster = Cluster::full_of_answers();
    cluster.boards.layout.snapshot_sectors += 1;
    for id in 1..=3 {
        let mut image = cluster.boards.image(id);
        image.resize(cluster.boards.layout.len() as usize, 0xff);
        cluster.boards.write_image(id, image);
        cluster.power_on(id);
    }
    cluster.assert_recovered();
}

#[test]
fn old_answers_expire_after_a_day_of_refused_writes() {
    let mut cluster = Cluster::full_of_answers();
    cluster.pass_day(|cluster| _ = cluster.grow(1, 0, LONG));
    cluster.assert_recovered();
}

/// Only a new session expires old sessions, and a board that keeps writing keeps its session.
#[test]
fn old_answers_expire_at_a_restart_after_a_day_of_successful_writes() {
    let mut cluster = Cluster::full_of_answers();
    cluster.pass_day(|cluster| assert_eq!(cluster.grow(1, 0, 0), Ok(())));
    assert_eq!(cluster.grow(1, 1, LONG), Err(Error::StateTooLong));
    cluster.power_on(1);
    cluster.assert_recovered();
}
