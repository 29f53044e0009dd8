//! [`WitnessTask`]: the task that carries the messages of one witness, monitors its health, and adds it to the cluster.

use std::collections::BTreeSet;
use std::future::pending;
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use raftbare::NodeId;
use raftbare_service::engine::{Change, MemberState};
use raftbare_service::witness::{Card, Engine, Frame, Seat};
use tokio::sync::mpsc::Receiver;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval, sleep};
use tracing::{info, warn};

use crate::cluster::certificates::{of_failure, watch_witness};
use crate::cluster::problem_table::SUPERSEDED;
use crate::cluster::witness_links::{
    SpawnTask, Verdict, WitnessEndpoint, WitnessReport, WitnessStream, dismissal,
};
use crate::inbox::Input;
use crate::net::tls_report::TlsFailure;
use crate::rpc::connection::Connections;
use crate::util::tasks::task;
use crate::{Problem, Role};

/// A witness that answers no ping for this long is unreachable, and its link is reopened.
const PING_TIMEOUT: Duration = Duration::from_secs(3);
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Returns the function that spawns witness tasks on the network's runtime.
pub(crate) fn spawner(node: Connections) -> SpawnTask {
    Arc::new(move |id, endpoint: WitnessEndpoint, outgoing| {
        let (found, tls_problem) = watch::channel(None);
        let (tls, place) = (node.tls.clone(), endpoint.clone());
        let watch_certificate = async move {
            if let (Some(tls), WitnessEndpoint::Address(address)) = (tls, place) {
                watch_witness(&tls, id, &address, found).await;
            }
        };
        let link = WitnessTask {
            node: node.clone(),
            id,
            endpoint,
            outgoing,
            last_heard: Instant::now(),
            waiting_since: None,
            adding: JoinSet::new(),
            waits_for: None,
            logged: BTreeSet::new(),
            tls_problem,
        };
        let runtime = node.peers.links.runtime();
        let run = async move {
            tokio::join!(link.run(), watch_certificate);
        };
        runtime.spawn(task(run)).abort_handle()
    })
}

struct WitnessTask {
    node: Connections,
    id: u64,
    endpoint: WitnessEndpoint,
    /// Raft messages from the node to the witness.
    outgoing: Receiver<Vec<u8>>,
    /// When the witness last answered a ping.
    last_heard: Instant,
    /// When the witness first answered without being a member.
    waiting_since: Option<Instant>,
    /// The attempt to add the witness, if one is running. Its error is the ID of a server that may not support witnesses.
    adding: JoinSet<Result<(), u64>>,
    /// The server that holds up adding the witness: the leader, or a server without support for witnesses.
    waits_for: Option<u64>,
    /// The failures logged since the witness last worked. Each is logged once.
    logged: BTreeSet<String>,
    /// The result of the last separate handshake. The link itself outlives a certificate.
    tls_problem: watch::Receiver<Option<Problem>>,
}

impl WitnessTask {
    async fn run(mut self) {
        loop {
            let Err(error) = self.run_link().await;
            self.log(error.to_string());
            if self.last_heard.elapsed() >= PING_TIMEOUT {
                let node = NodeId::new(self.id);
                self.report(WitnessReport {
                    problem: Some(Problem::Unreachable { node }),
                    tls_problem: TlsFailure::of(&error).map(|it| of_failure(self.id, it)),
                    ..WitnessReport::default()
                });
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Opens the link, and uses it until it fails.
    async fn run_link(&mut self) -> io::Result<std::convert::Infallible> {
        let peers = &self.node.peers;
        let servers = peers.addresses(peers.known_ids().into_iter());
        let mut stream = self.endpoint.open(self.node.tls.as_ref(), servers).await?;
        while self.outgoing.try_recv().is_ok() {}
        let (server, opened) = (self.node.identity.id(), Instant::now());
        let mut pings = interval(Duration::from_millis(Engine::PING_MS));
        pings.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                Some(message) = self.outgoing.recv() => {
                    stream.send(&Frame::Call(message).encode(self.store(), server)).await?;
                }
                _ = pings.tick() => {
                    if self.last_heard.max(opened).elapsed() >= PING_TIMEOUT {
                        return Err(self.endpoint.timeout_error());
                    }
                    let store = self.store();
                    stream.send(&Frame::Ping { server, store }.encode(store, server)).await?;
                }
                frame = stream.receive() => {
                    let frame = frame?;
                    let store_ms = frame.store_ms();
                    match frame.open(self.store(), server) {
                        Some(Frame::Reply(reply)) => self.node.forward_witness_response(self.id, reply).await,
                        Some(Frame::Card(card)) => self.on_card(card, store_ms, &mut stream).await?,
                        _ => {}
                    }
                }
            }
        }
    }

    /// Returns the witness's store ID according to the membership, or 0, which no witness has.
    fn store(&self) -> u64 {
        let identity = &self.node.identity;
        identity
            .with_membership(|membership| membership.get(self.id).map_or(0, |member| member.store))
    }

    /// Handles the witness's answer to a ping: checks its identity, and reports its health to the node.
    async fn on_card(
        &mut self,
        card: Card,
        store_ms: Option<u64>,
        stream: &mut WitnessStream,
    ) -> io::Result<()> {
        self.last_heard = Instant::now();
        let (id, witness) = (self.id, NodeId::new(self.id));
        let (verdict, state, cluster) = self.node.identity.with_membership(|membership| {
            let state = membership.get(id).map(|member| member.standing);
            (
                Verdict::of(id, card.record, membership),
                state,
                membership.cluster(),
            )
        });
        let mut report = WitnessReport {
            writes_left: card.writes_left,
            tls_problem: *self.tls_problem.borrow(),
            ..WitnessReport::default()
        };
        let troubled = |trouble| {
            Some(Problem::Troubled {
                node: witness,
                trouble,
            })
        };
        report.problem = match verdict {
            _ if (card.record, card.writes_left) == (None, Some(0)) => {
                self.log("the board cannot use its flash: type `status` at its console".into());
                Some(Problem::RefusedBy { node: witness })
            }
            Verdict::Seated(_) if state == Some(MemberState::Member) => None,
            Verdict::Erased => {
                self.log("the witness has no record: it was erased, or this is another one".into());
                Some(Problem::MemberLostData(witness))
            }
            Verdict::Dismissed(server) => {
                self.log(format!(
                    "`recover` on node {server} has dismissed the witness"
                ));
                troubled(dismissal(server, self.node.identity.id()))
            }
            Verdict::Superseded => {
                self.log("the witness has left the membership that this node knows".into());
                troubled(SUPERSEDED)
            }
            Verdict::Foreign(seat) => {
                self.log(format!(
                    "this is witness {} of the cluster {:016x}",
                    seat.id, seat.cluster
                ));
                Some(Problem::WitnessForeign { witness })
            }
            _ => self.add(verdict, cluster, stream).await?,
        };
        if let (Verdict::Seated(_), Some(state)) = (verdict, state) {
            report.record = card.record.map(|it| it.promises());
            report.store_ms = store_ms;
            if state == MemberState::Member && !std::mem::take(&mut self.logged).is_empty() {
                info!(id, place = %self.endpoint, "the witness answers");
            }
        }
        self.report(report);
        Ok(())
    }

    /// Takes the next step toward adding the witness, if this node is the leader. Returns a problem if adding it is stuck.
    async fn add(
        &mut self,
        verdict: Verdict,
        cluster: Option<u64>,
        stream: &mut WitnessStream,
    ) -> io::Result<Option<Problem>> {
        let (role, leader) = {
            let status = self.node.status.borrow();
            (status.role, status.leader)
        };
        if let Some(Ok(ended)) = self.adding.try_join_next() {
            self.waits_for = ended.err();
        }
        let id = self.id;
        match (verdict, cluster) {
            _ if role != Role::Leader => self.waits_for = leader,
            (Verdict::Former(store), _) => stream.send(&Frame::Leave.encode(store, 0)).await?,
            (Verdict::Free, Some(cluster)) => {
                let store = RandomState::new().hash_one(()).max(1);
                stream
                    .send(&Frame::Offer(Seat { cluster, id, store }).encode(0, 0))
                    .await?;
            }
            (Verdict::Seated(store), _) if self.adding.is_empty() => {
                let (node, address) = (self.node.clone(), self.endpoint.member_address());
                self.adding.spawn(task(async move {
                    node.check_servers_reachable().await?;
                    match node
                        .change(Change::Add { id, address, store }, pending::<()>())
                        .await
                    {
                        Some(Ok(())) => info!(id, "the witness is a member"),
                        Some(Err(error)) => warn!(id, %error, "cannot add the witness"),
                        None => {}
                    }
                    Ok(())
                }));
            }
            _ => {}
        }
        let has_lasted =
            self.waiting_since.get_or_insert(self.last_heard).elapsed() >= PING_TIMEOUT;
        let node = self.waits_for.filter(|_| has_lasted).map(NodeId::new);
        Ok(node.map(|node| Problem::WitnessWaits { node }))
    }

    fn report(&self, report: WitnessReport) {
        let _ = self.node.inbox.send(Input::WitnessReport(self.id, report));
    }

    fn log(&mut self, reason: String) {
        if !self.logged.contains(&reason) {
            warn!(id = self.id, place = %self.endpoint, %reason, "cannot use the witness");
            self.logged.insert(reason);
        }
    }
}
