//! Runs a service behind a protocol of its own, for the key-value server. This is not a stable API.

use std::collections::BTreeMap;
use std::io;
use std::marker::PhantomData;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftbare::NodeId;
use raftbare::replica::Stored;
use raftbare_service::StateMachine;
use raftbare_service::engine::{Change, ClientWrite, Engine, Error, Member};
use raftbare_service::witness::{Frame, Record};
use tokio::io::BufReader;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tracing::warn;

use crate::admin::recover::Recovery;
use crate::cluster::last_copy;
use crate::cluster::witness_links::WitnessEndpoint;
use crate::inbox::{self, Call};
use crate::net::accept::{ConnectionPermit, accept};
use crate::net::handshake::{Details, Hello, Refusal, decode, decode_hello, decode_welcome};
use crate::net::stream::Stream;
use crate::node::launch::launch;
use crate::rpc::connection::Connections;
use crate::storage::disk::StoreTimes;
use crate::storage::log::{Payload, Store};
use crate::storage::open::{OpenStore, STORE};
use crate::telemetry::recorder::Recorder;
use crate::util::tasks::{Task, task};
use crate::{Builder, Service, Status, Stop, StopKind};

pub use crate::cluster::problem_table::{STORAGE_SLOW, SURPLUS};
pub use crate::net::handshake::verify_peer::Dialect;
pub use crate::telemetry::watch_feed::WATCH_PORT;

/// The configuration of a node whose cluster is bootstrapped and changed by an operator. The node advertises no address, and
/// waits to be added.
#[derive(Debug)]
pub struct Custom {
    /// The open store, with its content.
    pub store: (Box<dyn Store>, Stored<Payload>),
    /// Static addresses of nodes, which take precedence over the membership.
    pub routes: BTreeMap<u64, String>,
    /// The application's own handshake.
    pub dialect: Arc<dyn Dialect>,
    /// The recording for the visualizer, if any.
    pub recorder: Option<Recorder>,
    /// The maximum number of commands between two snapshots.
    pub snapshot_after: u64,
}

impl Custom {
    /// Starts the node. It accepts no connections until you call [`Access::accept`].
    pub async fn start<M: StateMachine + Send>(
        self,
        builder: Builder<M>,
    ) -> Result<(Service<M>, Access<M>), Stop> {
        let mut config = builder.into_config(Box::new(|| Ok(OpenStore::new(self.store))))?;
        config.options.driver.replica.snapshot_after = self.snapshot_after;
        config.options.retires_numbers = false;
        config.network.routes = self.routes;
        // Several of these nodes can share a directory.
        let socket = &mut config.admin.socket;
        socket.set_extension(format!("{}.sock", config.network.id));
        config.dialect = Some(self.dialect);
        config.recording.recorders.extend(self.recorder);
        let (handle, connections) = launch(config).await?;
        let access = Access {
            connections,
            machine: PhantomData,
        };
        Ok((Service::new(handle), access))
    }
}

/// What [`recover_in`] does about the cluster's witnesses.
#[derive(Debug)]
pub enum Witnesses {
    /// The witnesses must be dismissed first. The optional node ID and endpoint override the membership for one witness.
    Dismiss(Option<(u64, String)>),
    /// The witnesses are lost, and are not contacted.
    Lost,
}

/// Like [`Builder::recover`], for a store that is already open. Refuses while the other members have a quorum.
pub async fn recover_in(
    id: u64,
    data_dir: &Path,
    store: (Box<dyn Store>, Stored<Payload>),
    others: &[u64],
    witnesses: Witnesses,
) -> Result<(), Stop> {
    let recovery = Recovery::of(id, store, others)?.in_directory(data_dir);
    finish_recovery(id, recovery, witnesses).await
}

/// Returns whether node `id` has stopped with [`StopKind::LastCopy`], and was not recovered since.
#[must_use]
pub fn has_last_copy(id: u64, data_dir: &Path) -> bool {
    last_copy::marker(&data_dir.join(STORE), NodeId::new(id)).is_some()
}

async fn finish_recovery(id: u64, recovery: Recovery, witnesses: Witnesses) -> Result<(), Stop> {
    recovery.check_membership(None).await?;
    let has_witnesses = matches!(witnesses, Witnesses::Dismiss(_));
    recovery.check_quorum_lost(has_witnesses).await?;
    // This comes after the checks, so that nobody creates the marker for a recovery that they refuse.
    check_all_registered(id, &recovery)?;
    if let Witnesses::Dismiss(configured) = witnesses {
        let parse = |(id, text): (u64, String)| Ok((id, WitnessEndpoint::parse(&text)?));
        let endpoints: Result<_, String> = configured.into_iter().map(parse).collect();
        let (endpoints, remedy) = (endpoints.map_err(Stop::usage)?, "add --without-witness");
        recovery.dismiss_witnesses(&endpoints, None, remedy).await?;
    }
    recovery.finish()
}

/// Fails if a member has no address at which to check it, unless the node has the marker of a last copy.
fn check_all_registered(id: u64, recovery: &Recovery) -> Result<(), Stop> {
    let Some(other) = recovery.unregistered else {
        return Ok(());
    };
    // A node with the marker cannot start, so it can never learn that address.
    if recovery.last_copy.is_some() {
        warn!(
            "this store has no address for node {other}, so nothing checks that server: start this node only if the other \
             servers are stopped, and none of them was recovered"
        );
        return Ok(());
    }
    let text = format!(
        "node {id} cannot be recovered: its store has no address for node {other}, so nothing can check that server. If a \
         majority can run, start this node instead. Otherwise, make sure that the other servers stay off, create the empty \
         file `node-{id}.last-copy` in the data directory, and repeat this. If you then do not recover, delete that file again"
    );
    Err(Stop::usage(text).with_kind(StopKind::WrongData))
}

/// Validates a witness endpoint in the form that [`Builder::witness`] takes.
pub fn check_place(text: &str) -> Result<(), String> {
    WitnessEndpoint::parse(text).map(drop)
}

/// Returns whether this handshake response comes from a witness.
#[must_use]
pub fn is_from_witness(response: &[u8]) -> bool {
    matches!(decode_welcome(response), Ok((Err(Refusal::Witness), _)))
}

/// Returns the record of the witness at this address, if it has one. The caller must apply a timeout.
pub async fn record_of_witness(address: &str) -> io::Result<Option<Record>> {
    let mut stream = WitnessEndpoint::Address(address.to_owned())
        .open(None, BTreeMap::new())
        .await?;
    // No store has the ID 0, so the witness does not count this connection as a server.
    let (server, store) = (0, 0);
    stream
        .send(&Frame::Ping { server, store }.encode(store, server))
        .await?;
    loop {
        if let Some(Frame::Card(card)) = stream.receive().await?.open(store, server) {
            return Ok(card.record);
        }
    }
}

/// A handle to a node, for tasks on its network's runtime. Requests return `None` once the node has stopped.
#[derive(Debug)]
pub struct Access<M> {
    connections: Connections,
    /// The node's state machine. `M` is invariant, because a downcast needs the exact type.
    machine: PhantomData<fn(M) -> M>,
}

/// Direct access to a node, for a function that runs on the node thread.
#[derive(Debug)]
pub struct Inside<'a, M> {
    /// The node's engine.
    pub engine: &'a mut Engine<M, Payload>,
    /// The time since the node started.
    pub now_ms: u64,
    /// How long the node thread has been busy since the node started.
    pub busy: Duration,
    /// The latencies of the store.
    pub store_times: &'a StoreTimes,
}

/// An incoming connection whose handshake frame has been read.
#[derive(Debug)]
pub struct Incoming {
    /// The connection, positioned after the handshake frame.
    pub stream: BufReader<Stream>,
    from: IpAddr,
}

impl<M: StateMachine + Send> Access<M> {
    /// Runs a task on the network's runtime, until the node stops. The task must not block, because that blocks the node.
    pub fn spawn(&self, future: impl Future<Output = ()> + Send + 'static) {
        self.connections.peers.links.runtime().spawn(task(future));
    }

    /// Accepts connections, and passes each to `serve` with its handshake frame.
    pub fn accept<F>(
        &self,
        listener: TcpListener,
        serve: impl Fn(Incoming, Vec<u8>) -> F + Clone + Send + Sync + 'static,
    ) -> io::Result<()>
    where
        F: Future<Output = io::Result<()>> + Send,
    {
        let (listener, connections) = (listener.into_std()?, self.connections.clone());
        let _network = self.connections.peers.links.runtime().enter();
        let handshake = move |stream: TcpStream, permit| {
            let (connections, serve) = (connections.clone(), serve.clone());
            async move {
                let from = stream.peer_addr()?.ip();
                let (stream, hello) = connections.read_hello(stream).await?;
                drop(permit);
                serve(Incoming { stream, from }, hello).await
            }
        };
        self.spawn(accept(TcpListener::from_std(listener)?, handshake));
        Ok(())
    }

    /// Returns whether this handshake frame comes from a [`Client`](crate::Client) of this service.
    #[must_use]
    pub fn is_client(hello: &[u8]) -> bool {
        matches!(decode_hello(hello), Ok((Hello::Client, details)) if details.service == M::SERVICE_NAME)
    }

    /// Returns whether this handshake frame comes from a [`Witness`](crate::Witness) that is joining.
    #[must_use]
    pub fn is_witness(hello: &[u8]) -> bool {
        match decode::<_, Details>(hello) {
            Ok((Hello::Join(peer), _)) => peer.address.starts_with(Member::WITNESS),
            other => matches!(other, Ok((Hello::Witness, _))),
        }
    }

    /// Returns whether this handshake frame opens an admin connection.
    #[must_use]
    pub fn is_admin(hello: &[u8]) -> bool {
        matches!(decode_hello(hello), Ok((Hello::Admin(_), _)))
    }

    /// Returns whether this handshake frame is a request to join the cluster.
    #[must_use]
    pub fn is_joining(hello: &[u8]) -> bool {
        matches!(decode_hello(hello), Ok((Hello::Join(_), _)))
    }

    /// Completes the handshake, and serves the connection with this crate's own protocol.
    pub async fn serve(&self, incoming: Incoming, hello: &[u8]) -> io::Result<()> {
        serve(self.connections.clone(), incoming, decode(hello)?).await
    }

    /// Lets the node learn from a handshake that is refused before [`serve`](Self::serve).
    pub fn observe(&self, hello: &[u8]) {
        if let Ok((hello, details)) = decode_hello(hello) {
            self.connections.report_claim(&hello, &details);
        }
    }

    /// Takes the address of an unknown peer from its handshake, if that peer has this cluster's ID. It has then become a member
    /// while this node was away.
    pub fn learn_address(&self, hello: &[u8]) {
        let identity = &self.connections.identity;
        if let Ok((Hello::Node { peer, .. }, Details { mut nodes, .. })) = decode_hello(hello)
            && self.address(peer.id).is_none()
            && peer.cluster.is_some_and(|id| identity.is_own_cluster(id))
            && let Some(address) = nodes.remove(&peer.id)
        {
            self.set_address(peer.id, address);
        }
    }

    /// Logs that a connection was refused, subject to a rate limit.
    pub fn log_refusal(&self, incoming: &Incoming, reason: &str) {
        self.connections.refusals.log(incoming.from, &reason);
    }

    /// Returns a permit for one more client connection, or `None` at the limit.
    #[must_use]
    pub fn place(&self) -> Option<ConnectionPermit> {
        self.connections.clients.take()
    }

    /// Returns the receiver of the node's status.
    #[must_use]
    pub fn status(&self) -> &watch::Receiver<Status> {
        &self.connections.status
    }

    /// Returns the store ID and the incarnation.
    #[must_use]
    pub fn identities(&self) -> (u64, u64) {
        (
            self.connections.identity.info().store,
            self.connections.identity.details().incarnation,
        )
    }

    /// Returns whether the membership lists node `id` as a witness.
    #[must_use]
    pub fn has_witness(&self, id: u64) -> bool {
        let is_witness = |it: &Member| it.witness_address().is_some();
        self.connections
            .identity
            .with_membership(|it| it.get(id).is_some_and(is_witness))
    }

    /// Returns the address at which this node dials node `id`, if one is known.
    #[must_use]
    pub fn address(&self, id: u64) -> Option<String> {
        self.connections.peers.links.address(id)
    }

    /// Suggests an address for a node that has no static route.
    pub fn set_address(&self, id: u64, address: String) {
        self.connections.peers.suggest(id, address);
    }

    /// Applies a client's command, and returns the encoded answer.
    pub async fn write(&self, write: ClientWrite) -> Option<Result<Vec<u8>, Error>> {
        self.connections
            .call(Call::ClientWrite(write), |end| end.answer)
            .await
    }

    /// See [`Service::read`].
    pub async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&M) -> T + Send + 'static,
    ) -> Option<Result<T, Error>> {
        self.connections
            .call(Call::Read, |end| read(end.state.downcast()))
            .await
    }

    /// Changes the membership. The request is cancelled if `cancel` completes first.
    pub async fn change(&self, change: Change, cancel: impl Future) -> Option<Result<(), Error>> {
        self.connections.change(change, cancel).await
    }

    /// Runs a function on the node thread, between two turns of the engine.
    pub async fn visit<T: Send + 'static>(
        &self,
        visit: impl FnOnce(Inside<'_, M>) -> T + Send + 'static,
    ) -> Option<T> {
        inbox::visit(&self.connections.inbox, |node| {
            visit(Inside {
                engine: node.engine.downcast(),
                now_ms: node.now_ms,
                busy: node.busy,
                store_times: node.disk.times(),
            })
        })
        .await
    }
}

/// The future is boxed, so that the caller's crate does not compile the protocols again.
fn serve(
    connections: Connections,
    incoming: Incoming,
    hello: (Hello, Option<Details>),
) -> Task<io::Result<()>> {
    let Incoming { stream, from } = incoming;
    task(async move {
        connections
            .finish_handshake_and_serve(stream, hello, from)
            .await
    })
}
