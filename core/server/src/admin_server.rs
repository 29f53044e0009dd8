//! [`AdminServer`]: answers the [admin protocol](crate::admin::protocol) at the admin socket and at the node's port.
//!
//! It runs on the network's runtime, so it reports the status even while the node's thread hangs.
//!
//! May import `service` and the modules before it in `lib.rs`.

mod backup;
mod config;
mod reports;

use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{io, thread};

use serde::Serialize;
use tokio::io::AsyncReadExt as _;
use tokio::sync::watch;
use tracing::{debug, info};

use crate::admin::protocol::{self, NodeInfo, Reply, Request, Session};
use crate::admin::socket;
use crate::net::handshake::PeerInfo;
use crate::net::stream::Stream;
use crate::rpc::connection::{AdminCaller, Connections};
use crate::service::handle::NodeHandle;
use crate::util::tasks::{Task, task};
use crate::{Error, Finding, Stop, StopKind};
pub(crate) use config::AdminConfig;

/// How long a node waits for the leader to which it has forwarded a request.
const FORWARD_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a stopping node waits until the open requests have their replies.
const DRAIN: Duration = Duration::from_millis(500);
const CLIENT_CERTIFICATE: &str = "a certificate that is limited to clientAuth cannot change the cluster: use a certificate \
    without that limit, or --data-dir on the node's machine";

pub(crate) struct AdminServer {
    handle: NodeHandle,
    config: AdminConfig,
    /// Why the node is about to stop. Each open request has a receiver.
    stopping: watch::Sender<Option<Stop>>,
}

impl AdminServer {
    /// Starts the admin server of a node that holds the lock of its store.
    pub(crate) fn start(
        config: &AdminConfig,
        handle: &NodeHandle,
        connections: &Connections,
    ) -> Arc<Self> {
        let this = Arc::new(Self {
            handle: handle.borrowed(),
            config: config.clone(),
            stopping: watch::Sender::new(None),
        });
        let (remote, local) = (this.clone(), this.clone());
        connections.set_admin(move |stream, caller| remote.clone().serve_port(stream, &caller));
        let runtime = connections.peers.links.runtime();
        let _entered = runtime.enter();
        let serve = move |stream| local.clone().serve(stream, false);
        runtime.spawn(socket::serve(&config.socket, serve));
        this
    }

    /// Ends the open requests with the reason why the node stops. Call this before the network thread ends.
    pub(crate) fn stop(&self, stop: &Stop) {
        self.stopping.send_replace(Some(stop.clone()));
        let begun = Instant::now();
        while !self.stopping.is_closed() && begun.elapsed() < DRAIN {
            thread::sleep(Duration::from_millis(1));
        }
    }

    /// Serves a connection to the node's port. Members are always admitted: they relay the requests of their own sockets.
    fn serve_port(self: Arc<Self>, mut stream: Stream, caller: &AdminCaller) -> Task {
        let identity = &self.handle.peers.identity;
        let id = identity.id();
        let refusal = match caller {
            AdminCaller::Tool { .. } if self.config.is_remote => None,
            AdminCaller::Tool { .. } => Some(format!(
                "node {id} allows no administration over the network: use --data-dir on its machine, or start it with TLS \
                 and `remote_admin`"
            )),
            AdminCaller::Member(_) if identity.with_membership(|it| it.members().is_empty()) => {
                Some(reports::KNOWS_NO_MEMBERS.into())
            }
            &AdminCaller::Member(PeerInfo {
                id: from, store, ..
            }) => {
                let listed = identity
                    .with_membership(|membership| membership.get(from).map(|member| member.store));
                (listed != Some(store) || identity.is_removed(from))
                    .then(|| format!("node {id} does not list node {from} as a member"))
            }
        };
        let is_client = matches!(caller, AdminCaller::Tool { is_client: true });
        match refusal {
            None => self.serve(stream, is_client),
            Some(reason) => task(async move { drop(protocol::refuse(&mut stream, reason).await) }),
        }
    }

    fn serve(self: Arc<Self>, mut stream: Stream, is_client: bool) -> Task {
        task(async move {
            if let Err(error) = self.answer(&mut stream, is_client).await {
                debug!(%error, "an admin connection has failed");
            }
        })
    }

    async fn answer(&self, stream: &mut Stream, is_client: bool) -> io::Result<()> {
        let info = NodeInfo {
            id: self.id(),
            service: self.handle.machine.service_name.to_owned(),
        };
        let request = protocol::accept(stream, info).await?;
        if !matches!(
            request,
            Request::Cluster | Request::Node | Request::Observe | Request::View
        ) {
            info!(?request, "received an admin request");
            // A client may read the whole state anyway.
            if is_client && !matches!(request, Request::Backup) {
                return protocol::refuse(stream, CLIENT_CERTIFICATE.into()).await;
            }
            let ends_blockage = match request {
                Request::Skip { index, .. } => self.handle.can_interrupt(index),
                _ => matches!(request, Request::Interrupt { .. }),
            };
            if !ends_blockage && let Some(problem) = self.handle.status().blockage() {
                return protocol::refuse(stream, Finding::of(problem).to_string()).await;
            }
        }
        let mut stopping = self.stopping.subscribe();
        let handle = &self.handle;
        match request {
            Request::Cluster => {
                let reports = async { Ok(reports::of_cluster(handle).await) };
                reply(stream, reports, &mut stopping).await
            }
            Request::Node => {
                let report = async { Ok(reports::of_node(handle).await) };
                reply(stream, report, &mut stopping).await
            }
            Request::Observe => {
                let all = async { Ok(reports::observe(handle, &self.config).await) };
                reply(stream, all, &mut stopping).await
            }
            Request::View => {
                let view = async { Ok(reports::view(handle, &self.config).await) };
                reply(stream, view, &mut stopping).await
            }
            Request::Transfer { to, is_forwarded } => {
                reply(stream, self.transfer(to, is_forwarded), &mut stopping).await
            }
            Request::Remove { id } => {
                let removed = tokio::select! {
                    removed = self.remove(id) => removed,
                    stop = stopped(&mut stopping) => match stop.kind() {
                        StopKind::Removed if id == self.id() => Ok(()),
                        _ => Err(Error::Stopped(stop).to_string()),
                    },
                };
                protocol::send(stream, &removed).await
            }
            Request::Skip {
                index,
                is_confirmed,
            } => {
                let skipped = tokio::select! {
                    skipped = self.skip(index, is_confirmed) => skipped,
                    stop = stopped(&mut stopping) => Err(Error::Stopped(stop).to_string()),
                    // The tool sends nothing more, so this is the end of its connection, as after Ctrl-C.
                    _ = stream.read_u8() => return Ok(()),
                };
                protocol::send(stream, &skipped).await
            }
            Request::Interrupt { index } => {
                protocol::send(stream, &Reply::Ok(handle.interrupt(index))).await
            }
            Request::Init => protocol::refuse(stream, "this node has a store already".into()).await,
            Request::FinalizeUpgrade => {
                let version = tokio::select! {
                    version = handle.finalize_upgrade() => version,
                    stop = stopped(&mut stopping) => Err(Error::Stopped(stop)),
                    // A rehearsal can take hours, and an operator who has hung up may count on a rollback.
                    Err(closed) = stream.read_u8() => return Err(closed),
                };
                protocol::send(stream, &version.map_err(|it| it.to_string())).await
            }
            Request::Resync { id, from } => {
                reply(stream, self.resync(id, from), &mut stopping).await
            }
            Request::TakeSnapshot => {
                let index = async { handle.take_snapshot().await.map_err(|it| it.to_string()) };
                reply(stream, index, &mut stopping).await
            }
            Request::Results => {
                drop(stopping);
                backup::send_results(handle, stream).await
            }
            Request::Backup => {
                // A stopping node need not wait for a backup.
                drop(stopping);
                backup::send(handle, stream).await
            }
        }
    }

    async fn transfer(&self, to: u64, is_forwarded: bool) -> Reply<()> {
        let status = self.handle.status();
        let leader = status.leader.filter(|it| *it != self.id() && !is_forwarded);
        let Some(leader) = leader else {
            let transferred = self.handle.transfer_leadership(to).await;
            return transferred.map_err(|it| it.to_string());
        };
        let cannot =
            |reason| format!("cannot pass the request to the leader, node {leader}: {reason}");
        let session = reports::connect(&self.handle.peers, leader).await;
        let mut session: Session = session.map_err(cannot)?;
        let is_forwarded = true;
        session
            .request(Request::Transfer { to, is_forwarded }, FORWARD_TIMEOUT)
            .await
    }

    async fn remove(&self, id: u64) -> Reply<()> {
        let removed = self.handle.remove_node(id).await;
        removed.map_err(|it| it.to_string())
    }

    async fn resync(&self, id: u64, from: Option<u64>) -> Reply<Option<String>> {
        let file = self.handle.resync(id, from).await;
        Ok(file
            .map_err(|it| it.to_string())?
            .map(|it| it.display().to_string()))
    }

    async fn skip(&self, index: u64, is_confirmed: bool) -> Reply<String> {
        let skipped = async {
            let command = self.handle.describe_skip(index).await?;
            if is_confirmed {
                self.handle.skip_command(index).await?;
            }
            Ok(command)
        };
        skipped.await.map_err(|it: Error| it.to_string())
    }

    fn id(&self) -> u64 {
        self.handle.peers.identity.id()
    }
}

/// Sends the result of `work`, or the reason why the node stops first.
async fn reply<T: Serialize>(
    stream: &mut Stream,
    work: impl Future<Output = Reply<T>>,
    stopping: &mut watch::Receiver<Option<Stop>>,
) -> io::Result<()> {
    let reply = tokio::select! {
        reply = work => reply,
        stop = stopped(stopping) => Err(Error::Stopped(stop).to_string()),
    };
    protocol::send(stream, &reply).await
}

async fn stopped(stopping: &mut watch::Receiver<Option<Stop>>) -> Stop {
    let stop = stopping.wait_for(Option::is_some).await;
    let stop = stop.ok().and_then(|it| it.clone());
    stop.unwrap_or_else(Stop::shut_down)
}
