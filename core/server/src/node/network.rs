//! [`Network`]: the thread that serves all connections. It has its own tokio runtime, so that user code cannot block it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::thread::{self, JoinHandle};

use raftbare_service::StateMachine;
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tracing::info;

use crate::cluster::discovery::Discovery;
use crate::cluster::problems;
use crate::cluster::witness_links::WitnessEndpoint;
use crate::inbox::Input;
use crate::net::accept::accept;
use crate::net::handshake::verify_peer::Identity;
use crate::net::links::{LinkOptions, Links};
use crate::net::listen::{Settings, listen};
use crate::net::peers::Peers;
use crate::net::tls::Tls;
use crate::rpc::connection::Connections;
use crate::rpc::read_sharing::ReadSharing;
use crate::util::tasks::{job, task};
use crate::{Monitor, Stop, StopKind};

const SETTINGS: Settings = Settings {
    id: "the ID of this node",
    listen: "`listen`",
    has_tls: false,
};

/// The network settings of a node.
#[derive(Debug, Clone)]
pub(crate) struct NetworkConfig {
    pub(crate) id: u64,
    /// The address that this node advertises to its peers. It is empty if no peer needs to reach the node.
    pub(crate) address: String,
    /// The initial cluster, including this node. It is empty for a single node, and for a node that joins.
    pub(crate) initial_cluster: BTreeMap<u64, String>,
    /// See [`Peers::routes`].
    pub(crate) routes: BTreeMap<u64, String>,
    /// The configured witnesses, by node ID.
    pub(crate) witnesses: BTreeMap<u64, WitnessEndpoint>,
    /// The address of the member through which a new node joins.
    pub(crate) join: Option<String>,
    /// The peer list. It is empty for a node that was given a node ID.
    pub(crate) peer_list: Vec<String>,
    /// The address to bind, if it does not follow from the advertised address.
    pub(crate) listen: Option<String>,
    pub(crate) max_frame: usize,
    pub(crate) tls: Option<Tls>,
    #[cfg(feature = "web")]
    pub(crate) web: Option<crate::rpc::web::Web>,
}

/// A handle to the network thread. Dropping it closes all connections and listeners.
#[derive(Debug)]
pub(crate) struct Network {
    pub(crate) links: Links,
    pub(crate) peers: Arc<Peers>,
    end: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Drop for Network {
    fn drop(&mut self) {
        drop(self.end.take());
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

impl Network {
    /// Starts the thread, and waits until its listeners are bound. Incoming frames go to the inbox.
    pub(crate) fn start<M: StateMachine + Send>(
        config: NetworkConfig,
        identity: Arc<Identity>,
        inbox: Sender<Input<M>>,
        monitor: Monitor,
        readers: ReadSharing<M>,
    ) -> Result<(Self, Connections<M>), Stop> {
        let cannot = |error| Stop::cannot_start("the network", error);
        let runtime = Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(cannot)?;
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
        let peers = Arc::new(Peers::new(
            identity,
            links.clone(),
            tls.clone(),
            config.routes.clone(),
        ));
        nodes.for_each(|(id, address)| peers.suggest(id, address));
        let (end, ended) = oneshot::channel();
        let (opened, is_open) = channel();
        let thread = thread::Builder::new().name(format!("raft-net-{}", config.id));
        let connections = Connections::new(peers.clone(), inbox, monitor, max_frame, tls, readers);
        let shared = connections.clone();
        let run = move || {
            run(runtime, &config, &connections, ended, |result| {
                let _ = opened.send(result);
            });
        };
        let thread = thread.spawn(job(run)).map_err(cannot)?;
        let this = Self {
            links,
            peers,
            end: Some(end),
            thread: Some(thread),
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
}

/// The body of the network thread: accepts connections and runs peer discovery until the node stops.
fn run<M: StateMachine + Send>(
    runtime: Runtime,
    config: &NetworkConfig,
    connections: &Connections<M>,
    ended: oneshot::Receiver<()>,
    opened: impl FnOnce(Result<(), Stop>),
) {
    runtime.block_on(async {
        let listeners = match open(config).await {
            Ok(listeners) => listeners,
            Err(stop) => return opened(Err(stop)),
        };
        let mut tasks = JoinSet::new();
        for listener in listeners {
            let connections = connections.clone();
            let serve = move |stream, permit| connections.clone().serve(stream, permit);
            tasks.spawn(accept(listener, serve));
        }
        #[cfg(feature = "web")]
        if let Some(web) = &config.web {
            let listener = match crate::rpc::web::listen(web).await {
                Ok(listener) => listener,
                Err(stop) => return opened(Err(stop)),
            };
            let (connections, origins) = (connections.clone(), web.origins.clone());
            let serve = move |stream, permit| {
                connections
                    .clone()
                    .serve_web(stream, permit, origins.clone())
            };
            tasks.spawn(accept(listener, serve));
        }
        let (inbox, status) = (connections.inbox.clone(), connections.status.clone());
        let discovery = Discovery::new(
            connections.peers.clone(),
            status.clone(),
            config.initial_cluster.clone(),
            config.peer_list.clone(),
        );
        let report = move |report| drop(inbox.send(Input::Discovered(report)));
        tasks.spawn(task(discovery.run(report)));
        tasks.spawn(task(problems::log(connections.identity.clone(), status)));
        opened(Ok(()));
        let _ = ended.await;
    });
    // Threads that are blocked in a DNS lookup must not delay the shutdown.
    runtime.shutdown_background();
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
        has_tls: tls.is_some(),
        ..SETTINGS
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
