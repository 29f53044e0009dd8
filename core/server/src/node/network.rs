//! [`Network`]: the thread for all connections. It has a runtime of its own, so that no user code can block it.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::thread::{self, JoinHandle};

use raftbare_service::StateMachine;
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tracing::info;

use crate::cluster::discovery::Scout;
use crate::cluster::problems;
use crate::cluster::witness_links::Place;
use crate::inbox::Input;
use crate::net::accept::accept;
use crate::net::handshake::verify_peer::Identity;
use crate::net::links::{LinkOptions, Links};
use crate::net::listen::{Settings, listen};
use crate::net::peers::Peers;
use crate::net::tls::Tls;
use crate::rpc::connection::Connections;
use crate::rpc::read_sharing::Readers;
use crate::util::tasks::{job, task};
use crate::{Status, Stop};

const SETTINGS: Settings = Settings {
    id: "the number of this node",
    listen: "`listen`",
    has_tls: false,
};

/// The part of a node's configuration that concerns its connections.
#[derive(Debug, Clone)]
pub(crate) struct Addresses {
    pub(crate) id: u64,
    /// The address of this node for the others. Empty if nobody needs it.
    pub(crate) own: String,
    /// The first nodes, this one included. Empty for a node that is alone, or joins later.
    pub(crate) nodes: BTreeMap<u64, String>,
    /// See [`Peers::routes`].
    pub(crate) routes: BTreeMap<u64, String>,
    /// The witnesses in the settings.
    pub(crate) witnesses: BTreeMap<u64, Place>,
    /// A member that this node asks to add it, if it is new.
    pub(crate) join: Option<String>,
    pub(crate) listen: Option<String>,
    pub(crate) max_frame: usize,
    pub(crate) tls: Option<Tls>,
    #[cfg(feature = "web")]
    pub(crate) web: Option<crate::rpc::web::Web>,
}

/// The thread with the connections. When this is dropped, all of them are closed, and so are the ports.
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
    /// Opens the port, and passes all frames that arrive to the inbox.
    pub(crate) fn start<M: StateMachine + Send>(
        addresses: Addresses,
        identity: Arc<Identity>,
        inbox: Sender<Input<M>>,
        status: watch::Receiver<Status>,
        readers: Readers<M>,
    ) -> Result<(Self, Connections<M>), Stop> {
        let cannot = |error: io::Error| Stop::failed(format!("cannot start the network: {error}"));
        let runtime = Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(cannot)?;
        let (max_frame, tls) = (addresses.max_frame, addresses.tls.clone());
        let options = LinkOptions {
            max_frame,
            tls: tls.clone(),
        };
        let links = Links::new(runtime.handle().clone(), options, identity.clone());
        let nodes = addresses.nodes.clone().into_iter().chain(identity.listed());
        let peers = Arc::new(Peers::new(
            identity,
            links.clone(),
            tls.clone(),
            addresses.routes.clone(),
        ));
        nodes.for_each(|(id, address)| peers.suggest(id, address));
        let (end, ended) = oneshot::channel();
        let (opened, is_open) = channel();
        let thread = thread::Builder::new().name(format!("raft-net-{}", addresses.id));
        let connections = Connections::new(peers.clone(), inbox, status, max_frame, tls, readers);
        let shared = connections.clone();
        let run = move || {
            run(runtime, &addresses, &connections, ended, |result| {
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
        result.unwrap_or_else(|_| Err(Stop::failed("the network has panicked: this is a bug")))?;
        Ok((this, shared))
    }
}

fn run<M: StateMachine + Send>(
    runtime: Runtime,
    addresses: &Addresses,
    connections: &Connections<M>,
    ended: oneshot::Receiver<()>,
    opened: impl FnOnce(Result<(), Stop>),
) {
    runtime.block_on(async {
        let listeners = match open(addresses).await {
            Ok(listeners) => listeners,
            Err(stop) => return opened(Err(stop)),
        };
        let mut tasks = JoinSet::new();
        for listener in listeners {
            let connections = connections.clone();
            let serve = move |stream, place| connections.clone().serve(stream, place);
            tasks.spawn(accept(listener, serve));
        }
        #[cfg(feature = "web")]
        if let Some(web) = &addresses.web {
            let listener = match crate::rpc::web::listen(web).await {
                Ok(listener) => listener,
                Err(stop) => return opened(Err(stop)),
            };
            let (connections, origins) = (connections.clone(), web.origins.clone());
            let serve = move |stream, place| {
                connections
                    .clone()
                    .serve_web(stream, place, origins.clone())
            };
            tasks.spawn(accept(listener, serve));
        }
        let (inbox, status) = (connections.inbox.clone(), connections.status.clone());
        let scout = Scout::new(
            connections.peers.clone(),
            status.clone(),
            addresses.nodes.clone(),
        );
        let report = move |report| drop(inbox.send(Input::Scouted(report)));
        tasks.spawn(task(scout.run(report)));
        tasks.spawn(task(problems::log(connections.identity.clone(), status)));
        opened(Ok(()));
        let _ = ended.await;
    });
    // Threads that still wait for a name server must not delay the end.
    runtime.shutdown_background();
}

async fn open(addresses: &Addresses) -> Result<Vec<TcpListener>, Stop> {
    let Addresses {
        id,
        own,
        listen: at,
        tls,
        ..
    } = addresses;
    let settings = Settings {
        has_tls: tls.is_some(),
        ..SETTINGS
    };
    let listeners = match (own.is_empty(), at) {
        (true, None) => Vec::new(),
        _ => listen(own, at.as_deref(), settings).await?,
    };
    for address in listeners.iter().flat_map(TcpListener::local_addr) {
        info!(id, %address, "listens");
    }
    Ok(listeners)
}
