//! The beginning of a cluster: one node creates it, and the leader lists the stores of all members in the roster.

use std::sync::OnceLock;
use std::time::Duration;

use raftbare::{LogIndex, NodeId};
use raftbare_server::StateMachine;
use raftbare_server::custom::{Access, Inside};
use raftbare_service::engine::{Member, Standing};
use tokio::time::sleep;
use tracing::{info, warn};

use crate::client::inspect;
use crate::handlers::leader::is_settled;
use crate::protocol::{About, Status};

/// The first voters of this node's cluster, if it knows them. They tell clusters apart that have no identity yet.
#[derive(Debug, Default)]
pub(crate) struct Founders(OnceLock<Vec<u64>>);

impl Founders {
    pub(crate) fn get(&self) -> Option<&Vec<u64>> {
        self.0.get()
    }

    /// Creates a cluster of these voters, if there are any and the log is empty. Then reads the founders from the log.
    ///
    /// `is_alone`: this node is the only voter, so the service creates the cluster, after it has listened.
    pub(crate) fn begin<M: StateMachine>(
        &self,
        inside: &mut Inside<'_, M>,
        voters: &[u64],
        is_alone: bool,
    ) {
        let node = inside.engine.replica().node();
        if is_alone && node.config().voters.is_empty() {
            info!("the store is empty: this node founds a cluster, unless another one lists it");
            self.0.get_or_init(|| vec![node.id().get()]);
        } else if inside
            .engine
            .found(&voters.iter().copied().map(NodeId::new).collect::<Vec<_>>())
        {
            info!(?voters, "the store is empty: this node founds a cluster");
        }
        let log = inside.engine.replica().node().log();
        if let Some((_, first)) = log.get_position_and_config(LogIndex::new(1)) {
            self.0
                .get_or_init(|| first.voters.iter().map(|id| id.get()).collect());
        }
    }

    /// Refuses a node with other founders. A new node belongs to the first cluster that calls it as a founder.
    pub(crate) fn check(
        &self,
        (from, to): (u64, u64),
        others: &[u64],
        is_new: bool,
    ) -> Result<(), String> {
        if is_new && others.contains(&to) {
            self.0.get_or_init(|| others.to_vec());
        }
        match self.get() {
            Some(own) if own != others => Err(format!(
                "node {from} belongs to another cluster than node {to}: one was created with {others:?}, the other with {own:?}. \
                 Check --peers, and whether a node with --create-cluster has started without its volume. `status` shows \
                 both clusters: until you know which has your data, delete no data directory"
            )),
            _ => Ok(()),
        }
    }
}

/// Lists the members in the roster whenever this node leads, and returns when all are there.
///
/// The first row ends the format of versions up to 0.1.3, so it waits until all members run a later one.
pub(crate) async fn list_members<M: StateMachine + Send>(
    node: &Access<M>,
    (own_id, own): (u64, About),
) {
    let (mut logged, mut rounds) = (String::new(), 0);
    while let Some(Some(ids)) = node.visit(|it| unlisted(&it)).await {
        let mut rows = Vec::new();
        for &id in &ids {
            match row(node, id, (id == own_id).then_some(own)).await {
                Ok(row) => rows.push(row),
                Err(_) if node.has_roster() => {}
                Err(reason) => {
                    // The first nodes usually start some seconds apart.
                    rounds += 1;
                    if rounds > 25 && reason != logged {
                        warn!(
                            "the cluster keeps the format of version 0.1.3, and cannot recognise a wrong store or add a witness: {reason}"
                        );
                        logged = reason;
                    }
                    rows.clear();
                    break;
                }
            }
        }
        if !rows.is_empty() {
            node.visit(move |mut it| list(&mut it, &ids, rows)).await;
        }
        sleep(Duration::from_millis(200)).await;
    }
}

/// Returns the members that this node must list now. `None`: the roster has all.
fn unlisted<M: StateMachine>(inside: &Inside<'_, M>) -> Option<Vec<u64>> {
    let roster = inside.engine.replicated().roster();
    let members = inside
        .engine
        .replica()
        .node()
        .config()
        .unique_nodes()
        .map(NodeId::get);
    let ids: Vec<_> = members.filter(|id| roster.get(*id).is_none()).collect();
    match ids.is_empty() && roster.cluster().is_some() {
        true => None,
        false if is_settled(inside) => Some(ids),
        false => Some(Vec::new()),
    }
}

async fn row<M: StateMachine + Send>(
    node: &Access<M>,
    id: u64,
    own: Option<About>,
) -> Result<Member, String> {
    let address = node.address(id).unwrap_or_default();
    let about = match own {
        Some(own) => own,
        None => match inspect(&address).await {
            Ok((status, about)) if status.id == id && is_follower(node, &status) => {
                about.ok_or(format!("node {id} runs an old version"))?
            }
            _ => return Err(format!("node {id} does not answer")),
        },
    };
    match about.keeps_old_format && !node.has_roster() {
        true => Err(format!(
            "node {id} runs with --keep-old-format or --store redb"
        )),
        false => Ok(Member {
            id,
            address,
            store: about.store,
            standing: Standing::Member,
        }),
    }
}

fn is_follower<M: StateMachine + Send>(node: &Access<M>, other: &Status) -> bool {
    let own = node.status().borrow();
    (other.term, other.leader) == (own.term, own.leader)
}

fn list<M: StateMachine>(inside: &mut Inside<'_, M>, asked: &[u64], rows: Vec<Member>) {
    // A node of an old version can have been added meanwhile.
    if unlisted(inside).as_deref() == Some(asked) {
        info!(members = ?asked, "lists the stores of the members");
        for row in rows {
            inside.engine.list(row, inside.now_ms);
        }
    }
}
