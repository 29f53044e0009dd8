//! The hash of a run: two runs with the same hash had the same events, on any machine.

use alloc::vec::Vec;
use core::fmt::{self, Display, Write};

use crate::integration::Integration;
use crate::options::Options;
use crate::replica::{self, Manner, ReplicaServer};
use crate::server::Server;
use crate::simulation::{Counts, Simulation};
use crate::violation::{Verdict, Violation};

/// A hash over texts (FNV-1a of 64 bits): the same on every machine, unlike the standard library's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TraceHash(u64);

impl Default for TraceHash {
    fn default() -> Self {
        Self(0xcbf2_9ce4_8422_2325)
    }
}

impl Write for TraceHash {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        for byte in text.bytes() {
            self.0 = (self.0 ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        }
        Ok(())
    }
}

impl TraceHash {
    /// Hashes the text of a value.
    pub fn note(&mut self, value: &impl Display) {
        // Writing to a hash cannot fail.
        let _ = writeln!(self, "{value}");
    }

    /// The hash.
    #[must_use]
    pub const fn get(self) -> u64 {
        self.0
    }
}

/// A simulation with a hash of its run: of each event with its time, and of the final state of the servers.
#[derive(Debug, Clone)]
pub struct Traced<I: Integration = Server> {
    /// The simulation.
    pub simulation: Simulation<I>,
    events: TraceHash,
}

impl<I: Integration> Traced<I> {
    /// Wraps a simulation that has not run yet.
    #[must_use]
    pub fn new(simulation: Simulation<I>) -> Self {
        Self {
            simulation,
            events: TraceHash::default(),
        }
    }

    /// Runs the next event, and checks.
    pub fn step(&mut self) -> Verdict {
        if let Some(event) = self.simulation.next_event() {
            self.events.note(&event);
        }
        self.simulation.step()
    }

    /// Adds an outside intervention to the hash.
    pub fn note(&mut self, what: &impl Display) {
        self.events.note(what);
    }

    /// The hash of the run up to here.
    #[must_use]
    pub fn hash(&self) -> u64 {
        let mut hash = self.events;
        for server in self.simulation.servers() {
            match server.node() {
                Some(node) => hash.note(node),
                None => hash.note(&"down"),
            }
            hash.note(&server.state().digest);
        }
        hash.get()
    }
}

/// The result of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Trace {
    /// Numbers of events.
    pub counts: Counts,
    /// The hash of the run.
    pub hash: u64,
}

impl Display for Trace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = &self.counts;
        write!(
            f,
            "{} steps, {} messages, {} faults, {} crashes, {} elections, {} snapshots: {:016x}",
            counts.steps,
            counts.messages,
            counts.faults,
            counts.crashes,
            counts.elections,
            counts.snapshots,
            self.hash
        )
    }
}

/// Runs three servers around bare nodes for `steps` events, with all kinds of faults.
///
/// ```
/// use raftbare_sim::trace::three_nodes;
///
/// assert_eq!(three_nodes(7, 1_000), three_nodes(7, 1_000));
/// assert_ne!(three_nodes(7, 1_000), three_nodes(8, 1_000));
/// ```
pub fn three_nodes(seed: u64, steps: u64) -> Result<Trace, Violation> {
    run(Simulation::new(seed, faults()), steps)
}

/// Runs three servers around replicas for `steps` events, with all kinds of faults, including those of disks.
pub fn three_replicas(seed: u64, steps: u64) -> Result<Trace, Violation> {
    let settings = Manner::of_seed(seed);
    let world: Simulation<ReplicaServer<Vec<u8>>> = replica::world(seed, faults(), settings, None);
    run(world, steps)
}

fn run<I: Integration>(simulation: Simulation<I>, steps: u64) -> Result<Trace, Violation> {
    let mut world = Traced::new(simulation);
    (0..steps).try_for_each(|_| world.step())?;
    Ok(Trace {
        counts: world.simulation.counts(),
        hash: world.hash(),
    })
}

/// Three servers that crash and restart, with messages that are lost, duplicated and reordered.
fn faults() -> Options {
    Options {
        servers: 3,
        voters: 3,
        loss: 100,
        duplication: 100,
        truncation: 50,
        delay_us: 20_000,
        straggling: 50,
        partial_drain: 100,
        crash_in_drain: 2,
        fault_every_us: 400_000,
        client_every_us: 10_000,
        burst: 4,
        membership: false,
        snapshots: true,
        transfers: 0,
    }
}
