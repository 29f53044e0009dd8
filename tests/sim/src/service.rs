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
use std::io::{self, Write as _};
use std::thread;

use raftbare_service::{Context, StateMachine};

use crate::random::Random;

#[doc(hidden)]
pub mod cluster;
mod commands;
mod history;
pub mod world;

use commands::Tally;
use history::AnswerCheck;
pub use history::{Condition, Draw};
use world::{DrawFromState, World};

/// Runs your state machine on simulated clusters, and checks everything that the clients see.
///
/// `next_command` draws the next command of a client. Nodes crash between any two writes, disks are slow, clocks run at
/// different speeds, and messages are lost, delayed or duplicated. Nothing runs before [`Simulate::run`].
///
/// The nodes run the same steps as a server, without its I/O: for example, they finalize a version, expire sessions, and
/// check the consistency of their states. A server would also skip a poison command; here the panic fails the run.
///
/// All nodes run the same version from the start, so [`StateMachine::upgrade`] never runs on data.
pub fn simulate<M: StateMachine>(
    next_command: impl FnMut(&mut Random) -> M::Command + 'static,
) -> Simulate<M> {
    Simulate {
        seeds: 0..20,
        next_command: Box::new(next_command),
        state_draws: Vec::new(),
        conditions: Vec::new(),
        answer_checks: Vec::new(),
    }
}

/// Simulated clusters with your state machine; see [`simulate`].
#[must_use = "nothing runs before `run`"]
pub struct Simulate<M: StateMachine> {
    seeds: Range<u64>,
    next_command: Box<Draw<M::Command>>,
    state_draws: Vec<DrawFromState<M>>,
    answer_checks: Vec<AnswerCheck<M>>,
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
    ///
    /// The simulation runs no query. To test one, call [`find`](raftbare_service::Queries::find) in a condition.
    #[doc(alias = "invariant")]
    #[track_caller]
    pub fn always(mut self, holds: impl Fn(&M, &Context) -> bool + 'static) -> Self {
        self.conditions.push((Location::caller(), Box::new(holds)));
        self
    }

    /// Adds a function that draws a command from the current state, for example with the ID of an existing job.
    ///
    /// The functions are asked in the order in which you add them. If all return `None`, the function that you gave to
    /// [`simulate`] draws the command. That function also draws until a new cluster has finalized its version.
    ///
    /// `draw` sees the latest committed state. Other commands can be applied before the drawn command, as with real clients.
    pub fn draw_from_state(
        mut self,
        draw: impl FnMut(&M, &mut Random) -> Option<M::Command> + 'static,
    ) -> Self {
        self.state_draws.push(Box::new(draw));
        self
    }

    /// Adds a condition that every answer must meet. Call it once for each condition.
    ///
    /// `is_right` gets the state **before** the command, the command, its answer and its context. A timer that was due
    /// has already run on that state. A command that fails in a database has no answer, and is not checked.
    ///
    /// To check what a command has done, apply it to a copy of that state:
    ///
    /// ```
    /// # use raftbare_service::{Context, StateMachine};
    /// # use serde::{Deserialize, Serialize};
    /// #[derive(Clone, Default, Serialize, Deserialize)]
    /// struct HighestBid(u64);
    /// # impl StateMachine for HighestBid {
    /// #     type Command = u64;
    /// #     type Answer = bool;
    /// #     fn apply(&mut self, bid: u64, _: &Context) -> bool {
    /// #         let is_accepted = bid > self.0;
    /// #         self.0 = self.0.max(bid);
    /// #         is_accepted
    /// #     }
    /// # }
    ///
    /// raftbare_sim::simulate::<HighestBid>(|random| random.below(1_000))
    /// #   .seeds(0..2)
    ///     .check_answer(|before, &bid, &is_accepted, context| {
    ///         let mut after = before.clone();
    ///         after.apply(bid, context);
    ///         after.0 == if is_accepted { bid } else { before.0 }
    ///     })
    ///     .run();
    /// ```
    #[doc(alias("postcondition", "check_response"))]
    #[track_caller]
    pub fn check_answer(
        mut self,
        is_right: impl Fn(&M, &M::Command, &M::Answer, &Context) -> bool + 'static,
    ) -> Self {
        self.answer_checks
            .push((Location::caller(), Box::new(is_right)));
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
    /// - When all faults end, every request that a node has accepted gets a response.
    /// - Nodes can encode and decode each command, and clients can decode each answer.
    /// - [`StateMachine::needs_version`] is never above [`StateMachine::VERSION`].
    /// - At least one seed applies a command.
    ///
    /// Simulated nodes refuse commands above about 32 kB, although servers accept 1 MiB by default. The number of such
    /// commands is printed to stderr.
    ///
    /// # Panics
    ///
    /// Panics if a property is violated. The message names the seed, the last commands, and the command line that
    /// repeats this run alone. Also panics if there is no seed to run, or if `RAFTBARE_SEED` is not a number.
    pub fn run(mut self) {
        let seeds = seeds_to_run(self.seeds.clone(), env::var(SEED).ok().as_deref());
        let violated = Rc::new(Cell::new(None));
        let last_violated = violated.clone();
        let always: Condition<M> = Box::new(move |state, context| {
            for (location, holds) in &self.conditions {
                // This comes first, because the condition can panic.
                last_violated.set(Some(*location));
                if !holds(state, context) {
                    return false;
                }
            }
            last_violated.set(None);
            true
        });
        let mut tally = Tally::default();
        // The seed in the variable can be one that applies nothing. That is a mistake only if the others do the same.
        let other_seeds = self.seeds.filter(|seed| !seeds.contains(seed));
        for seed in seeds.clone().chain(other_seeds) {
            if tally.applied > 0 && !seeds.contains(&seed) {
                break;
            }
            let world = World::new(seed, &mut *self.next_command, &always);
            let mut world = world.with(&mut self.state_draws, &self.answer_checks, tally);
            if let Err(mut what) = world.run() {
                if let Some(location) = violated.get() {
                    let _ = write!(what, "\nThe condition is at {location}");
                }
                let text = failure(seed, world.now_ms(), &what, world.last_commands());
                panic!("{text}");
            }
            tally = world.tally();
        }
        let notice = tally.too_long_notice();
        assert!(
            tally.applied > 0,
            "no seed has applied a command. {}",
            notice.as_deref().unwrap_or("Run more seeds")
        );
        if let Some(notice) = notice {
            // The test harness would hide the output of `eprintln!` in a test that passes.
            let _ = writeln!(io::stderr(), "simulate: {notice}");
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
