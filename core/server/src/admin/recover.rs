//! [`recover`]: continues with one surviving node after a permanent quorum loss.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use raftbare::NodeId;
use raftbare::replica::{Replica, ReplicaOptions, Snapshot, Stored, StoredError};
use raftbare_service::engine::{Member, MemberState, Membership, member_entry, membership_in_log};

#[cfg(feature = "ctl")]
mod inspect;

use crate::cluster::last_copy;
use crate::cluster::witness_links::{WitnessEndpoint, is_of_cluster};
use crate::net::handshake::{Details, Hello, dial};
use crate::net::tls::Tls;
use crate::storage::data_dir;
use crate::storage::log::Payload;
use crate::storage::log::{LogStore, Store, StoreError};
use crate::storage::open::{MAX_MEMBERSHIP, STORE, failure, open};
use crate::{Stop, StopKind};

/// Makes node `id` the only member of its cluster, after a majority of the nodes is permanently lost.
///
/// **Writes that only the lost nodes had are gone**, even if they were acknowledged. So do this only if the lost nodes
/// cannot be repaired:
///
/// 1. Stop all surviving nodes.
/// 2. If several have survived, choose the node with the highest [`last_entry`].
/// 3. Call this function for that node. `others` are the node IDs of all other members, whether lost or stopped. If an ID is
///    missing or superfluous, nothing changes, and the error names the ID.
/// 4. Start the node, and add new nodes with [`Builder::join`](crate::Builder::join).
///
/// This is also how you keep the writes of a node that has stopped with [`StopKind::LastCopy`], even if its log is older.
///
/// The other members can never come back: a former member that reaches the cluster is refused, and stops. Keep them off, because
/// a member that this node has never known is not refused. For a cluster with a witness, use
/// [`Builder::recover`](crate::Builder::recover).
///
/// ```no_run
/// # use raftbare_server::{Context, Service, StateMachine, Stop, recover};
/// # #[derive(Default, serde::Serialize, serde::Deserialize)]
/// # struct Counter(i64);
/// # impl StateMachine for Counter {
/// #     type Command = i64;
/// #     type Answer = i64;
/// #     fn apply(&mut self, add: i64, _: &Context) -> i64 { self.0 += add; self.0 }
/// # }
/// # async fn run() -> Result<(), Stop> {
/// recover(1, "counter-data", &[2, 3])?;
/// let counter = Service::<Counter>::builder(1, "counter-data")
///     .address("alpha:7100")
///     .start()
///     .await?;
/// # Ok(())
/// # }
/// ```
#[doc(alias("force_new_cluster", "unsafe_recovery", "quorum_loss"))]
pub fn recover(id: u64, data_dir: impl AsRef<Path>, others: &[u64]) -> Result<(), Stop> {
    let recovery = Recovery::prepare(id, data_dir.as_ref(), others)?;
    match recovery.witnesses.first() {
        None => recovery.finish(),
        Some(witness) => Err(Stop::usage(format!(
            "another server could go on with witness {}: call `Builder::recover`, which makes the witness leave first",
            witness.id
        ))),
    }
}

/// As [`recover`], for a cluster whose witness is lost, too.
///
/// **Make sure that the other servers and the witness stay off.** If they are only partitioned from this node, they keep
/// running, and you have a split brain. If the witness responds, use [`Builder::recover`](crate::Builder::recover).
pub fn recover_without_witness(
    id: u64,
    data_dir: impl AsRef<Path>,
    others: &[u64],
) -> Result<(), Stop> {
    Recovery::prepare(id, data_dir.as_ref(), others)?.finish()
}

/// A recovery that is validated, but has written nothing yet.
pub(crate) struct Recovery {
    store: LogStore,
    replica: Replica<Payload>,
    /// The members that the recovery removes, including the witnesses.
    removed: Vec<Member>,
    /// The witnesses that must be dismissed first, to fence the other servers.
    witnesses: Vec<Member>,
    membership: Membership,
    /// The marker of a node that has stopped because the others lack its writes. Their newer logs then do not count.
    pub(crate) last_copy: Option<PathBuf>,
}

impl Recovery {
    pub(crate) fn prepare(id: u64, data_dir: &Path, others: &[u64]) -> Result<Self, Stop> {
        let (store, stored) = open_existing(id, data_dir)?;
        #[cfg(feature = "sqlite")]
        if crate::storage::markers::has_database(&data_dir.join(STORE)) {
            crate::storage::database::check_recovery(data_dir, &stored)
                .map_err(|it| cannot(id, it.into_stop()))?;
        }
        let len = stored.snapshot.as_ref().map_or(0, Snapshot::len);
        let len = usize::try_from(len)
            .unwrap_or(usize::MAX)
            .min(MAX_MEMBERSHIP);
        let snapshot = store.snapshot().and_then(|mut it| it.read(0, len));
        let snapshot = snapshot.map_err(|it| cannot(id, it.into_stop()))?;
        let other_ids: Vec<_> = others.iter().copied().map(NodeId::new).collect();
        let replica = Replica::recover(NodeId::new(id), options(), stored, &other_ids);
        let replica = replica.map_err(|error| {
            let kind = match error {
                StoredError::MemberNotLost(_) | StoredError::NoMember(_) => {
                    StopKind::InvalidSettings
                }
                _ => StopKind::Damaged,
            };
            cannot(id, Stop::store(kind, error.to_string()).with_source(error))
        })?;
        let membership = membership_in_log(&replica, &snapshot);
        // A server that was down can have a witness in its membership, but not yet in its Raft configuration.
        let witnesses = membership
            .members()
            .iter()
            .filter(|it| it.witness_address().is_some());
        let witnesses: Vec<_> = witnesses.cloned().collect();
        let ids = others
            .iter()
            .copied()
            .chain(witnesses.iter().map(|it| it.id));
        let removed = BTreeSet::from_iter(ids).into_iter().map(|id| Member {
            id,
            address: String::new(),
            store: membership.get(id).map_or(0, |member| member.store),
            standing: MemberState::Removed,
        });
        Ok(Self {
            removed: removed.collect(),
            last_copy: last_copy::marker(&data_dir.join(STORE)),
            membership,
            store,
            replica,
            witnesses,
        })
    }

    /// Fails if a running server no longer lists this node. The witness cannot detect that, because it stores no membership.
    pub(crate) async fn check_membership(&self, tls: Option<&Tls>) -> Result<(), Stop> {
        let own = self.replica.node().id().get();
        let members = self.membership.members().iter();
        for server in members.filter(|it| it.id != own && it.witness_address().is_none()) {
            let dialed = dial(&server.address, &Hello::Witness, &Details::default(), tls).await;
            if let Ok((_, Ok(peer), details)) = dialed
                && peer.store == server.store
                && details.nodes.contains_key(&peer.id)
                && !details.nodes.contains_key(&own)
            {
                let id = peer.id;
                return Err(Stop::failed(
                    StopKind::Removed,
                    format!(
                        "node {own} cannot be recovered: node {id} is running and does not list it as a member. It was removed, \
                         or its cluster was already recovered on node {id}. Continue with node {id}, and keep the data \
                         directory of this node. If node {id} is the one that is out of date, stop it and repeat this"
                    ),
                ));
            }
        }
        Ok(())
    }

    /// Makes each witness persist that this node has dismissed it. `endpoints` override the addresses in the membership.
    pub(crate) async fn dismiss_witnesses(
        &self,
        endpoints: &BTreeMap<u64, WitnessEndpoint>,
        tls: Option<&Tls>,
        remedy: &str,
    ) -> Result<(), Stop> {
        let own = self.replica.node().id().get();
        for witness in &self.witnesses {
            let id = witness.id;
            let listed =
                WitnessEndpoint::from_member_address(witness.witness_address().unwrap_or_default());
            let endpoint = endpoints.get(&id).unwrap_or(&listed);
            let has_not_left = |stop: Stop| {
                stop.map_text(|reason| format!(
                    "witness {id} has not left the cluster, so nothing is recovered: {reason}. If the witness and the \
                     other servers stay off forever, {remedy}"
                ))
            };
            let record = endpoint.dismiss((witness.store, own), tls).await;
            let (kind, reason) = match record.map_err(|error| has_not_left(Stop::of_peer(error)))? {
                Some(record) if record.seat.store == witness.store => match record.dismissed_by() {
                    Some(other) if other != own => (
                        StopKind::Removed,
                        format!(
                            "its cluster was already recovered on node {other}, which has dismissed witness {id}. Continue \
                             with node {other}, and keep the data directory of this node"
                        ),
                    ),
                    _ => continue,
                },
                Some(record) if is_of_cluster(record.seat, &self.membership) => (
                    StopKind::Unreachable,
                    format!(
                        "witness {} of the same cluster answers in place of witness {id}. Either the device or address is \
                         wrong, or another server has replaced the witness or was already recovered. Check the other \
                         servers, and keep the data directory of this node",
                        record.seat.id
                    ),
                ),
                _ => {
                    let text = "another witness answers, or it was erased";
                    return Err(has_not_left(Stop::failed(StopKind::Unreachable, text)));
                }
            };
            return Err(Stop::failed(
                kind,
                format!("node {own} cannot be recovered: {reason}"),
            ));
        }
        Ok(())
    }

    pub(crate) fn finish(mut self) -> Result<(), Stop> {
        let id = self.replica.node().id().get();
        append_members(self.replica, self.removed, &mut self.store)
            .map_err(|error| cannot(id, error.into_stop()))?;
        // The marker goes last, so that a crash leaves no member of the old cluster without it.
        if let Some(marker) = self.last_copy {
            fs::remove_file(&marker).map_err(failure)?;
            data_dir::sync_name(&marker).map_err(failure)?;
        }
        Ok(())
    }
}

fn cannot(id: u64, stop: Stop) -> Stop {
    stop.map_text(|it| format!("node {id} cannot be recovered: {it}"))
}

/// Returns the term and the index of the last entry in the log of a stopped node.
///
/// The greatest pair marks the most up-to-date log: compare terms first, then indexes. See [`recover`].
#[doc(alias("last_log_id", "last_index"))]
pub fn last_entry(id: u64, data_dir: impl AsRef<Path>) -> Result<(u64, u64), Stop> {
    let (_, stored) = open_existing(id, data_dir.as_ref())?;
    let last = stored.last_position();
    Ok((last.term.get(), last.index.get()))
}

fn open_existing(id: u64, data_dir: &Path) -> Result<(LogStore, Stored<Payload>), Stop> {
    let path = data_dir.join(STORE);
    if fs::symlink_metadata(&path).is_err() {
        let path = path.display();
        let text = format!("there is no store {path}: choose the data directory of node {id}");
        return Err(Stop::usage(text).with_kind(StopKind::MissingData));
    }
    open(id, data_dir)
}

/// Returns the options for an offline replica. It needs no limit on uncommitted entries, because it only works on its own
/// log.
pub(crate) fn options() -> ReplicaOptions {
    let mut options = ReplicaOptions::default();
    options.max_uncommitted = u64::MAX;
    options
}

/// Appends a membership entry for each of `members` to the log of a replica that is the only voter, and persists the result.
pub(crate) fn append_members(
    mut replica: Replica<Payload>,
    members: impl IntoIterator<Item = Member>,
    store: &mut dyn Store,
) -> Result<(), StoreError> {
    for member in members {
        let entry = member_entry(member).map_err(|error| StoreError::other(error.to_string()))?;
        let refused = replica.propose(entry.into()).err();
        if let Some(refused) = refused {
            return Err(StoreError::other(refused.reason.to_string()));
        }
    }
    // The first batch holds all changes, so they are atomic across a crash.
    while let Some(batch) = replica.next_batch() {
        store.save(&batch)?;
        replica.persisted(batch).for_each(drop);
    }
    Ok(())
}
