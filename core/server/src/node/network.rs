//! [`Network`]: a node's listeners and connections. They have their own tokio runtime, so that user code cannot block them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::thread::{self, JoinHandle};

use raftbare_service::control_plane::Timing;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tracing::info;

use crate::cluster::discovery::Discovery;
use crate::cluster::witness_links::WitnessEndpoint;
use crate::cluster::{duplicates, problems};
use crate::inbox::{InboxSender, Input};
use crate::machine_type::MachineType;
use crate::net::accept::accept;
use crate::net::handshake::verify_peer::Identity;
use crate::net::links::{LinkOptions, Links};
use crate::net::listen::{Settings, listen, unless_protected};
use crate::net::peers::Peers;
use crate::net::tls::Tls;
use crate::node::shared_runtime::SharedRuntime;
use crate::protocol::client_types::ClientCheck;
use crate::rpc::connection::{ClientRules, Connections};
#[cfg(feature = "http")]
use crate::rpc::json_api::JsonApi;
use crate::rpc::read_sharing::ReadSharing;
use crate::util::tasks::{job, task};
use crate::{Monitor, Stop, StopKind};

/// The network settings of a node.
#[derive(Debug, Clone)]
pub(crate) struct NetworkConfig {
    pub(crate) id: u64,
    /// The address that this node advertises to its peers. It is empty if no peer needs to reach the node.
    pub(crate) address: String,
    /// The initial cluster, including this node. It is empty for a single node, and for a node that joins.
    pub(crate) initial_cluster: BTreeMap<u64, String>,
    /// The configured witnesses, by node ID.
    pub(crate) witnesses: BTreeMap<u64, WitnessEndpoint>,
    /// The address of the member through which a new node joins.
    pub(crate) join: Option<String>,
    /// The peer list. It is empty for a node that was given a node ID.
    pub(crate) peer_list: Vec<String>,
    /// The address to bind, if it does not follow from the advertised address.
    pub(crate) listen: Option<String>,
    pub(crate) max_frame: usize,
    /// See [`Builder::read_share`](crate::Builder::read_share).
    pub(crate) read_share: u32,
    /// See [`Builder::accept_command_order`](crate::Builder::accept_command_order).
    pub(crate) accepted_command_order: Option<String>,
    pub(crate) timing: Timing,
    pub(crate) tls: Option<Tls>,
    /// See [`Builder::trusted_network`](crate::Builder::trusted_network).
    pub(crate) is_trusted: bool,
    #[cfg(feature = "web")]
    pub(crate) web: Option<crate::rpc::web::Web>,
    #[cfg(feature = "http")]
    pub(crate) json_api: Option<JsonApi>,
}

/// A handle to the runtime and the network thread. Dropping it closes all connections and listeners.
#[derive(Debug)]
pub(crate) struct Network {
    pub(crate) links: Links,
    pub(crate) peers: Arc<Peers>,
    /// `None` only while the handle is dropped.
    running: Option<(Arc<SharedRuntime>, JoinHandle<()>)>,
}

impl Drop for Network {
    fn drop(&mut self) {
        if let Some((runtime, thread)) = self.running.take() {
            runtime.stop();
            thread.thread().unpark();
            let _ = thread.join();
            if let Some(runtime) = Arc::into_inner(runtime) {
                runtime.shut_down();
            }
        }
    }
}

impl Network {
    /// Starts the thread, and waits until its listeners are bound. Incoming frames go to the inbox.
    pub(crate) fn start(
        config: NetworkConfig,
        machine: MachineType,
        identity: Arc<Identity>,
        inbox: InboxSender,
        monitor: Monitor,
    ) -> Result<(Self, Connections), Stop> {
        let cannot = |error| Stop::cannot_start("the network", error);
        let runtime = Arc::new(SharedRuntime::new().map_err(cannot)?);
        let (max_frame, tls) = (config.max_frame, config.tls.clone());
        let options = LinkOptions {
            max_frame,
            tls: tls.clone(),
        };
        let links = Links::new(runtime.handle().clone(), options, identity.clone());
        let nodes = config
            .initial_cluster
            .clone()
            .into_iter()
            .chain(identity.member_addresses());
        let peers = Arc::new(Peers::new(identity, links.clone(), tls.clone()));
        nodes.for_each(|(id, address)| peers.suggest(id, address));
        let (opened, is_open) = channel();
        let thread = thread::Builder::new().name(format!("raft-net-{}", config.id));
        let client_rules = ClientRules {
            check: ClientCheck::new(
                (machine.write_types)(),
                (machine.query_types)(),
                config.accepted_command_order.clone(),
            ),
            readers: ReadSharing::new(config.read_share),
        };
        let connections = Connections::new(
            machine,
            peers.clone(),
            inbox,
            monitor,
            max_frame,
            tls,
            client_rules,
        );
        let (shared, driven) = (connections.clone(), runtime.clone());
        let run = move || match driven.block_on(spawn_tasks(&config, &connections)) {
            Ok(_tasks) => {
                let _ = opened.send(Ok(()));
                driven.stand_by();
            }
            Err(stop) => drop(opened.send(Err(stop))),
        };
        let thread = thread.spawn(job(run)).map_err(cannot)?;
        let this = Self {
            links,
            peers,
            running: Some((runtime, thread)),
        };
        let result = is_open.recv();
        result.unwrap_or_else(|_| {
            Err(Stop::failed(
                StopKind::Panic,
                "the network has panicked: this is a bug",
            ))
        })?;
        Ok((this, shared))
    }

    pub(super) fn runtime(&self) -> &SharedRuntime {
        &self.running.as_ref().expect("the network runs").0
    }
}

/// Opens the listeners, and spawns the tasks that accept connections and run peer discovery.
async fn spawn_tasks(
    config: &NetworkConfig,
    connections: &Connections,
) -> Result<JoinSet<()>, Stop> {
    let mut tasks = JoinSet::new();
    for listener in open(config).await? {
        let connections = connections.clone();
        let serve = move |stream, permit| connections.clone().serve(stream, permit);
        tasks.spawn(accept(listener, serve));
    }
    #[cfg(feature = "web")]
    if let Some(web) = &config.web {
        let listener = crate::error::release::bind_when_free(|| {
            crate::rpc::web::listen(web, config.is_trusted)
        })
        .await?;
        let (connections, origins) = (connections.clone(), web.origins.clone());
        let serve = move |stream, permit| {
            connections
                .clone()
                .serve_web(stream, permit, origins.clone())
        };
        tasks.spawn(accept(listener, serve));
    }
    #[cfg(feature = "http")]
    if let Some(api) = &config.json_api {
        for listener in api
            .open(unless_protected(config.tls.is_some(), config.is_trusted))
            .await?
        {
            tasks.spawn(api.accept(listener, connections.clone()));
        }
    }
    let (inbox, status) = (connections.inbox.clone(), connections.status.clone());
    let discovery = Discovery::new(
        connections.peers.clone(),
        status.clone(),
        config.initial_cluster.clone(),
        config.peer_list.clone(),
    );
    let report = move |report| drop(inbox.send(Input::Discovered(report)));
    tasks.spawn(task(discovery.run(config.timing, report)));
    tasks.spawn(task(duplicates::watch(connections.peers.clone())));
    tasks.spawn(task(problems::log(connections.identity.id(), status)));
    Ok(tasks)
}

async fn open(config: &NetworkConfig) -> Result<Vec<TcpListener>, Stop> {
    let NetworkConfig {
        id,
        address,
        listen: at,
        tls,
        ..
    } = config;
    let settings = Settings {
        id: "the ID of this node",
        listen: "`listen`",
        loopback_only: unless_protected(tls.is_some(), config.is_trusted),
    };
    let listeners = match (address.is_empty(), at) {
        (true, None) => Vec::new(),
        _ => listen(address, at.as_deref(), settings).await?,
    };
    for address in listeners.iter().flat_map(TcpListener::local_addr) {
        info!(id, %address, "listens");
    }
    Ok(listeners)
}
