//! Your own application on boards: a [`Service`] runs a [`StateMachine`] on every board of a cluster.
//!
//! A service is a `static` that all of your tasks use. [`Service::run`] is the node, for a task of its own or for `main`:
//!
//! ```
//! use embedded_io_async::{Read, Write};
//! use embedded_storage_async::nor_flash::NorFlash;
//! use raftbare_embedded::service::{Config, Error, Service};
//! use raftbare_embedded::store::Store;
//! use raftbare_embedded::{Board, Context, StateMachine};
//! use serde::{Deserialize, Serialize};
//!
//! /// The number of visitors, which three doors count together.
//! #[derive(Default, Clone, Serialize, Deserialize)]
//! struct Visitors(u32);
//!
//! impl StateMachine for Visitors {
//!     type Command = u32;
//!     type Answer = u32;
//!
//!     fn apply(&mut self, new: u32, _context: &Context) -> u32 {
//!         self.0 += new;
//!         self.0
//!     }
//! }
//!
//! static VISITORS: Service<Visitors> = Service::new();
//!
//! /// The node, on the ports and the flash of the board.
//! async fn node<R: Read, W: Write>(
//!     id: u8,
//!     seed: u64,
//!     ports: [(R, W); 2],
//!     store: Store<impl NorFlash>,
//!     board: impl Board,
//! ) {
//!     let config = Config::new(id, seed).first_nodes(&[1, 2, 3]);
//!     VISITORS.run(config, ports, store, board).await
//! }
//!
//! /// Another task, for the sensor at the door.
//! async fn count() -> Result<u32, Error> {
//!     VISITORS.write(1).await
//! }
//! ```
//!
//! # Pins, motors and LEDs
//!
//! Commands are applied again after a restart, and a partitioned board has a stale state. So [`StateMachine::apply`]
//! must change the state and nothing else. Derive outputs from [`Service::watch`], and only from a state that is
//! [current](View::current):
//!
//! ```
//! # use raftbare_embedded::service::Service;
//! # use raftbare_embedded::{Context, StateMachine};
//! # #[derive(Default, Clone, serde::Serialize, serde::Deserialize)]
//! # struct Valve { is_open: bool }
//! # impl StateMachine for Valve {
//! #     type Command = bool;
//! #     type Answer = ();
//! #     fn apply(&mut self, is_open: bool, _: &Context) { self.is_open = is_open; }
//! # }
//! async fn drive(valve: &Service<Valve>, mut set_pin: impl FnMut(bool)) {
//!     let mut watcher = valve.watch();
//!     loop {
//!         let view = watcher.changed().await;
//!         // Without contact to the cluster, the valve is closed.
//!         set_pin(view.current().is_some_and(|valve| valve.is_open));
//!     }
//! }
//! ```
//!
//! Another board can act on a stale state for up to [`STALE_MS`] after a command was committed. If it hangs, it keeps
//! its outputs until its watchdog resets it. If two boards must never do something at the same time, leave
//! [`min_takeover_ms`](crate::watchdog::min_takeover_ms) between the end of the first and the start of the second.
//! Count from the moment at which a board has *seen* the end: the time of a command in its [`Context`](crate::Context)
//! can be long before its commit.
//!
//! This module may import every other module of this crate except `app`, `node` and `witness`.

use alloc::boxed::Box;
use alloc::string::String;
use core::cell::{Cell, RefCell};
use core::fmt;
use core::pin::pin;

use embassy_futures::join::{join, join3};
use embassy_futures::select::{Either, select};
use embassy_sync::blocking_mutex::Mutex;
use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use embassy_time::{Duration, Instant, Timer};
use embedded_io_async::{Read, Write};
use embedded_storage_async::nor_flash::NorFlash;
use raftbare::NodeId;
use raftbare_service::StateMachine;
use raftbare_service::engine::{Change, encode_command, read_answer};

use crate::board::{Board, FEED_MS, Led, Light};
use crate::crash::Crash;
use crate::flash::Jobs;
use crate::link::{Link, Network};
use crate::store::Store;

mod admission;
mod bootstrap;
mod calls;
mod config;
mod console;
mod discovery;
mod error;
mod event_loop;
mod freshness;
mod liveness;
mod panics;
mod presence;
mod publish;
mod start;
mod status;
mod versions;
mod view;

pub use config::Config;
pub use error::{Error, Refused, Stop};
pub use freshness::STALE_MS;
pub use presence::{Presence, Roll};
pub use status::{Panic, Status, Usage};
pub use versions::VersionProblem;
pub use view::{View, Watcher};

use admission::Capacity;
use calls::{Call, Calls, Response};
use event_loop::NodeIo;
use liveness::Liveness;
use panics::fatal_work;
use start::run_node;
use versions::Versions;
use view::Publisher;

/// The timeout of a call. It also runs while the node waits for the bootstrap of its cluster.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The timeout of a membership change, which has several steps and can send a snapshot to the new node.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(60);

/// A replicated state machine, for the tasks of a board.
///
/// Make it a `static`, and await [`run`](Self::run) in one task. See the [module](self) for an example.
pub struct Service<M> {
    calls: Calls<M>,
    publisher: Publisher<M>,
    stop: Mutex<CriticalSectionRawMutex, Cell<Option<Stop>>>,
    crash: Mutex<CriticalSectionRawMutex, Cell<Option<Crash>>>,
    versions: Mutex<CriticalSectionRawMutex, Cell<Versions>>,
    status: Mutex<CriticalSectionRawMutex, RefCell<Status>>,
    /// The members that respond to heartbeats. `None` unless this node leads.
    liveness: Mutex<CriticalSectionRawMutex, Cell<Option<Liveness>>>,
}

impl<M> Default for Service<M> {
    fn default() -> Self {
        Self::new()
    }
}

impl<M> Service<M> {
    /// Creates a service that is not running yet. Calls wait until it runs.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            calls: Calls::new(),
            publisher: Publisher::new(),
            stop: Mutex::new(Cell::new(None)),
            crash: Mutex::new(Cell::new(None)),
            versions: Mutex::new(Cell::new(Versions::UNKNOWN)),
            status: Mutex::new(RefCell::new(Status::STARTING)),
            liveness: Mutex::new(Cell::new(None)),
        }
    }

    /// Returns the role of the node, the size of its state, the wear of its flash, and its last panic.
    pub fn status(&self) -> Status {
        self.status.lock(|it| it.borrow().clone())
    }

    /// Returns why the node has stopped, if it has. It then needs a restart, or the remedy that the [`Stop`] names.
    pub fn stopped(&self) -> Option<Stop> {
        self.stop.lock(Cell::get)
    }

    /// Returns the [version](StateMachine::VERSION) that the cluster has finalized, as far as this node knows.
    ///
    /// Returns `None` while the node has no state: it is loading a snapshot, is outdated, or is not running.
    pub fn version(&self) -> Option<u32> {
        self.versions.lock(Cell::get).agreed
    }

    /// Returns which board needs another firmware, if any. A problem of this board comes first.
    pub fn version_problem(&self) -> Option<VersionProblem> {
        self.versions.lock(Cell::get).problem
    }
}

impl<M: StateMachine> Service<M> {
    /// Applies a command on all nodes, and returns its answer. You can call this at any node, not only at the leader.
    ///
    /// The command is applied once, even if the leader changes meanwhile. After an error, it may or may not have been
    /// applied: see [`Error`]. The same holds if you drop the future.
    #[doc(alias = "propose")]
    pub async fn write(&self, command: M::Command) -> Result<M::Answer, Error> {
        let bytes = encode_command::<M>(&command)?;
        drop(command);
        match self.call(Call::Write(bytes)).await? {
            Response::Written(bytes) => read_answer::<M>(&bytes).map_err(|_| Error::TimedOut),
            Response::Read(_) => Err(Error::TimedOut),
        }
    }

    /// A linearizable read: calls `read` with a state that contains every write that any node has acknowledged before.
    ///
    /// `read` runs in the task of the node: it should be short, and return a part of the state.
    #[doc(alias = "linearizable")]
    pub async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&M) -> T + Send + 'static,
    ) -> Result<T, Error> {
        self.read_as(Call::Read(Box::new(|state: &M| Box::new(read(state)))))
            .await
    }

    async fn read_as<T: 'static>(&self, read: Call<M>) -> Result<T, Error> {
        match self.call(read).await? {
            Response::Read(part) => part.downcast().map_or(Err(Error::TimedOut), |it| Ok(*it)),
            Response::Written(_) => Err(Error::TimedOut),
        }
    }

    async fn call(&self, call: Call<M>) -> Result<Response, Error> {
        self.calls.call(call, Instant::now() + TIMEOUT).await
    }

    /// Adds a node with an ID that was never used. Switch the node on first; it runs the same firmware as the others.
    ///
    /// Returns when the node belongs to the cluster. After [`Error::TimedOut`], a second call continues the change.
    #[doc(alias("add_member", "join"))]
    pub async fn add_node(&self, id: u8) -> Result<(), Error> {
        let silent = Err(Error::Refused(Refused::Silent));
        let end = Instant::now() + TIMEOUT;
        loop {
            let added = self.change(Change::Add {
                id: u64::from(id),
                address: String::new(),
                // Boards need no store IDs: a board with an empty flash detects that itself.
                store: 1,
            });
            let added = added.await;
            // The new node may still be formatting its store.
            if added != silent || Instant::now() >= end {
                return added;
            }
        }
    }

    /// Removes a node, whether it is running or not. Its node ID can never be used again.
    ///
    /// Returns when the node can be switched off. After [`Error::TimedOut`], a second call continues the change.
    #[doc(alias = "remove_member")]
    pub async fn remove_node(&self, id: u8) -> Result<(), Error> {
        self.change(Change::Remove(u64::from(id))).await
    }

    async fn change(&self, change: Change) -> Result<(), Error> {
        let end = Instant::now() + CHANGE_TIMEOUT;
        self.calls.call(Call::Change(change), end).await.map(drop)
    }

    /// Watches the state, to drive outputs. Each [`View`] says whether the state is current.
    ///
    /// Act on every view at once. The state is copied while interrupts are off, so it should be small.
    #[doc(alias = "subscribe")]
    pub fn watch(&self) -> Watcher<'_, M>
    where
        M: Clone,
    {
        Watcher::new(&self.publisher)
    }

    /// Runs the node forever: on these ports, with this store and board. Call this once.
    ///
    /// An empty flash area is formatted automatically when all nodes of the [initial cluster](Config::first_nodes) are
    /// running. If the node must [stop](Self::stopped), it still forwards the frames of other nodes.
    pub async fn run<const PORTS: usize, R: Read, W: Write>(
        &self,
        config: Config,
        ports: [(R, W); PORTS],
        store: Store<impl NorFlash>,
        board: impl Board,
    ) -> ! {
        let link = Link::<PORTS>::new(config.id, config.initial_seq());
        // Pinned here, so that the futures are not moved: each move would put another copy on the stack.
        let links = pin!(link.run(ports));
        let node = pin!(self.run_on(config, &link, store, board));
        join(links, node).await.1
    }

    /// Runs the node forever, as [`run`](Self::run) does, but on a [`Network`] of your own.
    pub async fn run_on(
        &self,
        config: Config,
        network: &impl Network,
        store: Store<impl NorFlash>,
        board: impl Board,
    ) -> ! {
        let (jobs, led) = (Jobs::new(), Led::new(&board));
        let io = NodeIo {
            service: self,
            network,
            flash: &jobs,
            led: &led,
            board: &board,
        };
        let id = NodeId::new(u64::from(config.id));
        let capacity = Capacity {
            state: store.max_state(),
            snapshot: store.max_snapshot(),
        };
        // Measured before the store is opened, which loads the log into the heap.
        let heap = board.heap_free();
        let crash = Crash::of(&board);
        self.crash.lock(|it| it.set(crash));
        let fatal = fatal_work(&board);
        // A node that knows which operation to avoid needs no backoff.
        let unexplained = crash.filter(|_| fatal.is_none());
        let flash = pin!(jobs.run(id, store.for_service(), unexplained));
        let blinking = pin!(led.run());
        let node = pin!(async {
            let stop = run_node(io, config, capacity, heap, fatal).await;
            led.set(Light::Stopped);
            self.stop.lock(|it| it.set(Some(stop)));
            self.versions.lock(|it| it.set(Versions::UNKNOWN));
            self.status
                .lock(|it| it.borrow_mut().light = Light::Stopped);
            self.liveness.lock(|it| it.set(None));
            self.publisher.mark_stale();
            self.calls.fail_all(Error::Stopped(stop));
            loop {
                board.feed();
                let pause = Timer::after_millis(FEED_MS);
                if let Either::First((id, _)) = select(self.calls.next(), pause).await {
                    self.calls.complete(id, Err(Error::Stopped(stop)));
                }
            }
        });
        join3(flash, blinking, node).await.2
    }
}

impl<M> fmt::Debug for Service<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Service")
            .field("stopped", &self.stopped())
            .finish_non_exhaustive()
    }
}
