//! [`Settings`]: the content of a [`Builder`](super::Builder), which starts or recovers a node of any state machine.

use std::num::NonZero;
use std::path::PathBuf;
#[cfg(feature = "http")]
use std::sync::Arc;
use std::thread::available_parallelism;
use std::time::Duration;

use raftbare_service::control_plane::Timing;
use tokio::sync::watch;

use crate::admin::recover::Recovery;
use crate::cluster::bootstrap;
use crate::error::release::ReleaseWait;
use crate::machine_type::MachineType;
use crate::net::address::Address;
#[cfg(any(feature = "http", feature = "web"))]
use crate::net::listen;
use crate::net::resolve::is_loopback;
use crate::net::tls::Tls;
use crate::node::connectivity::ConnectivityCheck;
use crate::node::launch::{RunNode, start};
#[cfg(feature = "web")]
use crate::rpc::web::{self, Web};
use crate::service::handle::NodeHandle;
use crate::storage::data_dir;
use crate::storage::log::{LogStore, Store};
use crate::storage::open::{Open, OpenStore, STORE, open, stored_id};
#[cfg(feature = "http")]
use crate::telemetry::http::HttpServer;
use crate::util::tasks::{Task, task};
use crate::{Monitor, Status, Stop};

/// The settings of a node, before their validation. Clones share the status and the HTTP server, because a start can need
/// several attempts.
#[derive(Clone)]
pub(super) struct Settings {
    pub(super) machine: MachineType,
    /// Runs the same state machine that `machine` describes.
    pub(super) run: RunNode,
    pub(super) id: u64,
    pub(super) data_dir: PathBuf,
    pub(super) first_nodes: Vec<(u64, String)>,
    /// The argument of [`with_peers`](crate::Service::with_peers). With it, `id` is 0 until the node has a store.
    pub(super) peers: Option<Vec<String>>,
    /// `None` leaves the decision to the addresses.
    pub(super) allows_bootstrap: Option<bool>,
    pub(super) has_quarantine: bool,
    pub(super) witnesses: Vec<(u64, String)>,
    pub(super) throttles_writes: bool,
    pub(super) holds_upgrades: bool,
    pub(super) accepted_command_order: Option<String>,
    pub(super) connectivity_check: Option<ConnectivityCheck>,
    pub(super) address: Option<String>,
    pub(super) join: Option<String>,
    pub(super) listen: Option<String>,
    pub(super) timeout: Duration,
    pub(super) election_timeout: Duration,
    pub(super) max_command: usize,
    pub(super) snapshot_after: u64,
    pub(super) wrap_store: fn(LogStore) -> Box<dyn Store>,
    pub(super) tls: Option<Tls>,
    pub(super) is_network_trusted: bool,
    pub(super) is_admin_remote: bool,
    pub(super) record: Option<PathBuf>,
    #[cfg(feature = "web")]
    pub(super) web: Option<Web>,
    #[cfg(feature = "http")]
    pub(super) json_api: Option<String>,
    pub(super) read_share: u32,
    /// The node's status. It exists before the node does, so that a start that waits can say why.
    pub(super) status: watch::Sender<Status>,
    pub(super) monitor: Monitor,
    #[cfg(feature = "http")]
    pub(super) http: Option<String>,
    /// The server at `http`. It outlives the attempts of a start, and ends with the node.
    #[cfg(feature = "http")]
    pub(super) http_server: Option<Arc<HttpServer>>,
}

impl Settings {
    pub(super) fn new(id: u64, data_dir: PathBuf, machine: MachineType, run: RunNode) -> Self {
        let status = watch::Sender::new(Status {
            id,
            ..Status::new()
        });
        Self {
            machine,
            run,
            id,
            data_dir,
            first_nodes: Vec::new(),
            peers: None,
            allows_bootstrap: None,
            has_quarantine: true,
            witnesses: Vec::new(),
            throttles_writes: true,
            holds_upgrades: false,
            accepted_command_order: None,
            connectivity_check: None,
            address: None,
            join: None,
            listen: None,
            timeout: Duration::from_secs(10),
            election_timeout: Duration::from_millis(Timing::DEFAULT.election_ms()),
            max_command: 1 << 20,
            // The size of the log usually triggers a snapshot before this count does.
            snapshot_after: 1_000_000,
            wrap_store: |store| Box::new(store),
            tls: None,
            is_network_trusted: false,
            is_admin_remote: false,
            record: None,
            #[cfg(feature = "web")]
            web: None,
            #[cfg(feature = "http")]
            json_api: None,
            read_share: 2 * available_parallelism().map_or(1, NonZero::get).min(50) as u32,
            monitor: Monitor::new(status.subscribe()),
            status,
            #[cfg(feature = "http")]
            http: None,
            #[cfg(feature = "http")]
            http_server: None,
        }
    }

    /// See [`Builder::start`](super::Builder::start). The future is boxed, so that it is compiled in this crate.
    #[cfg_attr(
        not(feature = "http"),
        allow(unused_mut, reason = "only `http` needs it")
    )]
    pub(super) fn start(mut self) -> Task<Result<NodeHandle, Stop>> {
        task(async move {
            data_dir::check_name(&self.data_dir)?;
            // A node with a peer list can wait for long before it needs these settings.
            self.timing()?;
            #[cfg(feature = "http")]
            if let Some(address) = &self.json_api {
                let address = listen::parse_explicit(address, "`json_api`")?;
                let limit = listen::unless_protected(self.tls.is_some(), self.is_network_trusted);
                check_exposure(address, limit).await?;
            }
            #[cfg(feature = "web")]
            if let Some(Web { listen, .. }) = &self.web {
                check_exposure(listen, web::loopback_only(self.is_network_trusted)).await?;
            }
            #[cfg(feature = "http")]
            if let Some(address) = self.http.take() {
                let server = HttpServer::start(address, self.monitor.clone()).await?;
                self.http_server = Some(Arc::new(server));
            }
            if self.peers.is_some() {
                // The backend starts only once the peers have answered.
                (self.machine.backend.check)()?;
                return Box::pin(self.start_with_peers()).await;
            }
            let mut wait = ReleaseWait::default();
            loop {
                let config = self.clone().into_config(self.opener())?;
                match start(config).await {
                    Ok(handle) => return Ok(handle),
                    Err(stop) => wait.for_lock(stop).await?,
                }
            }
        })
    }

    /// Returns whether this node may bootstrap without `init`.
    pub(super) fn allows_bootstrap(&self) -> bool {
        let first_nodes = self.first_nodes.iter().map(|(_, address)| address);
        let all = first_nodes
            .chain(self.peers.iter().flatten())
            .chain(&self.address);
        // An invalid address reaches no peer, or gets an error of its own.
        let mut valid = all.filter_map(|address| Address::clean(address).ok());
        self.allows_bootstrap
            .unwrap_or_else(|| valid.all(|address| is_loopback(&address)))
    }

    /// Returns the function that opens the store, and checks that it belongs to this service and its types.
    pub(super) fn opener(&self) -> Open {
        let (id, data_dir, machine) = (self.id, self.data_dir.clone(), self.machine);
        let needs_data = !self.allows_bootstrap() && self.join.is_none();
        let accepted_order = self.accepted_command_order.clone();
        let wrap_store = self.wrap_store;
        let open = move || {
            // Check before `open`, which would create a store in the empty mount point.
            if needs_data && matches!(LogStore::exists(&data_dir.join(STORE)), Ok(false)) {
                return Err(bootstrap::forbidden(id, &data_dir));
            }
            let opened = open(id, &data_dir)?;
            let record_binary =
                machine.check_store(data_dir.join(STORE), &opened, accepted_order.as_deref())?;
            Ok(OpenStore {
                store: wrap_store(opened.0),
                stored: opened.1,
                record_binary: Box::new(record_binary),
            })
        };
        Box::new(open)
    }

    /// See [`Builder::recover`](super::Builder::recover).
    pub(super) async fn recover(mut self, others: &[u64]) -> Result<(), Stop> {
        if self.peers.is_some() {
            self.id = stored_id(&self.data_dir)?.unwrap_or(0);
        }
        let witness_endpoints = self.witness_endpoints(&self.initial_cluster()?)?;
        let recovery = Recovery::prepare(self.id, &self.data_dir, others)?;
        recovery.check_membership(self.tls.as_ref()).await?;
        let remedy = "call `recover_without_witness`";
        recovery
            .dismiss_witnesses(&witness_endpoints, self.tls.as_ref(), remedy)
            .await?;
        recovery.finish()
    }
}

/// Fails if a port at this address would be refused later. A name that does not resolve yet is checked when its port opens.
#[cfg(any(feature = "http", feature = "web"))]
async fn check_exposure(address: &str, loopback_only: Option<&str>) -> Result<(), Stop> {
    let resolved = listen::look_up(address).await.unwrap_or_default();
    listen::check_exposure(address, &resolved, loopback_only)
}
