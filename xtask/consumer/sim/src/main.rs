//! Tests a state machine with the packaged simulator.

use raftbare_service::{Context, StateMachine};
use serde::{Deserialize, Serialize};
use std::sync::atomic::{AtomicU64, Ordering};

/// The highest sum that the condition has seen. It shows that commands were applied.
static HIGHEST: AtomicU64 = AtomicU64::new(0);

#[derive(Default, Serialize, Deserialize)]
struct Sum(u64);

impl StateMachine for Sum {
    type Command = u64;
    type Answer = u64;

    fn apply(&mut self, add: u64, _context: &Context) -> u64 {
        self.0 += add;
        self.0
    }
}

fn main() {
    raftbare_sim::simulate::<Sum>(|random| random.below(10))
        .seeds(0..3)
        .always(|sum, context| {
            HIGHEST.fetch_max(sum.0, Ordering::Relaxed);
            sum.0 < 10 * context.index
        })
        .run();
    let highest = HIGHEST.load(Ordering::Relaxed);
    assert!(highest > 0, "no command was applied");
    println!("three simulated clusters pass, with sums of up to {highest}");
}
