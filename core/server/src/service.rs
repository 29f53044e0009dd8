//! [`Service`]: the handle through which an application uses its node.
//!
//! A service adds the type of the state machine to a [`NodeHandle`], which does the work.
//!
//! May import `rpc` and the modules before it in `lib.rs`.

use std::fmt;
use std::marker::PhantomData;

use raftbare_service::StateMachine;
use raftbare_service::engine::read_answer;

use crate::inbox::Call;
use crate::protocol::command::encode_command;
use crate::{Error, Monitor, Status, Stop};

pub(crate) mod handle;
mod leader_task;
mod operations;
mod queries;

pub use queries::Changes;

use handle::NodeHandle;

/// A node of a replicated state machine.
///
/// You can write and read on every node, whether or not it is the leader. Share the service between tasks in an
/// [`Arc`](std::sync::Arc). The node runs on its own threads, so its heartbeats continue while your tasks block. But
/// `apply`, the functions of [`read`](Self::read) and [`peek`](Self::peek), and a `tracing` subscriber that blocks can delay
/// them.
///
/// When you drop the service, the node stops as if it had crashed: no acknowledged write is lost, and another node takes
/// over within about a second. Call [`shutdown`](Self::shutdown) to spare the cluster this pause, and before you restart the
/// same node.
///
/// ```no_run
/// # use raftbare_server::{Context, Service, StateMachine};
/// # #[derive(Default, serde::Serialize, serde::Deserialize)]
/// # struct Counter(i64);
/// # impl StateMachine for Counter {
/// #     type Command = i64;
/// #     type Answer = i64;
/// #     fn apply(&mut self, add: i64, _: &Context) -> i64 { self.0 += add; self.0 }
/// # }
/// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
/// let counter = Service::<Counter>::builder(1, "counter-data").start().await?;
/// assert_eq!(counter.write(5).await?, 5);
/// # Ok(())
/// # }
/// ```
#[doc(alias("Raft", "RaftNode", "Server"))]
pub struct Service<M: StateMachine + Send> {
    pub(crate) handle: NodeHandle,
    /// The node's state machine. `M` is invariant, because a downcast needs the exact type.
    machine: PhantomData<fn(M) -> M>,
}

impl<M: StateMachine + Send> Service<M> {
    /// `handle` must belong to a node that runs `M`.
    pub(crate) fn new(handle: NodeHandle) -> Self {
        Self {
            handle,
            machine: PhantomData,
        }
    }

    /// Replicates a command, applies it on all nodes, and returns its answer.
    ///
    /// The command is applied exactly once, even if the leader changes meanwhile. After an error, the command may or may not
    /// have been applied: see [`Error`]. The same holds if you drop the future. Concurrent writes are applied in any order.
    ///
    /// In synchronous code on a tokio worker, wrap `block_on` in `block_in_place`, or use `spawn_blocking`. Otherwise the call can
    /// hang beyond its timeout, because it keeps that worker from running timers and wake-ups.
    #[doc(alias("propose", "client_write"))]
    pub async fn write(&self, command: M::Command) -> Result<M::Answer, Error> {
        let bytes = encode_command::<M>(&command)?;
        // Drop the command before the first `await`, so that it need not be `Send`.
        drop(command);
        let answer = self.handle.write(bytes).await?;
        read_answer::<M>(&answer).map_err(Error::unreadable_answer)
    }

    /// Performs a linearizable read: calls `read` with a state that contains every write acknowledged so far, on any node.
    ///
    /// `read` runs on the node's thread, so keep it short, and return only a part of the state. For slow work, use
    /// [`query`](Self::query). With a database, `read` runs on another thread, and may be slow. If the call times out or
    /// you drop its future, `read` may never run.
    ///
    /// Reads take turns with commands. So while `apply` saturates the thread, a burst of reads can time out, which `query`
    /// avoids.
    ///
    /// ```no_run
    /// # use std::collections::BTreeMap;
    /// # use raftbare_server::{Context, Error, Service, StateMachine};
    /// # #[derive(Default, serde::Serialize, serde::Deserialize)]
    /// # struct Users(BTreeMap<u64, String>);
    /// # impl StateMachine for Users {
    /// #     type Command = ();
    /// #     type Answer = ();
    /// #     fn apply(&mut self, _: (), _: &Context) {}
    /// # }
    /// # async fn run(users: Service<Users>) -> Result<(), Error> {
    /// let name: Option<String> = users.read(|users| users.0.get(&7).cloned()).await?;
    /// # Ok(())
    /// # }
    /// ```
    #[doc(alias("linearizable_read", "read_index"))]
    pub async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&M) -> T + Send + 'static,
    ) -> Result<T, Error> {
        self.handle
            .call_read(Call::Read, |end| read(end.state.downcast()))
            .await
    }

    /// Performs a stale read: calls `read` with this node's local state, which may lack recent writes. This works without a
    /// quorum.
    ///
    /// After a restart, the read waits until the node has replayed its log, which needs a quorum, or times out.
    #[doc(alias("read_stale", "stale_read", "local_read"))]
    pub async fn peek<T: Send + 'static>(
        &self,
        read: impl FnOnce(&M) -> T + Send + 'static,
    ) -> Result<T, Error> {
        self.handle
            .call_read(Call::StaleRead, |end| read(end.state.downcast()))
            .await
    }

    /// Returns the role of this node, its leader, and the members of the cluster.
    #[must_use]
    pub fn status(&self) -> Status {
        self.handle.status()
    }

    /// Returns a handle for liveness and readiness probes, and for watching the status.
    #[must_use]
    pub fn monitor(&self) -> Monitor {
        self.handle.monitor.clone()
    }

    /// Waits until this node has stopped, and returns the reason.
    ///
    /// A node stops when its store fails, for example. Your process should end then, with [`Stop::exit_code`].
    pub async fn stopped(&self) -> Stop {
        self.handle.stopped().await
    }

    /// Stops this node gracefully: transfers its leadership, waits for the requests in flight, and closes the store.
    /// A node with a JSON API first closes that port, and answers the requests that it has accepted there.
    ///
    /// Later calls return [`Error::Stopped`]. Returns an error if the node has stopped for another reason.
    ///
    /// A leader also stops if no other server takes over. It then logs a warning, which [`stopped`](Self::stopped) repeats.
    /// To avoid that, check [`Status::fault_tolerance`] first.
    #[doc(alias = "graceful_shutdown")]
    pub async fn shutdown(&self) -> Result<(), Stop> {
        self.handle.shutdown().await
    }
}

impl<M: StateMachine + Send> fmt::Debug for Service<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Service")
            .field("status", &self.status())
            .finish_non_exhaustive()
    }
}
