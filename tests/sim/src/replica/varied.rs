//! The search that draws every option of a replica, and also calls the methods that a minimal runtime does not need.
//!
//! It wraps [`ReplicaServer`], so that the seeds of other simulations keep their runs, and firmware does not link this code.
//! Its own seeds change whenever it draws more. `tests/simulation/varied.rs` names the methods that it does not call.

use alloc::collections::{BTreeMap, VecDeque};

use raftbare::replica::Ticket;
use raftbare::{Event, LogIndex, NodeId};

use super::{Command, Manner, ReplicaServer};
use crate::options::Options;
use crate::random::{Random, mix};
use crate::simulation::Simulation;

mod calls;
mod draws;
mod integration;
mod members;

/// A [`ReplicaServer`], with all its checks, whose runtime makes optional calls at random.
#[derive(Debug)]
pub struct VariedServer<P> {
    server: ReplicaServer<P>,
    random: Random,
    /// The probability of an optional call at each input, per mille.
    call_rate: u64,
    /// The highest node ID to add or remove; `None` without membership changes.
    last_id: Option<u64>,
    calls: BTreeMap<&'static str, u64>,
    /// The state index after the last effect, as if it were stored at once.
    stored_index: LogIndex,
    process: Process,
}

/// The state that a power failure erases.
#[derive(Debug, Default)]
struct Process {
    /// The membership changes that a client waits for, each with the node that it removes, if any.
    changes: BTreeMap<Ticket, Option<NodeId>>,
    /// The events that the checker has not seen yet.
    events: VecDeque<Event>,
    /// After `give_way`, a replica ends its membership change only with the next envelope or timeout.
    has_just_given_way: bool,
    has_transfer_limit: bool,
    needs_restart: bool,
}

impl<P> VariedServer<P> {
    /// The wrapped server.
    #[must_use]
    pub fn server(&self) -> &ReplicaServer<P> {
        &self.server
    }

    /// The number of accepted calls of this optional method, across all restarts.
    #[must_use]
    pub fn calls_of(&self, method: &str) -> u64 {
        self.calls.get(method).copied().unwrap_or(0)
    }

    fn count(&mut self, method: &'static str) {
        *self.calls.entry(method).or_default() += 1;
    }
}

/// A simulation that begins with these settings, and draws the options that they leave at their defaults. Snapshots have at
/// least `state_bytes`.
#[must_use]
pub fn world<P: Command>(
    seed: u64,
    mut options: Options,
    mut settings: Manner,
    state_bytes: usize,
) -> Simulation<VariedServer<P>> {
    let mut random = Random::new(mix(mix(seed)));
    options.transfers = settings.transfers;
    draws::cluster_options(&mut settings.options, &options, &mut random);
    let is_on_disk = random.chance(300);
    let call_rate = random.pick(&[0, 5, 20, 100]).copied().unwrap_or(0);
    let last_id = options.membership.then_some(options.servers);
    Simulation::with_integration(seed, options, |id| {
        let mut settings = settings.clone();
        draws::node_options(&mut settings.options.node, &mut random);
        let mut server = ReplicaServer::new(id, settings, seed, None).with_state_bytes(state_bytes);
        server.is_on_disk = is_on_disk;
        VariedServer {
            server,
            random: Random::new(random.next_u64()),
            call_rate,
            last_id,
            calls: BTreeMap::new(),
            stored_index: LogIndex::ZERO,
            process: Process::default(),
        }
    })
}
