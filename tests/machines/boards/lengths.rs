//! Long commands and long answers.

use raftbare_embedded::service::Error;
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

use crate::cluster::Cluster;

/// The last text that was written. The answer is longer than a frame.
#[derive(Default, Serialize, Deserialize)]
struct Text(String);

impl StateMachine for Text {
    type Command = String;
    type Answer = String;

    fn apply(&mut self, text: String, _context: &Context) -> String {
        self.0 = text;
        self.0.repeat(20)
    }
}

#[test]
fn a_command_that_is_too_long_is_refused_and_an_answer_can_be_longer() {
    let mut cluster = Cluster::<Text>::new(3, 11);
    (1..=3).for_each(|id| cluster.power_on(id));
    for id in 0..3 {
        let service = cluster.services[id];
        let mut write = |len| cluster.wait(service.write("x".repeat(len)));
        assert_eq!(write(63), Ok("x".repeat(20 * 63)));
        assert_eq!(write(64), Err(Error::TooLong(64)));
    }
}
