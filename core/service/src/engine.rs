//! [`Engine`]: a node with a state machine, for runtimes. This interface can change between versions.
//!
//! A runtime is one loop: it passes on all frames that have arrived, calls [`Engine::outputs`], starts the jobs of
//! [`Engine::next_job`], and waits for a frame, the end of a job, a request, or [`Engine::deadline`]. All times are in
//! milliseconds since the start of the process.

use alloc::boxed::Box;
use alloc::vec::Vec;

use raftbare::replica::{Payload, Replica, Stored, StoredError};
use raftbare::{NodeId, Term};

use crate::codec::format::{self, FormatError};
use crate::driver::{Driver, command_at};
use crate::machine::{Queries, StateMachine};
use crate::random::Random;
use crate::raw::RawMachine;
use crate::state::clock::Clock;
use crate::state::entry::{ENTRY_OVERHEAD, Entry};

mod admission;
mod database;
mod error;
mod frame;
mod leader;
mod members;
mod migrations;
mod options;
mod receive;
mod replay;
mod reports;
mod requests;
mod retry;
mod turn;
mod versions;

pub use crate::check::ADVICE;
pub use crate::codec::outline::{contrast, describe};
pub use crate::driver::{Done, Fault, Job, Stall, Stop};
pub use crate::machine::External;
pub use crate::maintenance::Maintenance;
pub use crate::maintenance::consistency_check::ConsistencyCheck;
pub use crate::maintenance::diagnostics::{Cause, Diagnostics, History, LeaderChange, Times};
pub use crate::maintenance::poison_recovery::PoisonRecovery;
pub use crate::maintenance::session_expiry::SessionExpiry;
pub use crate::predecessor::{LastWrite, Predecessor};
pub use crate::state::membership::{Member, MemberState, Membership};
pub use crate::state::metadata::{MetadataRows, SessionRow};
pub use crate::state::replicated::{Replicated, marker};
pub use crate::state::sessions::Written;
pub use crate::state::stored_membership::{member_entry, membership_in_log};
pub use admission::{Admission, Proposal, Rejection};
pub use error::{Error, Refused, RequestId};
pub use frame::Packet;
pub use members::{Change, NodeInfo};
pub use migrations::{Finalization, Mismatch, StepHash};
pub use options::Options;
pub use replay::Replay;
pub use reports::Checksum;
pub use requests::ClientWrite;

#[expect(deprecated, reason = "released names")]
#[doc(hidden)]
pub use crate::compat::{
    About, Comparing, Explaining, Healing, Judge, LedgerRows, Roster, Standing, Tidying, Trial,
    Veto, entry_of, roster_in_log,
};

use error::Response;
use leader::LeaderState;
use members::{ChangeExecutor, PendingChanges};
use migrations::Migrations;
use reports::Reports;
use requests::Requests;

/// Something that a runtime does at once.
#[derive(Debug)]
pub enum Output<'a, P> {
    /// Send this to a node. It can get lost.
    Send(NodeId, Packet<'a, P>),
    /// The end of a request. A read ends with no bytes: the state is as new as the read demands now.
    Answer(RequestId, Result<Vec<u8>, Error>),
}

/// A node with a state machine.
#[derive(Debug)]
pub struct Engine<M, P> {
    pub(crate) driver: Driver<Replicated<M>, P>,
    /// Most bytes of a command.
    max_command: usize,
    pub(crate) timeout_ms: u64,
    node_info: Option<NodeInfo>,
    retires_node_ids: bool,
    requests: Requests,
    leader_state: LeaderState,
    changes: PendingChanges,
    change_executor: ChangeExecutor,
    pub(crate) reports: Reports,
    /// The last version that this node has proposed as the leader.
    proposed: (Term, u32),
    /// Only for a database.
    migrations: Option<Box<Migrations>>,
    clock: Clock,
    random: Random,
    /// Frames that leave in the next turn.
    pub(crate) frames: Vec<(NodeId, Vec<u8>)>,
    responses: Vec<Response>,
}

impl<M: RawMachine, P: Payload> Engine<M, P> {
    const SOON_MS: u64 = 20;

    /// Starts a node from what its store holds, with the state before the first command.
    pub fn restart(
        id: NodeId,
        machine: M,
        options: Options,
        stored: Stored<P>,
        now_ms: u64,
    ) -> Result<Self, StoredError> {
        Self::restart_with(id, Replicated::new(machine), options, stored, now_ms)
    }

    /// Starts a node from what its store holds, with a state that has all commands up to [`Stored::applied`].
    pub fn restart_with(
        id: NodeId,
        state: Replicated<M>,
        mut options: Options,
        stored: Stored<P>,
        now_ms: u64,
    ) -> Result<Self, StoredError> {
        let mut random = Random::new(options.driver.seed);
        options.driver.seed = random.next();
        options.driver.keeps_vote = M::predecessor_raw().is_none();
        let requests = Requests::new(random.next(), &options);
        let max_entry = options.driver.replica.max_call_bytes;
        let state = state.with_max_sessions(options.max_sessions);
        Ok(Self {
            driver: Driver::restart(id, state, options.driver, stored, now_ms)?,
            max_command: max_entry.saturating_sub(ENTRY_OVERHEAD),
            timeout_ms: options.timeout_ms,
            node_info: options.about,
            retires_node_ids: options.retires_numbers,
            requests,
            leader_state: LeaderState::new(options.max_writers),
            changes: PendingChanges::default(),
            change_executor: ChangeExecutor::default(),
            reports: Reports::default(),
            proposed: (Term::ZERO, 0),
            migrations: None,
            clock: Clock::default(),
            random,
            frames: Vec::new(),
            responses: Vec::new(),
        })
    }

    /// Replaces [`Options::about`].
    pub fn set_node_info(&mut self, info: NodeInfo) {
        self.node_info = Some(info);
    }

    /// Limits the commands that one turn applies, for a runtime that must regain control in time. Default: 256.
    pub fn set_commands_per_turn(&mut self, max: usize) {
        self.driver.commands_per_turn = max.max(1);
    }

    /// Founds a cluster of these voters. Returns whether it did: not if there is one.
    pub fn bootstrap(&mut self, voters: &[NodeId]) -> bool {
        self.driver.replica_mut().create_cluster(voters)
    }

    /// The consensus part, for its status and for changes of the membership.
    pub fn replica(&self) -> &Replica<P> {
        self.driver.replica()
    }

    /// See [`replica`](Self::replica).
    pub fn replica_mut(&mut self) -> &mut Replica<P> {
        self.driver.replica_mut()
    }

    /// The state with all commands applied that this node knows to be committed. It can be old.
    pub fn machine(&self) -> &M {
        self.replicated().machine()
    }

    /// The state, with what a snapshot contains besides.
    pub fn replicated(&self) -> &Replicated<M> {
        self.driver.state()
    }

    /// Index up to which the state has all commands.
    pub fn applied(&self) -> u64 {
        self.driver.applied()
    }

    /// Returns the cluster time, as far as this node knows it.
    pub fn time_ms(&self, now_ms: u64) -> u64 {
        self.clock
            .cluster_time(now_ms)
            .max(self.replicated().time_ms())
    }

    /// Begins to apply a command, whichever node leads. [`Output::Answer`] follows.
    pub fn write(&mut self, command: Vec<u8>, now_ms: u64) -> Result<RequestId, Error> {
        self.check_command(&command)?;
        let version = self.version_for(&command);
        self.requests
            .write(command, version, now_ms, &mut self.random)
    }

    /// Begins to apply a command of a client elsewhere, which sends it again until it has the answer.
    pub fn write_for_client(
        &mut self,
        write: ClientWrite,
        now_ms: u64,
    ) -> Result<RequestId, Error> {
        self.check_command(&write.command)?;
        let version = self.version_for(&write.command);
        self.requests.write_for_client(write, version, now_ms)
    }

    /// Keeps a command out of the log that no node could apply.
    fn check_command(&self, command: &[u8]) -> Result<(), Error> {
        self.check_version()?;
        if command.len() > self.max_command {
            return Err(Error::TooLong(self.max_command));
        }
        let checked = self.machine().check_raw(command);
        checked.map_err(|_| Error::Unreadable)
    }

    /// Begins a linearizable read. [`Output::Answer`] follows when [`machine`](Self::machine) is fresh.
    pub fn read(&mut self, now_ms: u64) -> Result<RequestId, Error> {
        self.check_version()?;
        self.requests.read(now_ms)
    }

    /// Begins to change the members, whichever node leads. [`Output::Answer`] follows when the change is complete, or if no
    /// leader answers for [`Options::timeout_ms`].
    pub fn change_members(&mut self, change: Change, now_ms: u64) -> Result<RequestId, Error> {
        let id = self.requests.next_id()?;
        self.changes.begin(id, change, now_ms, self.timeout_ms);
        Ok(id)
    }

    /// Proposes the row of a node for the roster, once. Returns whether it is in the log: not if another node leads.
    pub fn propose_member(&mut self, member: Member, now_ms: u64) -> bool {
        let time_ms = self.time_ms(now_ms);
        members::propose_member(self.replica_mut(), member, time_ms)
    }

    /// See [`Driver::is_timer_due`].
    pub fn is_timer_due(&self, now_ms: u64) -> bool {
        self.driver.is_timer_due(now_ms)
    }

    /// Ends the oldest request for this change, because its sender is gone. Steps that the leader has begun go on.
    pub fn cancel_change(&mut self, change: &Change) {
        self.changes.cancel_change(change);
    }

    /// Returns how the log names a write that has no answer yet: by session and number.
    pub fn session_and_seq(&self, id: RequestId) -> Option<(u64, u64)> {
        self.requests.session_and_seq(id)
    }

    /// See [`Driver::finish`].
    pub fn finish(&mut self, done: Done<Replicated<M>, P>) -> Option<Replicated<M>> {
        self.driver.finish(done)
    }

    /// See [`Driver::next_job`].
    pub fn next_job(&mut self) -> Option<Job<P>> {
        self.driver.next_job()
    }

    /// See [`Driver::save_soon`].
    pub fn save_soon(&mut self) -> bool {
        self.driver.save_soon()
    }

    /// See [`Driver::is_current`].
    pub fn is_current(&self) -> bool {
        self.driver.is_current()
    }

    /// See [`Driver::is_rebuilding`].
    pub fn is_rebuilding(&self) -> bool {
        self.driver.is_rebuilding()
    }

    /// When [`outputs`](Self::outputs) must be called, if nothing happens before.
    pub fn deadline(&self, now_ms: u64) -> u64 {
        let leader = self.replica().node().leader_id();
        if self.requests.has_unsent_reads(leader) {
            return now_ms;
        }
        let wake_ms = self.wakes_at().filter(|_| !self.leader_state.is_waking());
        let wake_ms = wake_ms.map(|at| self.clock.local_time(at));
        // A leader that cannot take the entry now soon can.
        let soon_ms = now_ms.saturating_add(Self::SOON_MS);
        let wake_ms = wake_ms.map(|at| if at > now_ms { at } else { soon_ms });
        self.driver
            .deadline(now_ms)
            .min(self.requests.deadline(leader))
            .min(self.changes.deadline(leader))
            .min(wake_ms.unwrap_or(u64::MAX))
    }

    /// Returns the cluster time at which this node must wake the state machine.
    fn wakes_at(&self) -> Option<u64> {
        (self.is_leader() && self.takes_commands()).then(|| self.machine().wakes_at_raw())?
    }

    pub(crate) fn entry_at(&self, index: u64) -> Option<Entry<'_>> {
        Entry::decode(command_at(self.replica(), index)?.1.as_ref()).ok()
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.replica().node().role().is_leader()
    }
}

impl<M: StateMachine, P: Payload> Engine<M, P> {
    /// Begins to apply a command; see [`write`](Self::write).
    pub fn write_command(&mut self, command: &M::Command, now_ms: u64) -> Result<RequestId, Error> {
        self.write(encode_command::<M>(command)?, now_ms)
    }
}

/// Returns the bytes of a command, for [`Engine::write`].
pub fn encode_command<M: StateMachine>(command: &M::Command) -> Result<Vec<u8>, Error> {
    let mut bytes = Vec::new();
    format::write(command, &mut bytes).map_err(|_| Error::Unwritable)?;
    Ok(bytes)
}

/// Returns the command of the state machine in a payload of the log, if there is one.
#[must_use]
pub fn command_in(payload: &[u8]) -> Option<&[u8]> {
    match Entry::decode(payload) {
        Ok(Entry::Write { command, .. }) => Some(command),
        _ => None,
    }
}

/// Reads a command of a state machine.
pub fn read_command<M: StateMachine>(bytes: &[u8]) -> Result<M::Command, FormatError> {
    format::read(bytes)
}

/// Reads a query, unless it is nested too deeply.
pub fn read_query<M: Queries>(bytes: &[u8]) -> Result<M::Query, FormatError> {
    format::read_nested(bytes, M::MAX_COMMAND_DEPTH)
}

/// Reads a state that [`RawMachine::save`] has written.
pub fn read_state<M: StateMachine>(bytes: &[u8]) -> Result<M, FormatError> {
    format::read(bytes)
}

/// Reads an answer of a state machine.
pub fn read_answer<M: StateMachine>(bytes: &[u8]) -> Result<M::Answer, FormatError> {
    format::read(bytes)
}
