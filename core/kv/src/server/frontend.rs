//! [`Frontend`]: performs the handshake on each incoming connection, serves clients, and hands peers to the service.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use raftbare_server::custom::{Access, Dialect, Incoming};
use raftbare_server::{Problem, Role};
use tokio::time::timeout;

use crate::handlers;
use crate::handlers::leader::{not_leader, not_ready};
use crate::protocol::findings::Findings;
use crate::protocol::transport::{VERSION, read_hello, read_value, refuse, write_value};
use crate::protocol::witnesses::Witnesses;
use crate::protocol::{Answer, Hello, NodeIdentity, Request, Welcome, encode};
use crate::server::bootstrap::InitialVoters;
use crate::util::failure;
use crate::v1::Machine;

/// A client connection that is idle for this time is closed. The client reconnects when it needs to.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// Why a peer is refused whose handshake ends before that of the service.
const TOO_OLD: &str =
    "runs raftbare before 0.1.13: stop it, and upgrade it as in docs/guides/earlier-releases.md";

/// The start of a peer's handshake: both node IDs, the protocol version, and the initial voters. The service's handshake
/// follows.
type HandshakePrefix = (Hello, u8, Option<Vec<u64>>);

/// This node's side of the handshake with its peers.
#[derive(Debug)]
pub(crate) struct Handshake {
    pub(crate) id: u64,
    pub(crate) initial_voters: InitialVoters,
}

impl Dialect for Handshake {
    fn prefix(&self, to: u64) -> Vec<u8> {
        encode::<HandshakePrefix>(&(
            Hello::Node { from: self.id, to },
            VERSION,
            self.initial_voters.get().cloned(),
        ))
    }

    fn refusal(&self, response: &[u8]) -> Option<String> {
        match postcard::take_from_bytes::<Welcome>(response).ok()? {
            (Err(reason), []) => Some(reason),
            // A later release accepts a peer with the service's response, which is longer.
            (Ok(()), []) => Some(format!("the other end {TOO_OLD}")),
            _ => None,
        }
    }

    fn explain(&self, problem: Problem) -> String {
        failure::explain(problem)
    }
}

/// The state that all incoming connections of a node share.
#[derive(Debug)]
pub(crate) struct Frontend {
    pub(crate) node: Access<Machine>,
    /// This node's identities. `cluster_id` is always `None` here; each status response fills it in.
    pub(crate) info: NodeIdentity,
    handshake: Arc<Handshake>,
    /// Caches that this node has applied the first membership entry, before which it must propose nothing else.
    has_cluster_id: AtomicBool,
    /// The value of `--witness`.
    witness: Option<(u64, String)>,
}

impl Frontend {
    pub(crate) fn new(
        node: Access<Machine>,
        handshake: Arc<Handshake>,
        witness: Option<(u64, String)>,
    ) -> Self {
        let (store_id, incarnation) = node.identities();
        let info = NodeIdentity {
            store_id,
            incarnation,
            cluster_id: None,
            keeps_old_format: false,
        };
        Self {
            node,
            info,
            handshake,
            has_cluster_id: false.into(),
            witness,
        }
    }

    /// Serves a connection until it ends.
    pub(crate) async fn serve(
        self: Arc<Self>,
        incoming: Incoming,
        hello: Vec<u8>,
    ) -> io::Result<()> {
        if Access::<Machine>::is_admin(&hello) {
            return Box::pin(self.node.serve(incoming, &hello)).await;
        }
        if Access::<Machine>::is_witness(&hello) {
            return self.serve_witness(incoming, &hello).await;
        }
        let Hello::Node { from, to } = read_hello(&hello)? else {
            return match Access::<Machine>::is_client(&hello) {
                true if self.has_cluster_id().await => {
                    Box::pin(self.node.serve(incoming, &hello)).await
                }
                // The service's client retries when the connection closes.
                true => Ok(()),
                false => self.serve_client(incoming).await,
            };
        };
        let Ok(((_, _, voters), hello)) = postcard::take_from_bytes::<HandshakePrefix>(&hello)
        else {
            return refuse(&self.node, incoming, format!("node {from} {TOO_OLD}")).await;
        };
        self.node.learn_address(hello);
        match self.admit_peer(from, to, voters.as_deref()) {
            Ok(()) => Box::pin(self.node.serve(incoming, hello)).await,
            Err(reason) => {
                self.node.observe(hello);
                refuse(&self.node, incoming, reason).await
            }
        }
    }

    /// Refuses a peer that has dialled the wrong node, is unknown, or belongs to another cluster.
    fn admit_peer(&self, from: u64, to: u64, initial_voters: Option<&[u64]>) -> Welcome {
        let id = self.handshake.id;
        if to != id {
            return Err(format!(
                "this is node {id}, not node {to}: the addresses in --peers are mixed up"
            ));
        }
        if self.node.address(from).is_none() {
            return Err(format!(
                "node {id} knows of no node {from}: add it with `add-node`, or name it in --peers"
            ));
        }
        let is_new = self.node.status().borrow().term == 0;
        initial_voters.map_or(Ok(()), |it| {
            self.handshake.initial_voters.check((from, to), it, is_new)
        })
    }

    /// Serves a joining witness. Its membership entry must not be the first, which gives the cluster its ID.
    async fn serve_witness(&self, incoming: Incoming, hello: &[u8]) -> io::Result<()> {
        // The witness retries when the connection closes.
        if Access::<Machine>::is_joining(hello) && !self.has_cluster_id().await {
            return Ok(());
        }
        Box::pin(self.node.serve(incoming, hello)).await
    }

    async fn serve_client(&self, incoming: Incoming) -> io::Result<()> {
        let Some(_permit) = self.node.place() else {
            let id = self.handshake.id;
            let reason = format!(
                "node {id} has no room for more clients: close some, or let it open more files (`ulimit -n`)"
            );
            return refuse(&self.node, incoming, reason).await;
        };
        let mut stream = incoming.stream;
        write_value(&mut stream, &Welcome::Ok(())).await?;
        loop {
            let mut response = self
                .dispatch(timeout(IDLE_TIMEOUT, read_value(&mut stream)).await??)
                .await;
            if let Answer::NotLeader(Some(leader)) = &mut response {
                leader.address = self.node.address(leader.id);
            }
            if let Answer::Status(_) = response {
                let info = NodeIdentity {
                    cluster_id: self.cluster_id().await,
                    ..self.info
                };
                let status = self.node.status().borrow().clone();
                let witnesses = Witnesses::of(&status, self.witness.as_ref());
                let findings = Findings::of(&status, witnesses);
                let frame = (response, info, findings, status.fault_tolerance);
                write_value(&mut stream, &frame).await?;
            } else {
                write_value(&mut stream, &response).await?;
            }
        }
    }

    async fn dispatch(&self, request: Request) -> Answer {
        let (role, leader) = {
            let status = self.node.status().borrow();
            (status.role, status.leader)
        };
        let is_status = matches!(request, Request::Status);
        // The service could forward the request, but a redirect makes all later requests faster.
        if role != Role::Leader && !is_status {
            return not_leader(leader);
        }
        match is_status || self.has_cluster_id().await {
            true => handlers::handle(&self.node, request).await,
            false => not_ready(),
        }
    }

    async fn has_cluster_id(&self) -> bool {
        if !self.has_cluster_id.load(Relaxed) && self.cluster_id().await.is_some() {
            self.has_cluster_id.store(true, Relaxed);
        }
        self.has_cluster_id.load(Relaxed)
    }

    async fn cluster_id(&self) -> Option<u64> {
        self.node
            .visit(|it| it.engine.replicated().membership().cluster())
            .await?
    }
}
