//! [`recover`]: goes on with one node of a cluster that has lost its majority.

use std::fs;
use std::path::Path;

use raftbare::NodeId;
use raftbare::replica::{Replica, ReplicaOptions, Snapshot, Stored};
use raftbare_service::engine::{Member, Standing, entry_of, roster_in_log};

use crate::Stop;
use crate::internal::store::Payload;
use crate::internal::store::{LogStore, Store as _, StoreError};
use crate::opening::{MAX_ROSTER, STORE, open};

/// Makes node `id` the only member of its cluster, because a majority of the nodes is lost forever.
///
/// **Writes that only the lost nodes had are gone**, even if they were acknowledged. So do this only if the lost nodes
/// cannot be repaired:
///
/// 1. Stop all nodes that are left.
/// 2. If several are left, take the one with the highest [`last_entry`].
/// 3. Call this for that node. `others` are the numbers of all other members: the lost ones, and those that you have
///    stopped. If one is missing or too many, nothing changes, and the error names it.
/// 4. Start the node, and add new ones with [`Builder::join`](crate::Builder::join).
///
/// The other members can never come back: when one of them reaches the cluster, it is refused, and stops.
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
pub fn recover(id: u64, folder: impl AsRef<Path>, others: &[u64]) -> Result<(), Stop> {
    let (mut store, stored) = open_existing(id, folder.as_ref())?;
    let cannot = |error: &dyn std::fmt::Display| {
        Stop::store(format!("node {id} cannot be recovered: {error}"))
    };
    let len = stored.snapshot.as_ref().map_or(0, Snapshot::len);
    let len = usize::try_from(len).unwrap_or(usize::MAX).min(MAX_ROSTER);
    let snapshot = store.snapshot().and_then(|mut it| it.read(0, len));
    let snapshot = snapshot.map_err(|it| cannot(&it))?;
    let numbers: Vec<_> = others.iter().copied().map(NodeId::new).collect();
    let replica = Replica::recover(NodeId::new(id), options(), stored, &numbers);
    let replica = replica.map_err(|error| cannot(&error))?;
    let roster = roster_in_log(&replica, &snapshot);
    let removed = others.iter().map(|&id| Member {
        id,
        address: String::new(),
        store: roster.get(id).map_or(0, |it| it.store),
        standing: Standing::Removed,
    });
    lead_alone(replica, removed, &mut store).map_err(|error| cannot(&error))
}

/// Returns the term and the index of the last entry in the log of a stopped node.
///
/// The node with the highest term has the newest log, and among several the one with the highest index. See [`recover`].
pub fn last_entry(id: u64, folder: impl AsRef<Path>) -> Result<(u64, u64), Stop> {
    let (_, stored) = open_existing(id, folder.as_ref())?;
    let last = stored.last_position();
    Ok((last.term.get(), last.index.get()))
}

fn open_existing(id: u64, folder: &Path) -> Result<(LogStore, Stored<Payload>), Stop> {
    let path = folder.join(STORE);
    if fs::symlink_metadata(&path).is_err() {
        let path = path.display();
        let text = format!("there is no store {path}: choose the folder of node {id}");
        return Err(Stop::usage(text));
    }
    open(id, folder)
}

/// Options for a replica that has no limits, because it works through its own log only.
pub(crate) fn options() -> ReplicaOptions {
    let mut options = ReplicaOptions::default();
    options.max_uncommitted = u64::MAX;
    options
}

/// Lets a replica that is the only member say this of nodes in its log, and stores all of its batches.
pub(crate) fn lead_alone(
    mut replica: Replica<Payload>,
    members: impl IntoIterator<Item = Member>,
    store: &mut LogStore,
) -> Result<(), StoreError> {
    for member in members {
        let entry = entry_of(member).map_err(|error| StoreError::other(error.to_string()))?;
        let refused = replica.propose(entry.into()).err();
        if let Some(refused) = refused {
            return Err(StoreError::other(refused.reason.to_string()));
        }
    }
    // The first batch has all of it: after a crash, nothing or everything has changed.
    while let Some(batch) = replica.next_batch() {
        store.save(&batch)?;
        replica.persisted(batch).for_each(drop);
    }
    Ok(())
}
