//! [`Connections`]: the handshake of an incoming connection, and its dispatch by kind of peer.

use std::net::IpAddr;
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use std::{fmt, io};

use raftbare::NodeId;
use raftbare_service::engine::Member;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use tracing::info;

use crate::Status;
use crate::backend::state_transfer;
use crate::cluster::quorum::Quorum;
use crate::inbox::batcher::Batcher;
use crate::inbox::{Call, Callback, InboxSender, Input, Purpose, export};
use crate::machine_type::MachineType;
use crate::net::accept::{ClientLimit, ConnectionPermit};
use crate::net::frames::{decode_value, read_frame, write_frame, write_long, write_value};
use crate::net::handshake::refusal_log::RefusalLog;
use crate::net::handshake::survey::Survey;
use crate::net::handshake::verify_peer::Identity;
use crate::net::handshake::{
    Details, Hello, PeerInfo, Refusal, Welcome, decode, encode, is_client_only, read_hello,
};
use crate::net::links::MAX_HANDSHAKE;
use crate::net::peers::Peers;
use crate::net::progress::ProgressReader;
use crate::net::stream::Stream;
use crate::net::tls::Tls;
use crate::protocol::client_types::ClientCheck;
use crate::protocol::format::Format;
use crate::protocol::{Members, Request, Response, WATCH_KEEPALIVE, WATCH_TIMEOUT};
use crate::rpc::drain::Drain;
use crate::rpc::read_sharing::ReadSharing;
use crate::telemetry::monitor::Monitor;
use crate::util::lock::lock;
use crate::util::queue_limit::QueueLimit;
use crate::util::tasks::Task;

mod membership;
mod replacement;

/// A connection is closed after this long without a frame. A live peer reconnects.
pub(crate) const IDLE: Duration = Duration::from_secs(60);

/// Serves an admin connection, given who has opened it.
struct ServeAdmin(Box<dyn Fn(Stream, AdminCaller) -> Task + Send + Sync>);

/// Who has opened an admin connection to the node's port.
pub(crate) enum AdminCaller {
    Member(PeerInfo),
    /// A tool. If its certificate is limited to clients, it may only read.
    Tool {
        is_client: bool,
    },
}

impl fmt::Debug for ServeAdmin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ServeAdmin")
    }
}

/// The settings of a node that concern only its clients.
pub(crate) struct ClientRules {
    pub(crate) check: ClientCheck,
    pub(crate) readers: ReadSharing,
}

/// The state that all incoming connections share. Clones are cheap, and refer to the same node.
#[derive(Debug, Clone)]
pub(crate) struct Connections {
    pub(crate) machine: MachineType,
    pub(crate) identity: Arc<Identity>,
    pub(crate) peers: Arc<Peers>,
    pub(crate) inbox: InboxSender,
    pub(crate) status: watch::Receiver<Status>,
    pub(crate) quorum: Quorum,
    pub(crate) monitor: Monitor,
    /// Backpressure for frames from peers.
    frame_limit: QueueLimit,
    /// Batches the calls of clients on their way to the inbox.
    pub(crate) calls: Batcher<(Call, Callback)>,
    /// Backpressure for client requests other than queries.
    pub(crate) request_limit: QueueLimit,
    /// Backpressure for queries.
    pub(crate) query_limit: QueueLimit,
    pub(crate) readers: Arc<ReadSharing>,
    client_check: ClientCheck,
    pub(crate) max_frame: usize,
    pub(crate) tls: Option<Tls>,
    pub(crate) refusals: RefusalLog,
    /// The limit on client connections.
    pub(crate) clients: ClientLimit,
    pub(crate) drain: Drain,
    /// Whether this clone still submits calls during the drain. Each such call can prolong the shutdown by its timeout.
    pub(crate) calls_while_draining: bool,
    /// Set once the node runs.
    admin: Arc<OnceLock<ServeAdmin>>,
}

impl Connections {
    pub(crate) fn new(
        machine: MachineType,
        peers: Arc<Peers>,
        inbox: InboxSender,
        monitor: Monitor,
        max_frame: usize,
        tls: Option<Tls>,
        client_rules: ClientRules,
    ) -> Self {
        let calls = inbox.clone();
        Self {
            machine,
            identity: peers.identity.clone(),
            peers,
            // If the node has stopped, this drops the senders of the answers.
            calls: Batcher::new(move |all| drop(calls.send(Input::Calls(all)))),
            inbox,
            quorum: Quorum::default(),
            status: monitor.status.clone(),
            monitor,
            frame_limit: QueueLimit::new(),
            request_limit: QueueLimit::new(),
            query_limit: QueueLimit::new(),
            readers: Arc::new(client_rules.readers),
            client_check: client_rules.check,
            max_frame,
            tls,
            refusals: RefusalLog::default(),
            clients: ClientLimit::new(),
            drain: Drain::default(),
            calls_while_draining: false,
            admin: Arc::default(),
        }
    }

    pub(crate) fn set_admin(
        &self,
        serve: impl Fn(Stream, AdminCaller) -> Task + Send + Sync + 'static,
    ) {
        let _ = self.admin.set(ServeAdmin(Box::new(serve)));
    }

    /// Serves a connection until it ends.
    pub(crate) async fn serve(
        self,
        stream: TcpStream,
        handshake_permit: ConnectionPermit,
    ) -> io::Result<()> {
        let from = stream.peer_addr()?.ip();
        let handshake = self.read_hello(stream).await;
        let handshake = handshake.and_then(|(stream, hello)| Ok((stream, decode(&hello)?)));
        let (stream, hello) = handshake.inspect_err(|error| self.log_refusal(from, error))?;
        drop(handshake_permit);
        self.finish_handshake_and_serve(stream, hello, from).await
    }

    /// Logs a failed handshake, unless its connection has merely ended.
    pub(super) fn log_refusal(&self, from: IpAddr, error: &io::Error) {
        if error.kind() == io::ErrorKind::InvalidData {
            self.refusals.log(from, error);
        }
    }

    /// Responds to the handshake, and serves the connection unless it is refused.
    pub(crate) async fn finish_handshake_and_serve(
        &self,
        mut stream: BufReader<Stream>,
        (hello, details): (Hello, Option<Details>),
        from: IpAddr,
    ) -> io::Result<()> {
        let Some(details) = details else {
            self.refusals.log_handshake(from, &Refusal::TooOld);
            return write_value(&mut stream, &Welcome::Err(Refusal::TooOld), MAX_HANDSHAKE).await;
        };
        if hello.is_of_node() && is_client_only(&stream, self.tls.as_ref()).await? {
            let refusal = Refusal::ClientCertificate;
            self.refusals.log(from, &refusal);
            return write_value(&mut stream, &Welcome::Err(refusal), MAX_HANDSHAKE).await;
        }
        self.report_claim(&hello, &details);
        // Peers need no connection permit, so clients cannot lock them out.
        let permit = match hello {
            Hello::Client => self.clients.take(),
            _ => None,
        };
        let welcome = match hello {
            Hello::Client if permit.is_none() => Err(Refusal::Full(self.identity.id())),
            _ => self.welcome(&hello, &details),
        };
        let mut own = self.identity.details();
        if welcome.is_ok() {
            own.nodes = self.members().nodes;
        }
        own.version = details.version.and(Some(self.machine.version));
        let listed = match details.survey {
            Some(Survey::Request { peers }) => Some(peers),
            _ => None,
        };
        if let Hello::Witness = hello {
            if welcome.is_ok() && listed.is_some() {
                let state = self.store_state().await;
                own.survey = Some(Survey::Stored(state.ok_or(io::ErrorKind::BrokenPipe)?));
            }
            // `recover` uses this handshake to learn the current members.
            let status = self.status.borrow();
            own.nodes
                .retain(|id, _| status.members.iter().any(|member| member.id == *id));
        }
        write_value(&mut stream, &(&welcome, own), MAX_HANDSHAKE).await?;
        match (welcome, hello) {
            (Ok(_), Hello::Node { peer, .. }) => self.forward_frames(stream, peer).await,
            (Ok(_), Hello::Join(peer)) => self.add(stream, peer, listed).await,
            (Ok(_), Hello::Client) => self.serve_requests(stream).await,
            (Ok(_), Hello::Admin(member)) => {
                let caller = match member {
                    Some(member) => AdminCaller::Member(member),
                    None => AdminCaller::Tool {
                        is_client: is_client_only(&stream, self.tls.as_ref()).await?,
                    },
                };
                if let Some(ServeAdmin(serve)) = self.admin.get() {
                    serve(Box::new(stream), caller).await;
                }
                Ok(())
            }
            (Ok(_), Hello::Reserved | Hello::Witness) => Ok(()),
            (Err(refusal), _) => {
                self.refusals.log_handshake(from, &refusal);
                Ok(())
            }
        }
    }

    /// Notifies the node if this handshake shows that another cluster of its service lists it as a member.
    fn report_claim(&self, hello: &Hello, details: &Details) {
        if let Hello::Node { to, peer } = hello
            && *to == self.identity.id()
            && peer.cluster.is_some()
            && match self.identity.info().cluster {
                None => self.identity.waits_to_bootstrap_alone(),
                own => own != peer.cluster,
            }
            && self.identity.check_service(&details.service).is_ok()
        {
            *lock(&self.peers.claimant) = Some(peer.address.clone());
            let _ = self.inbox.send(Input::Claimed(peer.id));
        }
    }

    /// Reads the first frame of the handshake.
    pub(crate) async fn read_hello(
        &self,
        stream: TcpStream,
    ) -> io::Result<(BufReader<Stream>, Vec<u8>)> {
        read_hello(stream, self.tls.as_ref()).await
    }

    /// Decides whether to accept or refuse a peer or client.
    fn welcome(&self, hello: &Hello, details: &Details) -> Welcome {
        self.identity.check_service(&details.service)?;
        let own = self.identity.info();
        match hello {
            // All members that a removed node knows may have been replaced since.
            Hello::Node { peer, .. } if self.identity.was_member(peer) => {
                return Err(Refusal::Removed(peer.id));
            }
            Hello::Node { to, .. } if *to != own.id => {
                let (expected, found) = (*to, own.id);
                return Err(Refusal::OtherNode { expected, found });
            }
            // A witness never connects to a server, so it can join a server that has no address.
            Hello::Join(peer)
                if own.address.is_empty() && !peer.address.starts_with(Member::WITNESS) =>
            {
                return Err(Refusal::NoAddress(own.id));
            }
            Hello::Node { peer, .. } | Hello::Join(peer) | Hello::Admin(Some(peer)) => {
                self.identity.check(peer)?;
            }
            Hello::Client => self.client_check.check_writes(&details.write_types)?,
            Hello::Reserved | Hello::Witness | Hello::Admin(None) => {}
        }
        Ok(own)
    }

    fn members(&self) -> Members {
        let mut ids: Vec<_> = self.identity.member_addresses().into_keys().collect();
        ids.extend(self.status.borrow().members.iter().map(|it| it.id));
        Members {
            cluster: self.identity.info().cluster,
            nodes: self.peers.addresses(ids.into_iter()),
        }
    }

    /// Forwards a peer's frames to the node, until the connection closes or the membership no longer admits the peer.
    async fn forward_frames(
        &self,
        mut stream: BufReader<Stream>,
        peer: PeerInfo,
    ) -> io::Result<()> {
        // A peer's own statement of its address overrides all others.
        self.peers.confirm(peer.id, peer.address.clone());
        let mut version = self.identity.version();
        loop {
            let report = || drop(self.inbox.send(Input::FrameProgress(NodeId::new(peer.id))));
            let mut stream = ProgressReader::new(&mut stream, report);
            let frame = timeout(IDLE, read_frame(&mut stream, self.max_frame)).await??;
            let permit = self.frame_limit.take(frame.len()).await;
            let current = self.identity.version();
            if version != current {
                version = current;
                if self.identity.check(&peer).is_err() {
                    // The peer learns the reason from its next handshake.
                    info!(
                        id = peer.id,
                        "closing the connection of a node that is not a member"
                    );
                    return Ok(());
                }
            }
            let from = NodeId::new(peer.id);
            if self.inbox.send(Input::Frame(from, frame, permit)).is_err() {
                return Ok(());
            }
        }
    }

    /// Forwards the response of a witness to the node.
    pub(crate) async fn forward_witness_response(&self, from: u64, response: Vec<u8>) {
        let permit = self.frame_limit.take(response.len()).await;
        let _ = self
            .inbox
            .send(Input::Frame(NodeId::new(from), response, permit));
    }

    /// Handles a watch, and sends keepalives meanwhile, so that the client can tell a quiet state from a lost link.
    async fn long_poll(
        &self,
        stream: &mut BufReader<Stream>,
        request: Request,
    ) -> io::Result<Response> {
        let begun = Instant::now();
        let mut response = pin!(self.handle_request(request, Format::Postcard));
        // The keepalives end, so that a node that hangs does not hold the client forever.
        while begun.elapsed() < WATCH_TIMEOUT {
            match timeout(WATCH_KEEPALIVE, unless_closed(stream, &mut response)).await {
                Ok(result) => return result,
                Err(_) if self.status.borrow().is_left_behind() => return Ok(Response::Failed),
                Err(_) => write_frame(stream, &[], 0).await?,
            }
        }
        unless_closed(stream, response).await
    }

    /// Serves the requests of a client, one at a time.
    async fn serve_requests(&self, mut stream: BufReader<Stream>) -> io::Result<()> {
        let (mut sent, max) = (None, self.max_frame);
        let mut query_refusal = None;
        loop {
            let frame = timeout(IDLE, read_frame(&mut stream, max)).await??;
            let (request, query_types) = decode_value(&frame)?;
            if !query_types.is_empty() {
                query_refusal = self.client_check.check_queries(query_types).err();
            }
            drop(frame);
            if let Request::Transfer { wants_log } = request {
                let state = export(&self.inbox, Purpose::Peer { wants_log }).await;
                return state_transfer::send(&mut stream, state.ok_or(io::ErrorKind::BrokenPipe)??)
                    .await;
            }
            let response = match request {
                Request::Query { .. } if let Some(reason) = &query_refusal => {
                    Response::Invalid(reason.clone())
                }
                _ if request.is_watch() => self.long_poll(&mut stream, request).await?,
                Request::Read { .. } | Request::Query { .. } => {
                    let read = pin!(self.handle_request(request, Format::Postcard));
                    unless_closed(&mut stream, read).await?
                }
                // A write goes on without its client.
                _ => self.handle_request(request, Format::Postcard).await,
            };
            let version = self.identity.version();
            let members = (sent.replace(version) != Some(version)).then(|| self.members());
            match (response.head_if_long(), members) {
                (None, None) => write_value(&mut stream, &response, max).await?,
                (None, Some(members)) => {
                    write_value(&mut stream, &(response, members), max).await?;
                }
                (Some(head), members) => {
                    let members = members.as_ref().map(encode).unwrap_or_default();
                    write_long(&mut stream, [&head, response.content(), &members]).await?;
                }
            }
        }
    }
}

/// Abandons `read` if its client gives up, or tries another node. A `Client` then closes its connection, and never only half of it.
async fn unless_closed(
    stream: &mut BufReader<Stream>,
    read: impl Future<Output = Response>,
) -> io::Result<Response> {
    tokio::select! {
        biased;
        response = read => Ok(response),
        Ok([]) | Err(_) = stream.fill_buf() => Err(io::ErrorKind::UnexpectedEof.into()),
    }
}
