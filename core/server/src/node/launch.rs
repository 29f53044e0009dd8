//! Launches the thread of a node, and waits until that node has a cluster. Nothing here knows the type of the state machine.

use std::path::PathBuf;
#[cfg(feature = "http")]
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use raftbare_service::engine::{Options, WitnessPolicy};
use tokio::sync::{oneshot, watch};

use crate::admin_server::AdminConfig;
use crate::cluster::join::join;
use crate::inbox::Input;
use crate::machine_type::MachineType;
use crate::node::connectivity::ConnectivityCheck;
use crate::node::network::NetworkConfig;
use crate::rpc::connection::Connections;
use crate::service::handle::NodeHandle;
use crate::storage::open::Open;
#[cfg(feature = "http")]
use crate::telemetry::http::HttpServer;
use crate::telemetry::watch_feed::Recorders;
use crate::util::tasks::{SQL_STACK_BYTES, job};
use crate::{Monitor, Status, Stop, StopKind};

/// The validated configuration of a node.
pub(crate) struct NodeConfig {
    pub(crate) machine: MachineType,
    /// Runs the same state machine that `machine` describes.
    pub(crate) run: RunNode,
    pub(crate) network: NetworkConfig,
    /// How long a call waits for its result, and a join for a member that works on it.
    pub(crate) timeout: Duration,
    pub(crate) options: Options,
    pub(crate) holds_upgrades: bool,
    pub(crate) witness_policy: WitnessPolicy,
    pub(crate) connectivity_check: Option<ConnectivityCheck>,
    /// Opens the store. It runs on the node's thread.
    pub(crate) open: Open,
    pub(crate) allows_bootstrap: bool,
    pub(crate) has_quarantine: bool,
    /// The directory of the store, inside the data directory.
    pub(crate) store_dir: PathBuf,
    /// The file to which the node records for the visualizer.
    pub(crate) record: Option<PathBuf>,
    pub(crate) recording: Recorders,
    pub(crate) status: watch::Sender<Status>,
    pub(crate) monitor: Monitor,
    #[cfg(feature = "http")]
    pub(crate) http_server: Option<Arc<HttpServer>>,
    pub(crate) admin: AdminConfig,
}

/// The body of a node's thread: [`run`](super::start::run), for the node's state machine.
pub(crate) type RunNode = fn(NodeConfig, oneshot::Sender<Started>);

/// The result of a start.
pub(crate) type Started = Result<(NodeHandle, Connections), Stop>;

/// Starts a node on its own threads, and returns once it is running.
pub(crate) async fn launch(config: NodeConfig) -> Started {
    let (sender, started) = oneshot::channel();
    let mut thread = thread::Builder::new().name(format!("raft-{}", config.network.id));
    if config.machine.backend.has_database {
        thread = thread.stack_size(SQL_STACK_BYTES);
    }
    thread
        .spawn(job(move || (config.run)(config, sender)))
        .map_err(|error| Stop::cannot_start("a thread", error))?;
    started.await.unwrap_or_else(|_| {
        Err(Stop::failed(
            StopKind::Panic,
            "the node has panicked during startup: this is a bug",
        ))
    })
}

/// Starts a node, and waits until it has bootstrapped alone or joined its cluster, if it must do either.
pub(crate) async fn start(config: NodeConfig) -> Result<NodeHandle, Stop> {
    let member = config.network.join.clone();
    let patience = config.timeout;
    let store_dir = config.store_dir.clone();
    let (handle, Connections { peers, .. }) = launch(config).await?;
    if peers.identity.waits_to_bootstrap_alone() {
        let mut status = handle.status.clone();
        let has_vote = async { status.wait_for(|it| it.has_vote).await.is_ok() };
        tokio::select! {
            biased;
            true = has_vote => {}
            stop = handle.stopped() => return Err(stop),
        }
    }
    // A node can have the whole log and still be a learner, if its previous process died while it was joining.
    let Some(member) = member.filter(|_| !handle.status().has_vote) else {
        return Ok(handle);
    };
    let joined = tokio::select! {
        joined = join(&peers, &handle.status, &store_dir, &member, patience) => joined,
        stop = handle.stopped() => Err(stop),
    };
    if joined.is_err() {
        // Release the data directory and the port, because the caller may retry at once.
        let _ = handle.inbox.send(Input::Abort);
        handle.stopped().await;
    }
    joined.map(|()| handle)
}
