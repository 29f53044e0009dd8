//! [`World`]: a cluster with one seed, its clients and its faults, in simulated time.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use std::panic::{AssertUnwindSafe, catch_unwind};

use raftbare::replica::Problem;
use raftbare::{LogIndex, LogPosition, NodeId};
use raftbare_service::StateMachine;
use raftbare_service::engine::{ADVICE, Engine, RequestId};

use super::cluster::{Cluster, Config, bytes_of, panic_message};
use super::commands::Tally;
use super::history::{AnswerCheck, Condition, Draw, History, Request, command_text};
use crate::random::Random;

/// Draws a command that fits the current state, or leaves the draw to the next function.
pub(super) type DrawFromState<M> =
    Box<dyn FnMut(&M, &mut Random) -> Option<<M as StateMachine>::Command>>;

/// A simulated cluster.
pub struct World<'a, M: StateMachine> {
    cluster: Cluster<M>,
    /// The requests that have no response yet, by node.
    requests: BTreeMap<(u64, RequestId), Request>,
    /// The index at which the state of each node was compared last.
    checked: BTreeMap<u64, u64>,
    next_command: &'a mut Draw<M::Command>,
    state_draws: &'a mut [DrawFromState<M>],
    history: History<'a, M>,
    tally: Tally,
}

impl<M: StateMachine> core::fmt::Debug for World<'_, M> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("World")
            .field("now_ms", &self.now_ms())
            .finish_non_exhaustive()
    }
}

impl<'a, M: StateMachine> World<'a, M> {
    /// How long faults are injected and clients send requests.
    const FAULTS_MS: u64 = 15_000;
    /// The timeout of a request.
    const TIMEOUT_MS: u64 = 8_000;
    /// Short enough for sessions to expire within a run. Like a server's limit, it outlasts every retry of a write, even
    /// with drifting clocks and late packets.
    const SESSION_MS: u64 = Self::TIMEOUT_MS + 2_000;
    /// How long the cluster may take to complete all requests after the last fault.
    const RECOVERY_MS: u64 = 10_000;

    /// Creates a cluster. The same seed gives the same cluster.
    pub fn new(
        seed: u64,
        next_command: &'a mut Draw<M::Command>,
        always: &'a Condition<M>,
    ) -> Self {
        let config = Config {
            has_disk_jitter: true,
            is_server: true,
            has_checksums: true,
            ..Config::default()
        };
        let mut cluster = Cluster::new(seed, config);
        let random = &mut cluster.random;
        let options = &mut cluster.config.options;
        options.timeout_ms = Self::TIMEOUT_MS;
        options.driver.replica.snapshot_after = random.between(10, 200);
        options.driver.replica.keep_bytes = random.below(5_000) as usize;
        options.driver.replica.chunk_bytes = random.between(50, 500) as usize;
        let network = &mut cluster.network;
        network.delay_ms = (1, 5);
        network.loss_per_mille = [0, 10, 100][random.below(3) as usize];
        network.late_per_mille = network.loss_per_mille;
        let nodes = [1, 3, 3, 3, 5][random.below(5) as usize];
        for id in 1..=nodes {
            let random = &mut cluster.random;
            let mut config = cluster.config.clone();
            config.disk_ms = match random.below(4) {
                0 => 100,
                _ => random.between(1, 10),
            };
            config.clock_rate = random.between(950, 1_050);
            config.options.driver.has_copy = random.chance(500);
            cluster.host(id).config = config;
        }
        let mut this = Self {
            cluster,
            requests: BTreeMap::new(),
            checked: BTreeMap::new(),
            next_command,
            state_draws: &mut [],
            history: History::new(always),
            tally: Tally::default(),
        };
        this.ids().for_each(|id| this.start(id));
        this
    }

    /// Adds the optional parts of a test, and continues the tally of its earlier seeds.
    pub(super) fn with(
        mut self,
        state_draws: &'a mut [DrawFromState<M>],
        answer_checks: &'a [AnswerCheck<M>],
        tally: Tally,
    ) -> Self {
        self.state_draws = state_draws;
        self.history.answer_checks = answer_checks;
        self.tally = tally;
        self
    }

    /// The tally of this run and of the earlier seeds.
    pub(super) fn tally(&self) -> Tally {
        let mut tally = self.tally;
        tally.applied += self.history.applied_commands();
        tally
    }

    fn ids(&self) -> core::ops::RangeInclusive<u64> {
        1..=self.cluster.hosts.len() as u64
    }

    /// Starts a node, if it is down. Node 1 bootstraps the cluster, again if it has crashed before that was stored.
    fn start(&mut self, id: u64) {
        if self.cluster.running(id).is_some() {
            return;
        }
        let voters: Vec<_> = self.ids().map(NodeId::new).collect();
        self.cluster.start(id);
        let process = self.cluster.process(id);
        let limits = process.control().maintenance_mut().session_expiry_mut();
        limits.max_sessions = 0;
        limits.idle_ms = Self::SESSION_MS;
        // Discarding its cached answers renews a session, so only some leaders do that.
        if id.is_multiple_of(2) {
            limits.max_answer_bytes = 0;
        }
        if id == 1 {
            process.engine.bootstrap(&voters);
        }
    }

    /// The simulated time.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        self.cluster.now_ms
    }

    /// Numbers of answered writes and reads.
    #[must_use]
    pub fn answered(&self) -> (u64, u64) {
        (self.history.answered_writes, self.history.answered_reads)
    }

    /// Number of snapshots and copies that nodes have made beside their running states.
    #[must_use]
    pub fn replayed_snapshots(&self) -> u64 {
        self.history.snapshots
    }

    #[doc(hidden)]
    #[must_use]
    pub fn cluster(&self) -> &Cluster<M> {
        &self.cluster
    }

    #[doc(hidden)]
    #[must_use]
    pub fn expired_sessions(&self) -> usize {
        self.history.expired_sessions()
    }

    /// The last commands in the log.
    pub(super) fn last_commands(&self) -> impl Iterator<Item = (u64, String)> {
        self.history.last_commands()
    }

    /// Runs the cluster through its faults, and until all requests are answered. A panic is an error too.
    pub fn run(&mut self) -> Result<(), String> {
        catch_unwind(AssertUnwindSafe(|| self.run_phases())).unwrap_or_else(|panic| {
            Err(format!("the run has panicked: {}", panic_message(&*panic)))
        })
    }

    fn run_phases(&mut self) -> Result<(), String> {
        while self.now_ms() < Self::FAULTS_MS {
            self.inject_fault();
            if self.cluster.random.chance(50) {
                self.send_client_request()?;
            }
            self.tick()?;
        }
        let network = &mut self.cluster.network;
        network.cuts.clear();
        network.loss_per_mille = 0;
        network.late_per_mille = 0;
        self.ids().for_each(|id| self.start(id));
        for _ in 0..Self::RECOVERY_MS {
            self.tick()?;
            let mut applied = self
                .cluster
                .processes()
                .map(|(_, process)| process.engine.applied());
            if self.requests.is_empty() && applied.all(|it| it == self.history.end()) {
                return Ok(());
            }
        }
        Err(format!(
            "the cluster does not answer all requests within {} ms after the last fault",
            Self::RECOVERY_MS
        ))
    }

    fn random_node(&mut self) -> u64 {
        self.cluster.random.between(1, *self.ids().end())
    }

    fn draw_command(&mut self) -> M::Command {
        let random = &mut self.cluster.random;
        let mut draws = self.state_draws.iter_mut();
        let state = self.history.current_state();
        let command = state.and_then(|state| draws.find_map(|draw| draw(state, random)));
        command.unwrap_or_else(|| (self.next_command)(random))
    }

    fn send_client_request(&mut self) -> Result<(), String> {
        let id = self.random_node();
        if self.cluster.running(id).is_none() {
            return Ok(());
        }
        let is_write = self.cluster.random.chance(750);
        let command = is_write.then(|| self.draw_command());
        let started = self.cluster.call(id, |engine, now_ms| match &command {
            Some(command) => engine.write_command(command, now_ms),
            None => engine.read(now_ms),
        });
        if let Some(command) = &command {
            self.tally.record::<M>(command, started.err())?;
        }
        if let Ok(request) = started {
            let write_id = self.cluster.engine(id).session_and_seq(request);
            let after = self.history.seen();
            self.requests
                .insert((id, request), Request { write_id, after });
        }
        Ok(())
    }

    fn inject_fault(&mut self) {
        let id = self.random_node();
        // This runs each millisecond, so the width of an arm is its mean number of events in four seconds.
        match self.cluster.random.below(4_000) {
            0..2 => {
                self.cluster.crash(id);
                self.requests.retain(|&(node, _), _| node != id);
            }
            2 => {
                self.cluster.network.cuts =
                    self.ids().flat_map(|it| [(id, it), (it, id)]).collect();
            }
            3..6 => self.cluster.network.cuts.clear(),
            6..16 => self.start(id),
            _ => {}
        }
    }

    /// Lets a millisecond pass, with at most one turn for each node.
    fn tick(&mut self) -> Result<(), String> {
        for id in self.cluster.tick() {
            if self.cluster.turn(id) {
                self.check(id)?;
            }
        }
        Ok(())
    }

    /// Checks a node after its turn, before compaction can remove the entries that it has applied.
    fn check(&mut self, id: u64) -> Result<(), String> {
        let hosts = &mut self.cluster.hosts;
        let random = &mut self.cluster.random;
        let Some(process) = hosts.get_mut(&id).and_then(|it| it.process.as_mut()) else {
            return Err(format!(
                "node {id} has stopped: {}",
                self.cluster.stops[&id]
            ));
        };
        let engine = &process.engine;
        let history = &mut self.history;
        if let Some(problem) = engine.stall().and_then(|_| engine.problems().next()) {
            return Err(format!("node {id} applies no commands: {problem}"));
        }

        // The log is the order of all events. The first node that applies an entry defines it.
        let applied =
            (process.panic.as_ref()).map_or(engine.applied(), |(index, _)| index.saturating_sub(1));
        while history.end() < applied {
            history.commit(payload(engine, history.end() + 1))?;
        }
        // The run ends here, before the cluster can skip the command.
        if let Some((index, message)) = &process.panic {
            let command = command_text::<M>(payload(engine, *index).unwrap_or_default());
            return Err(format!(
                "the state machine has panicked at command {index}, {command}: {message}"
            ));
        }
        // A command cannot be read. Apply halts before that command once the state is rebuilt.
        if engine.is_rebuilding() {
            return Ok(());
        }
        let last_checked = self.checked.insert(id, applied).unwrap_or(0);
        if last_checked != applied {
            history.check_state(engine.replicated(), applied)?;
        }
        for (key, response) in core::mem::take(&mut self.cluster.answers) {
            if let Some(request) = self.requests.remove(&key) {
                history.end_request(request, response, applied)?;
            }
        }
        if let Some((index, bytes)) = process.copied_snapshot.take() {
            history.check_snapshot(&bytes, index)?;
        }
        if let Some(copy) = process.copy.as_ref().filter(|_| random.chance(20)) {
            history.check_snapshot(&bytes_of(&copy.state), copy.index)?;
        }
        let mut problems = process.problems().into_iter();
        match problems.find(|it| matches!(it, Problem::StatesDiffer { .. })) {
            Some(problem) => Err(format!("node {id} reports: {problem}. {ADVICE}")),
            None => Ok(()),
        }
    }
}

/// Returns the command at this index of the log. `None`: the entry is not a command.
fn payload<M: StateMachine>(engine: &Engine<M, Vec<u8>>, index: u64) -> Option<&[u8]> {
    let replica = engine.replica();
    let index = LogIndex::new(index);
    let term = replica.node().log().entries().get_term(index)?;
    (replica.payload(LogPosition { term, index })).map(Vec::as_slice)
}
