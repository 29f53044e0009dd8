//! [`Line`]: the task that carries the messages of one witness, monitors its health, and adds it to the cluster.

use std::collections::BTreeSet;
use std::future::pending;
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use raftbare::NodeId;
use raftbare_service::StateMachine;
use raftbare_service::engine::{Change, Standing};
use raftbare_service::witness::{Card, Engine, Frame, Seat};
use tokio::sync::mpsc::Receiver;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval, sleep};
use tracing::{info, warn};

use crate::cluster::witness_links::{
    Place, RECOVERED_ELSEWHERE, RECOVERY_UNFINISHED, SUPERSEDED, Seen, Spawn, Verdict, Wire,
};
use crate::inbox::Input;
use crate::rpc::connection::Connections;
use crate::util::tasks::task;
use crate::{Problem, Role};

/// A witness that answers no ping for this long is unreachable, and its link is reopened.
const SILENCE: Duration = Duration::from_secs(3);
const PAUSE: Duration = Duration::from_millis(100);

/// Returns the function that spawns witness tasks on the network thread.
pub(crate) fn spawner<M: StateMachine + Send>(node: Connections<M>) -> Spawn {
    Arc::new(move |id, place, calls| {
        let line = Line {
            node: node.clone(),
            id,
            place,
            calls,
            heard: Instant::now(),
            waiting_since: None,
            adding: JoinSet::new(),
            waits_for: None,
            logged: BTreeSet::new(),
        };
        let runtime = node.peers.links.runtime();
        runtime.spawn(task(line.run())).abort_handle()
    })
}

struct Line<M> {
    node: Connections<M>,
    id: u64,
    place: Place,
    /// Raft messages from the node to the witness.
    calls: Receiver<Vec<u8>>,
    /// When the witness last answered a ping.
    heard: Instant,
    /// When the witness first answered without being a member.
    waiting_since: Option<Instant>,
    /// The attempt to add the witness, if one is running. Its error is the ID of a server that may not support witnesses.
    adding: JoinSet<Result<(), u64>>,
    /// The server that holds up adding the witness: the leader, or a server without support for witnesses.
    waits_for: Option<u64>,
    /// The failures logged since the witness last worked. Each is logged once.
    logged: BTreeSet<String>,
}

impl<M: StateMachine + Send> Line<M> {
    async fn run(mut self) {
        loop {
            let Err(error) = self.talk().await;
            self.log(error.to_string());
            if self.heard.elapsed() >= SILENCE {
                let node = NodeId::new(self.id);
                self.report(Seen {
                    problem: Some(Problem::Unreachable { node }),
                    ..Seen::default()
                });
            }
            sleep(PAUSE).await;
        }
    }

    /// Opens the link, and uses it until it fails.
    async fn talk(&mut self) -> io::Result<std::convert::Infallible> {
        let mut wire = self.place.open(self.node.tls.as_ref()).await?;
        while self.calls.try_recv().is_ok() {}
        let (server, opened) = (self.node.identity.id(), Instant::now());
        let mut pings = interval(Duration::from_millis(Engine::PING_MS));
        pings.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                Some(call) = self.calls.recv() => {
                    wire.send(&Frame::Call(call).encode(self.store(), server)).await?;
                }
                _ = pings.tick() => {
                    if self.heard.max(opened).elapsed() >= SILENCE {
                        return Err(self.place.silence());
                    }
                    let store = self.store();
                    wire.send(&Frame::Ping { server, store }.encode(store, server)).await?;
                }
                frame = wire.receive() => match frame?.open(self.store(), server) {
                    Some(Frame::Reply(reply)) => self.node.pass_on(self.id, reply).await,
                    Some(Frame::Card(card)) => self.take_card(card, &mut wire).await?,
                    _ => {}
                },
            }
        }
    }

    /// Returns the witness's store ID according to the membership, or 0, which no witness has.
    fn store(&self) -> u64 {
        let identity = &self.node.identity;
        identity.with_roster(|it| it.get(self.id).map_or(0, |it| it.store))
    }

    /// Handles the witness's answer to a ping: checks its identity, and reports its health to the node.
    async fn take_card(&mut self, card: Card, wire: &mut Wire) -> io::Result<()> {
        self.heard = Instant::now();
        let (id, witness) = (self.id, NodeId::new(self.id));
        let (verdict, standing, cluster) = self.node.identity.with_roster(|roster| {
            let standing = roster.get(id).map(|it| it.standing);
            (
                Verdict::of(id, card.record, roster),
                standing,
                roster.cluster(),
            )
        });
        let mut seen = Seen {
            writes_left: card.writes_left,
            ..Seen::default()
        };
        let troubled = |trouble| {
            Some(Problem::Troubled {
                node: witness,
                trouble,
            })
        };
        seen.problem = match verdict {
            _ if (card.record, card.writes_left) == (None, Some(0)) => {
                self.log("the board cannot use its flash: type `status` at its console".into());
                Some(Problem::RefusedBy { node: witness })
            }
            Verdict::Seated(_) if standing == Some(Standing::Member) => None,
            Verdict::Erased => {
                self.log("the witness has no record: it was erased, or this is another one".into());
                Some(Problem::MemberLostData(witness))
            }
            Verdict::Dismissed(server) => {
                self.log(format!(
                    "`recover` on node {server} has dismissed the witness"
                ));
                match server == self.node.identity.id() {
                    true => troubled(RECOVERY_UNFINISHED),
                    false => troubled(RECOVERED_ELSEWHERE),
                }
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
            _ => self.add(verdict, cluster, wire).await?,
        };
        if let (Verdict::Seated(_), Some(standing)) = (verdict, standing) {
            seen.record = card.record.map(|it| it.promises());
            if standing == Standing::Member && !std::mem::take(&mut self.logged).is_empty() {
                info!(id, place = %self.place, "the witness answers");
            }
        }
        self.report(seen);
        Ok(())
    }

    /// Takes the next step toward adding the witness, if this node is the leader. Returns a problem if adding it is stuck.
    async fn add(
        &mut self,
        verdict: Verdict,
        cluster: Option<u64>,
        wire: &mut Wire,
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
            (Verdict::Former(store), _) => wire.send(&Frame::Leave.encode(store, 0)).await?,
            (Verdict::Free, Some(cluster)) => {
                let store = RandomState::new().hash_one(()).max(1);
                wire.send(&Frame::Offer(Seat { cluster, id, store }).encode(0, 0))
                    .await?;
            }
            (Verdict::Seated(store), _) if self.adding.is_empty() => {
                let (node, address) = (self.node.clone(), self.place.for_roster());
                self.adding.spawn(task(async move {
                    node.check_servers().await?;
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
        let has_lasted = self.waiting_since.get_or_insert(self.heard).elapsed() >= SILENCE;
        let node = self.waits_for.filter(|_| has_lasted).map(NodeId::new);
        Ok(node.map(|node| Problem::WitnessWaits { node }))
    }

    fn report(&self, seen: Seen) {
        let _ = self.node.inbox.send(Input::Witnessed(self.id, seen));
    }

    fn log(&mut self, reason: String) {
        if !self.logged.contains(&reason) {
            warn!(id = self.id, place = %self.place, %reason, "cannot use the witness");
            self.logged.insert(reason);
        }
    }
}
