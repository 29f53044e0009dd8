//! [`Witness`]: an embeddable third voter for a cluster of two servers.
//!
//! This is the witness's own side. A server's links to its witnesses are in `cluster`.
//!
//! May import `telemetry` and the modules before it in `lib.rs`.

use std::path::PathBuf;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tracing::info;

use crate::admin::socket;
use crate::cluster::certificates::log_own;
use crate::error::release::ReleaseWait;
use crate::net::accept::accept;
use crate::net::address::Address;
use crate::net::listen::{Settings, listen, unless_protected};
use crate::net::tls::Tls;
use crate::storage::data_dir;
use crate::util::tasks::task;
use crate::{Stop, StopKind};

mod admin;
mod files;
mod join;
mod probe;
mod voter;

use admin::Relay;
use join::Joiner;
use voter::Voter;

/// A running witness: a voter that stores no commands, for a cluster of two servers. It works with any state machine.
///
/// Either the servers are configured with [`Builder::witness`](crate::Builder::witness), or the witness
/// [joins](WitnessBuilder::join) them. The witness stops when you drop it.
///
/// ```no_run
/// # async fn run() -> Result<(), raftbare_server::Stop> {
/// let builder = raftbare_server::Witness::builder("gamma:7100", "witness-data");
/// let witness = builder.trusted_network(true).start().await?;
/// Err(witness.stopped().await)
/// # }
/// ```
#[doc(alias("Arbiter", "Tiebreaker"))]
#[derive(Debug)]
pub struct Witness {
    stop: watch::Receiver<Option<Stop>>,
    end: oneshot::Sender<()>,
}

/// The configuration of a witness. [`Witness::builder`] creates it.
#[derive(Debug)]
#[must_use = "nothing happens until you call `start`"]
pub struct WitnessBuilder {
    address: String,
    data_dir: PathBuf,
    listen: Option<String>,
    join: Option<(u64, String)>,
    timeout: Duration,
    tls: Option<Tls>,
    is_network_trusted: bool,
}

impl Witness {
    /// Returns a builder for a witness, given the `HOST:PORT` at which the servers reach it, and its data directory.
    ///
    /// **Never start a witness with an older copy of its data directory:** it could vote twice in a term. If the directory
    /// of a member is empty, the servers refuse the witness.
    pub fn builder(address: impl Into<String>, data_dir: impl Into<PathBuf>) -> WitnessBuilder {
        WitnessBuilder {
            address: address.into(),
            data_dir: data_dir.into(),
            listen: None,
            join: None,
            timeout: Duration::from_secs(10),
            tls: None,
            is_network_trusted: false,
        }
    }

    /// Waits until the witness has stopped, and returns the reason.
    pub async fn stopped(&self) -> Stop {
        stop_of(self.stop.clone()).await
    }

    /// Stops the witness, and waits until it has released its port and its data directory.
    pub async fn shutdown(self) {
        drop(self.end);
        stop_of(self.stop).await;
    }
}

async fn stop_of(mut stop: watch::Receiver<Option<Stop>>) -> Stop {
    let stop = stop.wait_for(Option::is_some).await;
    let stop = stop.ok().and_then(|it| it.clone());
    stop.unwrap_or_else(|| Stop::failed(StopKind::Panic, "the witness has panicked: this is a bug"))
}

impl WitnessBuilder {
    /// Adds the witness to a running cluster, with a node ID that was never used. `member` is the address of any server.
    ///
    /// The servers need no new configuration. On the first start, [`start`](Self::start) returns once the witness is a
    /// member. On later starts, the witness votes at once, and sends its address to the servers as soon as `member` is up.
    pub fn join(mut self, id: u64, member: impl Into<String>) -> Self {
        self.join = Some((id, member.into()));
        self
    }

    /// See [`Builder::listen`](crate::Builder::listen).
    #[doc(alias = "bind")]
    pub fn listen(mut self, address: impl Into<String>) -> Self {
        self.listen = Some(address.into());
        self
    }

    /// See [`Builder::trusted_network`](crate::Builder::trusted_network).
    pub fn trusted_network(mut self, is_trusted: bool) -> Self {
        self.is_network_trusted = is_trusted;
        self
    }

    /// Sets how long the first start waits for the server in [`join`](Self::join). Default: 10 seconds.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// See [`Builder::tls`](crate::Builder::tls). Use it if the servers do.
    #[cfg(feature = "tls")]
    pub fn tls(mut self, tls: Tls) -> Self {
        self.tls = Some(tls);
        self
    }

    /// Starts the witness on its own thread. It resumes from the record in its data directory, if a record exists.
    pub async fn start(mut self) -> Result<Witness, Stop> {
        let member = self.join.iter_mut().map(|it| &mut it.1);
        for address in member.chain([&mut self.address]) {
            *address = Address::clean(address).map_err(Stop::usage)?;
        }
        data_dir::check_name(&self.data_dir)?;
        if let Some(tls) = &self.tls {
            tls.check().map_err(Stop::usage)?;
        }
        let cannot = |error| Stop::cannot_start("the witness", error);
        let ((started, is_started), (end, ended)) = (oneshot::channel(), oneshot::channel());
        let (stopped, stop) = watch::channel(None);
        let run = move || {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build();
            let reason = runtime.map_or_else(cannot, |runtime| {
                let reason = runtime.block_on(async {
                    tokio::select! {
                        Err(reason) = self.run(started) => reason,
                        _ = ended => Stop::shut_down(),
                    }
                });
                // Threads that are blocked in a DNS lookup must not delay the shutdown.
                runtime.shutdown_background();
                reason
            });
            stopped.send_replace(Some(reason));
        };
        let thread = thread::Builder::new().name("raft-witness".into());
        thread.spawn(run).map_err(cannot)?;
        match is_started.await {
            Ok(()) => Ok(Witness { stop, end }),
            Err(_) => Err(stop_of(stop).await),
        }
    }

    /// Accepts the servers' links, and joins the cluster if so configured. Returns only on a fatal error.
    async fn run(self, started: oneshot::Sender<()>) -> Result<(), Stop> {
        let join_id = self.join.as_ref().map(|it| it.0);
        let mut wait = ReleaseWait::default();
        let voter = loop {
            match Voter::open(&self.data_dir, join_id, self.tls.clone()) {
                Ok(voter) => break Arc::new(voter),
                Err(stop) => wait.for_lock(stop).await?,
            }
        };
        let settings = Settings {
            id: "the address of this witness",
            listen: "`listen`",
            loopback_only: unless_protected(self.tls.is_some(), self.is_network_trusted),
        };
        let mut tasks = JoinSet::new();
        for listener in listen(&self.address, self.listen.as_deref(), settings).await? {
            if let Ok(address) = listener.local_addr() {
                info!(%address, "the witness listens");
            }
            let voter = voter.clone();
            tasks.spawn(accept(listener, move |stream, permit| {
                voter.clone().serve(stream, permit)
            }));
        }
        tasks.spawn(probe::run(voter.clone(), self.data_dir.clone()));
        let log_files = log_own(self.tls.clone(), self.address.clone());
        tasks.spawn(task(async { match log_files.await {} }));
        let relay = Relay {
            voter: voter.clone(),
            member: self.join.clone().map(|it| it.1),
            tls: self.tls.clone(),
        };
        let path = self.data_dir.join(socket::NAME);
        tasks.spawn(socket::serve(&path, move |tool| relay.clone().serve(tool)));
        let join = async {
            let Some((id, member)) = &self.join else {
                let _ = started.send(());
                return Ok(());
            };
            let joiner = Joiner {
                voter: &voter,
                id: *id,
                address: &self.address,
                member,
                tls: self.tls.as_ref(),
            };
            joiner.run(self.timeout, started).await
        };
        tokio::try_join!(join, voter.watch()).map(drop)
    }
}
