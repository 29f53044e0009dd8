//! Tests your state machine under simulated faults: [`simulate`].
//!
//! ```
//! use raftbare_service::{Context, StateMachine};
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Default, Serialize, Deserialize)]
//! struct Counter(u64);
//!
//! impl StateMachine for Counter {
//!     type Command = u64;
//!     type Answer = u64;
//!
//!     fn apply(&mut self, add: u64, _context: &Context) -> u64 {
//!         self.0 += add;
//!         self.0
//!     }
//! }
//!
//! raftbare_sim::simulate::<Counter>(|random| random.below(10))
//!     .seeds(0..10)
//!     .always(|counter, context| counter.0 <= 10 * context.index)
//!     .run();
//! ```
//!
//! This module may import `random`, but not the simulators of `Node` and `Replica`.

use alloc::boxed::Box;
use alloc::string::String;
use core::ops::Range;
use std::env;
use std::fmt::Write;
use std::thread;

use raftbare_service::{Context, StateMachine};

use crate::random::Random;

#[doc(hidden)]
pub mod cluster;
mod history;
pub mod world;

pub use history::{Condition, Draw};
use world::World;

/// Runs your state machine on simulated clusters, and checks everything that the clients see.
///
/// `next_command` draws the next command of a client. Nodes crash between any two writes, disks are slow, clocks run at
/// different speeds, and messages are lost, delayed or duplicated. Nothing runs before [`Simulate::run`].
///
/// The nodes run the maintenance steps of a server: they finalize a version, expire sessions, check the consistency of
/// their states, and diagnose leader changes. A server would also skip a poison command; here the panic fails the run.
pub fn simulate<M: StateMachine>(
    next_command: impl FnMut(&mut Random) -> M::Command + 'static,
) -> Simulate<M> {
    Simulate {
        seeds: 0..20,
        next_command: Box::new(next_command),
        always: Box::new(|_, _| true),
    }
}

/// Simulated clusters with your state machine; see [`simulate`].
#[must_use = "nothing runs before `run`"]
pub struct Simulate<M: StateMachine> {
    seeds: Range<u64>,
    next_command: Box<Draw<M::Command>>,
    always: Condition<M>,
}

impl<M: StateMachine> core::fmt::Debug for Simulate<M> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("Simulate")
            .field("seeds", &self.seeds)
            .finish_non_exhaustive()
    }
}

impl<M: StateMachine> Simulate<M> {
    /// Sets the seeds. Each seed gives a different cluster, and the same cluster in every run. Default: 0 to 19.
    pub fn seeds(mut self, seeds: Range<u64>) -> Self {
        self.seeds = seeds;
        self
    }

    /// Sets a condition that must hold after every command.
    #[doc(alias = "invariant")]
    pub fn always(mut self, holds: impl Fn(&M, &Context) -> bool + 'static) -> Self {
        self.always = Box::new(holds);
        self
    }

    /// Runs a cluster for each seed.
    ///
    /// These properties are checked:
    ///
    /// - Each write is applied exactly once, and gets the answer that the order of the log gives it.
    /// - Writes and reads are linearizable, whichever node they are sent to.
    /// - All nodes have the same state after the same command, also after a restart or a snapshot.
    /// - The state machine does not panic.
    /// - When all faults end, every request gets its answer.
    ///
    /// # Panics
    ///
    /// Panics if a property is violated. The message names the seed, the last commands, and the command line that
    /// repeats this run alone.
    pub fn run(mut self) {
        let chosen = env::var(SEED).ok().and_then(|it| it.parse::<u64>().ok());
        let seeds = chosen.map_or(self.seeds.clone(), |seed| seed..seed.saturating_add(1));
        for seed in seeds {
            let mut world = World::new(seed, &mut *self.next_command, &self.always);
            if let Err(what) = world.run() {
                let text = failure(seed, world.now_ms(), &what, world.last_commands());
                panic!("{text}");
            }
        }
    }
}

/// The environment variable with the only seed to run.
const SEED: &str = "RAFTBARE_SEED";

fn failure(
    seed: u64,
    now_ms: u64,
    what: &str,
    commands: impl Iterator<Item = (u64, String)>,
) -> String {
    let mut text = alloc::format!("{what}\n\nseed {seed}, after {now_ms} ms. The last commands:\n");
    for (index, command) in commands {
        let _ = writeln!(text, "{index:>8}  {command}");
    }
    let thread = thread::current();
    let test = thread.name().unwrap_or("");
    let _ = write!(
        text,
        "\nTo repeat this run alone: {SEED}={seed} cargo test {test}"
    );
    text
}
