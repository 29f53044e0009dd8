//! [`EmptyNode`]: a node without a store, which responds to handshakes and waits for a node ID.

use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use raftbare_service::control_plane::Timing;
use raftbare_service::engine::Member;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::rule::{self, EmptyStep};
use super::waiting::{Wait, WaitLog};
use crate::Status;
use crate::cluster::discovery::claim_window;
use crate::cluster::join::read_result;
use crate::cluster::problem_table::{BOOTSTRAP_FORBIDDEN, BOOTSTRAPPING, CLAIMED, JOINING};
use crate::net::accept::{ConnectionPermit, accept};
use crate::net::frames::write_value;
use crate::net::handshake::refusal_log::RefusalLog;
use crate::net::handshake::survey::{EmptyState, Survey};
use crate::net::handshake::verify_peer::check_service;
use crate::net::handshake::{
    Details, Hello, PeerInfo, Refusal, decode_hello, dial, is_client_only, read_hello,
};
use crate::net::links::MAX_HANDSHAKE;
use crate::net::surveyor::Surveyor;
use crate::storage::log::{LogStore, new_identity};
use crate::util::lock::lock;
use crate::util::tasks::task;

/// How long the handshake of an unlisted member prevents a bootstrap. A member that misses a peer retries more often.
const CLAIM: Duration = Duration::from_secs(5);

/// What a node gives as its node ID until it has one.
const NO_ID: u64 = 0;

/// The store that an empty node must create.
#[derive(Debug)]
pub(crate) struct Assignment {
    pub(crate) id: u64,
    pub(crate) store: u64,
    /// The members, if this node bootstraps the cluster. Otherwise empty.
    pub(crate) initial_cluster: Vec<Member>,
}

#[derive(Debug)]
pub(crate) struct EmptyNode {
    /// The store ID in here exists only in memory and is used for one store at most. So the node that gets a node ID for it
    /// has never voted.
    info: PeerInfo,
    surveyor: Surveyor,
    allows_bootstrap: bool,
    last_claim: Mutex<Option<Claim>>,
    refusals: RefusalLog,
}

/// The handshake of an unlisted node that expects a member at this address.
#[derive(Debug, Clone)]
struct Claim {
    claimant: String,
    arrived: Instant,
}

impl EmptyNode {
    pub(crate) fn new(address: String, surveyor: Surveyor, allows_bootstrap: bool) -> Arc<Self> {
        Arc::new(Self {
            info: PeerInfo {
                id: NO_ID,
                address,
                store: new_identity(),
                cluster: None,
                first_nodes: None,
            },
            surveyor,
            allows_bootstrap,
            last_claim: Mutex::default(),
            refusals: RefusalLog::default(),
        })
    }

    /// Waits for a node ID. Returns `None` if a store appears in `store_dir` first, as when the volume is mounted. On return,
    /// the listeners are closed.
    pub(crate) async fn run(
        self: Arc<Self>,
        listeners: Vec<TcpListener>,
        store_dir: &Path,
        witnesses: &[u64],
        status: &watch::Sender<Status>,
        timing: Timing,
    ) -> Option<Assignment> {
        let mut tasks = JoinSet::new();
        for listener in listeners {
            let this = self.clone();
            let respond = move |stream, permit| this.clone().respond(stream, permit);
            tasks.spawn(accept(listener, respond));
        }
        let assignment = self.wait(store_dir, witnesses, status, timing).await;
        tasks.shutdown().await;
        assignment
    }

    async fn wait(
        self: &Arc<Self>,
        store_dir: &Path,
        witnesses: &[u64],
        status: &watch::Sender<Status>,
        timing: Timing,
    ) -> Option<Assignment> {
        let begun = Instant::now();
        let mut log = WaitLog::new();
        // Holds at most one request to join.
        let mut request = JoinSet::new();
        let assignment = |id, initial_cluster| Assignment {
            id,
            store: self.info.store,
            initial_cluster,
        };
        loop {
            let findings = self.surveyor.round().await;
            if !matches!(LogStore::exists(store_dir), Ok(false)) {
                return None;
            }
            let step = rule::without_store((&self.info, &self.state()), witnesses, findings);
            let claimant = self.claimant();
            // An existing cluster has had the time to claim this node, and has not.
            let is_unclaimed = claimant.is_none() && begun.elapsed() >= claim_window(timing);
            let wait = match step {
                Ok(EmptyStep::Adopt(id)) => return Some(assignment(id, Vec::new())),
                Ok(EmptyStep::Bootstrap(members)) if is_unclaimed => {
                    return Some(assignment(members[0].id, members));
                }
                Ok(EmptyStep::Bootstrap(_)) => Wait::new(BOOTSTRAPPING, "all peers are empty"),
                Ok(EmptyStep::Join(leader, id)) => {
                    let detail = match request.try_join_next() {
                        Some(Ok(Err(reason))) => format!("{leader}: {reason}"),
                        _ => format!("asking the leader at {leader}"),
                    };
                    if request.is_empty() {
                        request.spawn(task(self.clone().request_id(leader, id)));
                    }
                    Wait::new(JOINING, detail)
                }
                // A claim is the more specific reason why a bootstrap is forbidden.
                Err(wait) => match claimant.filter(|_| wait.trouble == BOOTSTRAP_FORBIDDEN) {
                    Some(claimant) => Wait::new(CLAIMED, claimant),
                    None => wait,
                },
            };
            wait.publish(status);
            log.log(NO_ID, &wait);
            sleep(log.pause()).await;
        }
    }

    /// Asks the leader to add this node. A survey shows the success long before the response, which needs a running node.
    async fn request_id(self: Arc<Self>, leader: String, id: u64) -> io::Result<()> {
        let hello = Hello::Join(PeerInfo {
            id,
            ..self.info.clone()
        });
        let (details, tls) = (self.surveyor.details(), self.surveyor.tls.as_ref());
        let (mut stream, welcome, _) = dial(&leader, &hello, &details, tls).await?;
        welcome.map_err(|refusal| match refusal.is_final() {
            true => io::Error::other(format!("node ID {id} is taken, so this node asks again")),
            false => io::Error::other(refusal.to_string()),
        })?;
        let result = read_result(&mut stream, |_| {}).await?;
        result.map_err(io::Error::other)
    }

    fn state(&self) -> EmptyState {
        let is_allowed = self.allows_bootstrap || self.surveyor.has_init();
        EmptyState {
            peers: self.surveyor.peers.clone(),
            may_bootstrap: is_allowed && self.claimant().is_none(),
        }
    }

    /// Returns the address of an unlisted node that has recently expected a member here.
    fn claimant(&self) -> Option<String> {
        let claim = lock(&self.last_claim).clone()?;
        (claim.arrived.elapsed() < CLAIM).then_some(claim.claimant)
    }

    async fn respond(self: Arc<Self>, stream: TcpStream, _: ConnectionPermit) -> io::Result<()> {
        let from = stream.peer_addr()?.ip();
        let log = |error: &io::Error| {
            if error.kind() == io::ErrorKind::InvalidData {
                self.refusals.log(from, error);
            }
        };
        let hello = read_hello(stream, self.surveyor.tls.as_ref()).await;
        let (mut stream, hello) = hello.inspect_err(log)?;
        let (hello, details) = decode_hello(&hello).inspect_err(log)?;
        let is_impostor =
            hello.is_of_node() && is_client_only(&stream, self.surveyor.tls.as_ref()).await?;
        let welcome = match (
            check_service(self.surveyor.service, &details.service),
            hello,
        ) {
            (Err(refusal), _) => Err(refusal),
            (Ok(()), _) if is_impostor => Err(Refusal::ClientCertificate),
            (Ok(()), Hello::Witness) => Ok(&self.info),
            (Ok(()), Hello::Node { peer, .. }) => {
                // An unlisted node is not joined: it may have this address only because IP addresses are reused.
                if peer.first_nodes.is_none() && !self.surveyor.peers.contains(&peer.address) {
                    *lock(&self.last_claim) = Some(Claim {
                        claimant: peer.address,
                        arrived: Instant::now(),
                    });
                }
                Err(Refusal::NoStore)
            }
            // Clients and joining nodes take a refusal as final. After a closed connection, they try another node.
            (Ok(()), _) => return Ok(()),
        };
        let details = Details {
            survey: Some(Survey::Empty(self.state())),
            accepts_init: self.claimant().is_none(),
            ..self.surveyor.details()
        };
        write_value(&mut stream, &(welcome, details), MAX_HANDSHAKE).await
    }
}
