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
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::cell::Cell;
use core::ops::{Range, RangeInclusive};
use core::panic::Location;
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
/// The nodes run the same steps as a server, without its I/O: for example, they finalize a version, expire sessions, and
/// check the consistency of their states. A server would also skip a poison command; here the panic fails the run.
pub fn simulate<M: StateMachine>(
    next_command: impl FnMut(&mut Random) -> M::Command + 'static,
) -> Simulate<M> {
    Simulate {
        seeds: 0..20,
        next_command: Box::new(next_command),
        conditions: Vec::new(),
    }
}

/// Simulated clusters with your state machine; see [`simulate`].
#[must_use = "nothing runs before `run`"]
pub struct Simulate<M: StateMachine> {
    seeds: Range<u64>,
    next_command: Box<Draw<M::Command>>,
    /// The conditions of `always`, each with the location of its call.
    conditions: Vec<(&'static Location<'static>, Condition<M>)>,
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

    /// Adds a condition that must hold after every command. Call it once for each condition.
    #[doc(alias = "invariant")]
    #[track_caller]
    pub fn always(mut self, holds: impl Fn(&M, &Context) -> bool + 'static) -> Self {
        self.conditions.push((Location::caller(), Box::new(holds)));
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
    /// repeats this run alone. Also panics if there is no seed to run, or if `RAFTBARE_SEED` is not a number.
    pub fn run(mut self) {
        let seeds = seeds_to_run(self.seeds, env::var(SEED).ok().as_deref());
        let violated = Rc::new(Cell::new(None));
        let last_violated = violated.clone();
        let always: Condition<M> = Box::new(move |state, context| {
            let first = self
                .conditions
                .iter()
                .find(|(_, holds)| !holds(state, context));
            last_violated.set(first.map(|&(location, _)| location));
            first.is_none()
        });
        for seed in seeds {
            let mut world = World::new(seed, &mut *self.next_command, &always);
            if let Err(mut what) = world.run() {
                if let Some(location) = violated.get() {
                    let _ = write!(what, "\nThe condition is at {location}");
                }
                let text = failure(seed, world.now_ms(), &what, world.last_commands());
                panic!("{text}");
            }
        }
    }
}

/// The environment variable with the only seed to run.
const SEED: &str = "RAFTBARE_SEED";

/// Returns the seed in the value of [`SEED`], or else the configured seeds.
fn seeds_to_run(configured: Range<u64>, variable: Option<&str>) -> RangeInclusive<u64> {
    if let Some(text) = variable.map(str::trim).filter(|it| !it.is_empty()) {
        let Ok(seed) = text.parse() else {
            panic!("{SEED} is {text:?}: set it to one number, or unset it to run all seeds");
        };
        return seed..=seed;
    }
    assert!(
        !configured.is_empty(),
        "`seeds({configured:?})` has no seed to run"
    );
    configured.start..=configured.end - 1
}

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_variable_replaces_the_configured_seeds() {
        assert_eq!(seeds_to_run(2..5, None), 2..=4);
        assert_eq!(seeds_to_run(2..5, Some("")), 2..=4);
        assert_eq!(seeds_to_run(2..5, Some("7 ")), 7..=7);
    }

    #[test]
    #[should_panic = "RAFTBARE_SEED is \"0..9\": set it to one number"]
    fn a_seed_that_is_not_a_number_is_refused() {
        seeds_to_run(2..5, Some("0..9"));
    }

    #[test]
    #[should_panic = "`seeds(5..5)` has no seed to run"]
    fn an_empty_range_of_seeds_is_refused() {
        seeds_to_run(5..5, None);
    }
}
