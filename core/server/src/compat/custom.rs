//! A service behind a protocol that is older than this crate: that of the key-value server. This can change in every version.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;

use raftbare::replica::Stored;
use raftbare_service::StateMachine;
use raftbare_service::engine::{Change, ClientWrite, Error, Member};
use raftbare_service::witness::{Frame, Record};
use tokio::io::BufReader;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use crate::admin::recover::Recovery;
use crate::cluster::witness_links;
use crate::inbox::{self, Call};
use crate::net::accept::{ConnectionPermit, accept};
use crate::net::handshake::{Details, Hello, PeerInfo, Refusal, Welcome, decode};
use crate::net::stream::Stream;
use crate::node::start::launch;
use crate::rpc::connection::Connections;
use crate::storage::log::{Payload, Store};
use crate::telemetry::recorder::Recorder;
use crate::util::tasks::task;
use crate::{Builder, Service, Status, Stop};

pub use crate::inbox::Inside;
pub use crate::net::handshake::verify_peer::Dialect;
pub use crate::telemetry::watch_feed::WATCH_PORT;

/// The settings of a node whose cluster an operator creates and changes. The node announces no address, and waits to be added.
#[derive(Debug)]
pub struct Custom {
    pub store: (Box<dyn Store>, Stored<Payload>),
    /// The addresses of nodes, whatever the roster says.
    pub routes: BTreeMap<u64, String>,
    pub dialect: Arc<dyn Dialect>,
    pub recorder: Option<Recorder>,
    /// The most commands between two snapshots.
    pub snapshot_after: u64,
}

impl Custom {
    /// Starts the node. Nobody can connect before [`Access::accept`].
    pub async fn start<M: StateMachine + Send>(
        self,
        builder: Builder<M>,
    ) -> Result<(Service<M>, Access<M>), Stop> {
        let mut config = builder.into_config(Box::new(|| Ok(self.store)))?;
        config.options.driver.replica.snapshot_after = self.snapshot_after;
        config.options.retires_numbers = false;
        config.network.routes = self.routes;
        config.dialect = Some(self.dialect);
        config.watching.recorders.extend(self.recorder);
        let (service, connections) = launch(config).await?;
        Ok((service, Access(connections)))
    }
}

/// The fate of the witnesses in a [`recover`].
#[derive(Debug)]
pub enum Witnesses {
    /// They must leave first. One is at this place, whatever the roster says.
    Dismiss(Option<(u64, String)>),
    Lost,
}

/// As [`Builder::recover`], for a store that is open.
pub async fn recover(
    id: u64,
    store: (Box<dyn Store>, Stored<Payload>),
    others: &[u64],
    witnesses: Witnesses,
) -> Result<(), Stop> {
    let recovery = Recovery::of(id, store, others)?;
    if !recovery.has_membership {
        return Err(Stop::usage(format!(
            "node {id} cannot be recovered, because its cluster has a format from before version 0.1.4"
        )));
    }
    recovery.check_membership(None).await?;
    if let Witnesses::Dismiss(given) = witnesses {
        let parse =
            |(id, text): (u64, String)| Ok((id, witness_links::WitnessEndpoint::parse(&text)?));
        let places: Result<_, String> = given.into_iter().map(parse).collect();
        let (places, remedy) = (places.map_err(Stop::usage)?, "add --without-witness");
        recovery.dismiss_witnesses(&places, None, remedy).await?;
    }
    recovery.finish()
}

/// Checks the place of a witness, as [`Builder::witness`] takes it.
pub fn check_place(text: &str) -> Result<(), String> {
    witness_links::WitnessEndpoint::parse(text).map(drop)
}

/// Returns whether this answer to a greeting comes from a witness.
#[must_use]
pub fn is_from_witness(answer: &[u8]) -> bool {
    matches!(
        decode::<Welcome, Details>(answer),
        Ok((Err(Refusal::Witness), _))
    )
}

/// Returns the record of the witness at this address, if it has one. You must set a timeout.
pub async fn record_of_witness(address: &str) -> io::Result<Option<Record>> {
    let mut wire = witness_links::WitnessEndpoint::Address(address.to_owned())
        .open(None)
        .await?;
    // No cluster has the store 0, so the witness does not count this as a server.
    let (server, store) = (0, 0);
    wire.send(&Frame::Ping { server, store }.encode(store, server))
        .await?;
    loop {
        if let Some(Frame::Card(card)) = wire.receive().await?.open(store, server) {
            return Ok(card.record);
        }
    }
}

/// A node, for the tasks on its network thread. If it has stopped, calls return `None`.
#[derive(Debug)]
pub struct Access<M>(Connections<M>);

/// A connection that has come in, after its first frame.
#[derive(Debug)]
pub struct Incoming {
    pub stream: BufReader<Stream>,
    from: IpAddr,
}

impl<M: StateMachine + Send> Access<M> {
    /// Runs a task on the network thread, until the node stops.
    pub fn spawn(&self, future: impl Future<Output = ()> + Send + 'static) {
        self.0.peers.links.runtime().spawn(task(future));
    }

    /// Lets `serve` take each connection, with its first frame.
    pub fn accept<F>(
        &self,
        listener: TcpListener,
        serve: impl Fn(Incoming, Vec<u8>) -> F + Clone + Send + Sync + 'static,
    ) -> io::Result<()>
    where
        F: Future<Output = io::Result<()>> + Send,
    {
        let (listener, connections) = (listener.into_std()?, self.0.clone());
        let _network = self.0.peers.links.runtime().enter();
        let greet = move |stream: TcpStream, place| {
            let (connections, serve) = (connections.clone(), serve.clone());
            async move {
                let from = stream.peer_addr()?.ip();
                let (stream, hello) = connections.read_hello(stream).await?;
                drop(place);
                serve(Incoming { stream, from }, hello).await
            }
        };
        self.spawn(accept(TcpListener::from_std(listener)?, greet));
        Ok(())
    }

    /// Returns whether this greeting is that of a [`Client`](crate::Client) of this service.
    #[must_use]
    pub fn is_client(hello: &[u8]) -> bool {
        matches!(decode::<_, Details>(hello), Ok((Hello::Client, Some(it))) if it.service == M::SERVICE_NAME)
    }

    /// Returns whether this greeting is that of a [`Witness`](crate::Witness) that joins.
    #[must_use]
    pub fn is_witness(hello: &[u8]) -> bool {
        match decode::<_, Details>(hello) {
            Ok((Hello::Join(card), _)) => card.address.starts_with(Member::WITNESS),
            other => matches!(other, Ok((Hello::Witness, _))),
        }
    }

    /// Returns whether this greeting asks for a change of the members.
    #[must_use]
    pub fn is_joining(hello: &[u8]) -> bool {
        matches!(decode::<_, Details>(hello), Ok((Hello::Join(_), _)))
    }

    /// Serves a connection as every service does.
    pub async fn serve(&self, incoming: Incoming, hello: &[u8]) -> io::Result<()> {
        self.0
            .finish_handshake_and_serve(incoming.stream, decode(hello)?, incoming.from)
            .await
    }

    /// Lets the node learn from a handshake that is refused before [`serve`](Self::serve).
    pub fn observe(&self, hello: &[u8]) {
        if let Ok((hello, details)) = decode(hello) {
            self.0.report_claim(&hello, details.as_ref());
        }
    }

    /// Passes on the frames of a node that has shown no card, until the roster lists its number.
    pub async fn serve_without_card(&self, incoming: Incoming, from: u64) -> io::Result<()> {
        self.0
            .forward_frames(incoming.stream, PeerInfo::legacy(from))
            .await
    }

    pub fn log_refusal(&self, incoming: &Incoming, reason: &str) {
        self.0.refusals.log(incoming.from, &reason);
    }

    /// Returns the place for a client, if there is one.
    #[must_use]
    pub fn place(&self) -> Option<ConnectionPermit> {
        self.0.clients.take()
    }

    #[must_use]
    pub fn status(&self) -> &watch::Receiver<Status> {
        &self.0.status
    }

    /// Returns the identities of the store and of this run.
    #[must_use]
    pub fn identities(&self) -> (u64, u64) {
        (
            self.0.identity.info().store,
            self.0.identity.details().incarnation,
        )
    }

    /// Returns whether the log lists a member, even if that entry is not known to be committed.
    #[must_use]
    pub fn has_roster(&self) -> bool {
        !self.0.identity.listed().is_empty()
    }

    /// Returns whether the roster lists this node as a witness.
    #[must_use]
    pub fn has_witness(&self, id: u64) -> bool {
        let is_witness = |it: &Member| it.witness_address().is_some();
        self.0
            .identity
            .with_roster(|it| it.get(id).is_some_and(is_witness))
    }

    #[must_use]
    pub fn address(&self, id: u64) -> Option<String> {
        self.0.peers.links.address(id)
    }

    /// Sets the address of a node that has no route.
    pub fn set_address(&self, id: u64, address: String) {
        self.0.peers.suggest(id, address);
    }

    /// Applies the command of a client, and returns the bytes of the answer.
    pub async fn write(&self, write: ClientWrite) -> Option<Result<Vec<u8>, Error>> {
        self.0
            .call(Call::ClientWrite(write), |end| end.answer)
            .await
    }

    /// See [`Service::read`].
    pub async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&M) -> T + Send + 'static,
    ) -> Option<Result<T, Error>> {
        self.0.call(Call::Read, |end| read(end.state)).await
    }

    /// Changes the members. The request is withdrawn when `end` comes first.
    pub async fn change(&self, change: Change, end: impl Future) -> Option<Result<(), Error>> {
        self.0.change(change, end).await
    }

    /// Runs a function on the thread of the node, between two turns.
    pub async fn visit<T: Send + 'static>(
        &self,
        visit: impl FnOnce(Inside<'_, M>) -> T + Send + 'static,
    ) -> Option<T> {
        inbox::visit(&self.0.inbox, visit).await
    }
}
