//! [`Input`]: everything that comes to the thread of a node.

pub(crate) mod batcher;

use std::io;
use std::sync::mpsc::Sender;
use std::time::Duration;

use raftbare::replica::NewSnapshot;
use raftbare::{LogPosition, NodeId};
use raftbare_service::engine::{Change, Checksum, ClientWrite, Engine, Error, Replicated};
use tokio::sync::oneshot;

use crate::Stop;
use crate::cluster::discovery;
use crate::cluster::witness_links::WitnessReport;
use crate::net::handshake::Refusal;
#[cfg(feature = "sqlite")]
use crate::storage::database::SnapshotSender;
use crate::storage::disk::{Payload, Report, StoreTimes};
use crate::storage::spool::Spool;
use crate::util::queue_limit::Permit;

/// Everything that a node waits for.
pub(crate) enum Input<M> {
    /// A frame from another node.
    Frame(NodeId, Vec<u8>, Permit),
    /// More bytes of an incomplete frame have arrived from another node.
    Arriving(NodeId),
    Call(Call, Then<M>),
    /// Calls of clients.
    Calls(Vec<(Call, Then<M>)>),
    /// The end of a job for the disk.
    Done(Box<Report<Replicated<M>>>),
    /// The scout has greeted the other nodes.
    Scouted(discovery::Report),
    /// The line to this witness has news.
    Witnessed(u64, WitnessReport),
    /// The node that has asked for this change is gone.
    Withdraw(Change),
    /// The cluster refuses this node for good.
    Refused(Refusal),
    /// This member of another cluster has connected to this node, under the ID of this node.
    Claimed(u64),
    Export(Export),
    /// The second copy was written as the next snapshot.
    Spooled(Box<(NewSnapshot, io::Result<Spool>)>),
    /// The second copy has a new checksum, which took this time.
    Checked(Checksum, Duration),
    /// The keeper of the state has mail.
    News,
    /// Another thread cannot go on.
    Failed(Stop),
    /// Return metrics.
    Measure(oneshot::Sender<String>),
    Visit(Visit<M>),
    /// Hand over, answer the calls that are waiting, and stop.
    ShutDown,
    /// Stop at once.
    End,
}

/// A request for the state.
pub(crate) struct Export {
    pub(crate) is_for_new_cluster: bool,
    pub(crate) sender: oneshot::Sender<io::Result<Exported>>,
}

/// The state of a node, for a backup or another node.
pub(crate) enum Exported {
    /// With the position of its last entry.
    Snapshot(LogPosition, Spool),
    #[cfg(feature = "sqlite")]
    Database(SnapshotSender),
}

/// Returns the state of a node. `None`: the node has stopped.
pub(crate) async fn export<M>(
    inbox: &Sender<Input<M>>,
    is_for_new_cluster: bool,
) -> Option<io::Result<Exported>> {
    let (sender, result) = oneshot::channel();
    inbox
        .send(Input::Export(Export {
            is_for_new_cluster,
            sender,
        }))
        .ok()?;
    result.await.ok()
}

/// Runs a function on the thread of a node. `None`: the node has stopped.
pub(crate) async fn visit<M, T: Send + 'static>(
    inbox: &Sender<Input<M>>,
    visit: impl FnOnce(Inside<'_, M>) -> T + Send + 'static,
) -> Option<T> {
    let (sender, result) = oneshot::channel();
    let visit = Input::Visit(Box::new(|inside| drop(sender.send(visit(inside)))));
    inbox.send(visit).ok()?;
    result.await.ok()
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
    /// A read of the second copy, on its thread.
    Query {
        is_fresh: bool,
    },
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
