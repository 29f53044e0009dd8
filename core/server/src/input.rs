//! [`Input`]: everything that comes to the thread of a node.

use std::time::Duration;

use raftbare::NodeId;
use raftbare_service::engine::{Change, ClientWrite, Engine, Error, Replicated};
use tokio::sync::oneshot;

use crate::backup::Backup;
use crate::greeting::Refusal;
use crate::internal::disk::{Payload, Report, StoreTimes};
use crate::internal::room::Place;
use crate::scout;

/// Everything that a node waits for.
pub(crate) enum Input<M> {
    /// A frame from another node.
    Frame(NodeId, Vec<u8>, Place),
    /// More bytes of an incomplete frame have arrived from another node.
    Arriving(NodeId),
    Call(Call, Then<M>),
    /// Calls of clients.
    Calls(Vec<(Call, Then<M>)>),
    /// The end of a job for the disk.
    Done(Box<Report<Replicated<M>>>),
    /// The scout has greeted the other nodes.
    Scouted(scout::Report),
    /// The node that has asked for this change is gone.
    Withdraw(Change),
    /// The cluster refuses this node for good.
    Refused(Refusal),
    BackUp(Backup),
    /// Return metrics.
    Measure(oneshot::Sender<String>),
    Visit(Visit<M>),
    /// Hand over, answer the calls that are waiting, and stop.
    ShutDown,
    /// Stop at once.
    End,
}

/// A function that runs on the thread of a node, between two turns.
pub(crate) type Visit<M> = Box<dyn FnOnce(Inside<'_, M>) + Send>;

/// A node, on its own thread.
#[derive(Debug)]
pub struct Inside<'a, M> {
    pub engine: &'a mut Engine<M, Payload>,
    /// The time since the start.
    pub now_ms: u64,
    /// The part of that time in which the thread did not wait.
    pub busy: Duration,
    pub store_times: &'a StoreTimes,
}

/// A call of a user.
#[derive(Debug)]
pub(crate) enum Call {
    Write(Vec<u8>),
    ClientWrite(ClientWrite),
    Read,
    /// A read that can be old.
    Peek,
    Change(Change),
}

/// Receives the end of a call. It can leave the last step to the threads of the network.
pub(crate) type Then<M> = Box<dyn FnOnce(Result<End<'_, M>, Error>) -> Option<LastStep> + Send>;

/// Passes an answer on to its connection. To wake the network takes longer than an answer, so those of a round go together.
pub(crate) type LastStep = Box<dyn FnOnce() + Send>;

/// The successful end of a call.
#[derive(Debug)]
pub(crate) struct End<'a, M> {
    pub(crate) state: &'a M,
    /// Index up to which the state has all commands.
    pub(crate) applied: u64,
    /// The answer to a command.
    pub(crate) answer: Vec<u8>,
}
