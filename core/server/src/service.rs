//! [`Service`]: the handle through which an application uses its node.
//!
//! A service reaches the node's thread only through the inbox and the status.
//!
//! May import `rpc` and the modules before it in `lib.rs`.

use std::fmt;
use std::marker::PhantomData;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::time::Duration;

use raftbare_service::StateMachine;
use raftbare_service::engine::{self, encode_command, read_answer};
use tokio::sync::{oneshot, watch};
use tokio::time::timeout;

use crate::backend;
use crate::cluster::problems::exclusion;
use crate::cluster::quorum_probe::Quorum;
use crate::inbox::{Call, Completion, InboxSender, Input};
use crate::net::peers::Peers;
use crate::util::deadline;
use crate::util::queue_limit::QueueLimit;
use crate::util::running_command::RunningCommand;
use crate::{Error, Finding, Monitor, Problem, Status, Stop, StopKind};

mod interrupt;
mod leader_task;
mod operations;
mod queries;
mod resync;
mod upgrade;

pub use queries::Changes;

/// A node of a replicated state machine.
///
/// You can write and read on every node, whether or not it is the leader. Share the service between tasks in an
/// [`Arc`]. The node runs on its own threads, so its heartbeats continue while your tasks block. But `apply`, the
/// functions of [`read`](Self::read) and [`peek`](Self::peek), and a `tracing` subscriber that blocks can delay them.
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
    pub(crate) inbox: InboxSender,
    /// Backpressure for all calls that run on the node's thread.
    call_limit: QueueLimit,
    /// Backpressure for queries, which must not use up the permits for writes when they pile up behind a slow query.
    query_limit: QueueLimit,
    timeout: Duration,
    monitor: Monitor,
    pub(crate) status: watch::Receiver<Status>,
    stop: watch::Receiver<Option<Stop>>,
    pub(crate) peers: Arc<Peers>,
    quorum: Quorum,
    running: Arc<RunningCommand>,
    /// Whether this is the application's handle, with which the node ends.
    is_owner: bool,
    machine: PhantomData<fn(M) -> M>,
}

impl<M: StateMachine + Send> Service<M> {
    /// Call this on the node's thread.
    pub(crate) fn new(
        inbox: InboxSender,
        timeout: Duration,
        monitor: Monitor,
        stop: watch::Receiver<Option<Stop>>,
        peers: Arc<Peers>,
        quorum: Quorum,
    ) -> Self {
        Self {
            inbox,
            call_limit: QueueLimit::new(),
            query_limit: QueueLimit::new(),
            timeout,
            status: monitor.status.clone(),
            monitor,
            stop,
            peers,
            quorum,
            running: RunningCommand::of_this_thread(),
            is_owner: true,
            machine: PhantomData,
        }
    }

    /// Returns a second handle, with its own queue limits. The node keeps running when that handle is dropped.
    pub(crate) fn borrowed(&self) -> Self {
        let (monitor, stop) = (self.monitor.clone(), self.stop.clone());
        let mut handle = Self::new(
            self.inbox.clone(),
            self.timeout,
            monitor,
            stop,
            self.peers.clone(),
            self.quorum.clone(),
        );
        handle.is_owner = false;
        handle.running = self.running.clone();
        handle
    }

    /// Replicates a command, applies it on all nodes, and returns its answer.
    ///
    /// The command is applied exactly once, even if the leader changes meanwhile. After an error, the command may or may not
    /// have been applied: see [`Error`]. The same holds if you drop the future.
    #[doc(alias("propose", "client_write"))]
    pub async fn write(&self, command: M::Command) -> Result<M::Answer, Error> {
        let bytes = encode_command::<M>(&command)?;
        // Drop the command before the first `await`, so that it need not be `Send`.
        drop(command);
        let len = bytes.len();
        let answer = self.call(Call::Write(bytes), len, |end| end.answer);
        let answer = (backend::of::<M>().command_result)(answer.await?).map_err(Error::Invalid)?;
        read_answer::<M>(&answer).map_err(Error::unreadable_answer)
    }

    /// Performs a linearizable read: calls `read` with a state that contains every write acknowledged so far, on any node.
    ///
    /// `read` runs on the node's thread, so keep it short, and return only a part of the state. For slow work, use
    /// [`query`](Self::query). With a database, `read` runs on another thread, and may be slow.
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
        self.call_read(Call::Read, |end| read(end.state.downcast()))
            .await
    }

    /// Performs a stale read: calls `read` with this node's local state, which may lack recent writes. This works without a
    /// quorum.
    #[doc(alias("read_stale", "stale_read", "local_read"))]
    pub async fn peek<T: Send + 'static>(
        &self,
        read: impl FnOnce(&M) -> T + Send + 'static,
    ) -> Result<T, Error> {
        self.call_read(Call::StaleRead, |end| read(end.state.downcast()))
            .await
    }

    /// Returns the role of this node, its leader, and the members of the cluster.
    #[must_use]
    pub fn status(&self) -> Status {
        self.status.borrow().clone()
    }

    /// Returns a handle for liveness and readiness probes, and for watching the status.
    #[must_use]
    pub fn monitor(&self) -> Monitor {
        self.monitor.clone()
    }

    /// Waits until this node has stopped, and returns the reason.
    ///
    /// A node stops when its store fails, for example. Your process should end then, with [`Stop::exit_code`].
    pub async fn stopped(&self) -> Stop {
        let mut stop = self.stop.clone();
        let stop = stop.wait_for(Option::is_some).await;
        let stop = stop.ok().and_then(|it| it.clone());
        stop.unwrap_or_else(|| {
            Stop::failed(StopKind::Panic, "the node has panicked: this is a bug")
        })
    }

    /// Stops this node gracefully: transfers its leadership, waits for the requests in flight, and closes the store.
    ///
    /// Later calls return [`Error::Stopped`]. Returns an error if the node has stopped for another reason.
    ///
    /// A leader also stops if no other server takes over. It then logs a warning, which [`stopped`](Self::stopped) repeats.
    /// To avoid that, check [`Status::fault_tolerance`] first.
    #[doc(alias = "graceful_shutdown")]
    pub async fn shutdown(&self) -> Result<(), Stop> {
        let _ = self.inbox.send(Input::ShutDown);
        let stop = self.stopped().await;
        match stop.exit_code() {
            0 => Ok(()),
            _ => Err(stop),
        }
    }

    /// Returns the error for a timeout, which names the cause if the status shows one.
    fn timed_out(&self) -> Error {
        let status = self.status.borrow();
        let waits = |it: &Problem| matches!(it, Problem::WitnessAhead { .. });
        let problem = exclusion(&status).or_else(|| status.problems.iter().copied().find(waits));
        problem.map_or(Error::TimedOut, |it| {
            Error::Excluded(Finding::of(it).to_string())
        })
    }

    /// Submits a read. A database query is interrupted shortly before the timeout, so that the caller learns the cause.
    async fn call_read<T: Send + 'static>(
        &self,
        call: Call,
        read: impl FnOnce(Completion<'_>) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let (time, remedy) = (self.timeout / 10 * 9, "raise `Builder::timeout`");
        let read = move |end: Completion<'_>| deadline::within(time, remedy, || read(end));
        self.call(call, 0, read).await?.map_err(Error::Invalid)
    }

    /// Submits a call of `len` bytes, subject to backpressure and the timeout. The node runs `then` with the result.
    async fn call<T: Send + 'static>(
        &self,
        call: Call,
        len: usize,
        then: impl FnOnce(Completion<'_>) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let _timer = self.monitor.request_times().start(&call);
        let (sender, answer) = oneshot::channel();
        let mut is_sent = false;
        let answer = async {
            let limit = match call {
                Call::Query { .. } => &self.query_limit,
                Call::Read | Call::StaleRead if backend::of::<M>().has_slow_reads => {
                    &self.query_limit
                }
                _ => &self.call_limit,
            };
            let permit = limit.take(len).await;
            let then = move |result: Result<Completion<'_>, engine::Error>| {
                // A panic in `then` must unwind the caller's task, not the node's thread.
                let run = |end| catch_unwind(AssertUnwindSafe(|| then(end)));
                let _ = sender.send(result.map(run));
                drop(permit);
                None
            };
            is_sent = true;
            // If the node has stopped, this drops `sender`, which ends the wait.
            let _ = self.inbox.send(Input::Call(call, Box::new(then)));
            answer.await
        };
        let answer = timeout(self.timeout, answer).await;
        match answer {
            Ok(Ok(Err(engine::Error::TimedOut))) => Err(self.timed_out()),
            Ok(Ok(result)) => result?.map_err(|panic| resume_unwind(panic)),
            Ok(Err(_)) => Err(Error::Stopped(self.stopped().await)),
            Err(_) if is_sent => Err(self.timed_out()),
            Err(_) => Err(Error::Busy),
        }
    }
}

impl<M: StateMachine + Send> Drop for Service<M> {
    fn drop(&mut self) {
        if self.is_owner {
            let _ = self.inbox.send(Input::Abort);
        }
    }
}

impl<M: StateMachine + Send> fmt::Debug for Service<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Service")
            .field("status", &self.status())
            .finish_non_exhaustive()
    }
}
