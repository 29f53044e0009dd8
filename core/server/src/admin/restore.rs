//! [`restore`]: bootstraps a new cluster from a backup.

use std::fs;
use std::path::Path;

use raftbare::replica::{Replica, Snapshot, Stored};
use raftbare::{LogPosition, NodeId};
use raftbare_service::engine::{Member, MemberState};

use crate::admin::recover::{append_members, options};
use crate::storage::backup::read;
use crate::storage::data_dir;
#[cfg(feature = "sqlite")]
use crate::storage::database;
use crate::storage::log::Payload;
use crate::storage::log::{LogStore, Store as _, StoreError};
use crate::storage::markers;
use crate::storage::open::{STORE, owner};
use crate::{Stop, StopKind};

/// Creates the store of node `id` from a [backup](crate::Service::backup), as the only member of a new cluster.
///
/// The data directory must not contain a store yet. Afterwards, start the node, and add others with
/// [`Builder::join`](crate::Builder::join). The nodes of the old cluster are refused, whatever their node IDs. The node does
/// not start if its [`SERVICE_NAME`](crate::StateMachine::SERVICE_NAME) differs from the backup's. If its binary is
/// older than the backup, it reports [`Problem::Outdated`](crate::Problem::Outdated) with the version that it needs.
///
/// ```no_run
/// # use raftbare_server::{Context, Service, StateMachine, Stop, restore};
/// # #[derive(Default, serde::Serialize, serde::Deserialize)]
/// # struct Counter(i64);
/// # impl StateMachine for Counter {
/// #     type Command = i64;
/// #     type Answer = i64;
/// #     fn apply(&mut self, add: i64, _: &Context) -> i64 { self.0 += add; self.0 }
/// # }
/// # async fn run() -> Result<(), Stop> {
/// restore("counter.backup", 1, "counter-data")?;
/// let counter = Service::<Counter>::builder(1, "counter-data")
///     .first_nodes([(1, "alpha:7100")])
///     .trusted_network(true)
///     .start()
///     .await?;
/// # Ok(())
/// # }
/// ```
///
/// With the feature `sqlite`, `file` can also be the `state.sqlite` of a node that was shut down. The file of a running or
/// crashed node is refused, because it may lack acknowledged writes.
///
/// An edited SQLite backup is refused if it has a deferred foreign key, or a trigger or an index on a `raftbare` table. For any
/// other difference from `SCHEMA`, the node logs a warning when it starts. Edits are not checked against foreign keys.
#[doc(alias = "snapshot_restore")]
pub fn restore(file: impl AsRef<Path>, id: u64, data_dir: impl AsRef<Path>) -> Result<(), Stop> {
    let file = file.as_ref();
    #[cfg(feature = "sqlite")]
    if database::files::is_unsealed(file).map_err(|error| cannot(file, Stop::of_file(error)))? {
        return Err(cannot(
            file,
            Stop::store(StopKind::InvalidSettings, UNSEALED),
        ));
    }
    restore_any(file, id, data_dir.as_ref()).map_err(|stop| cannot(file, stop))
}

#[cfg(feature = "sqlite")]
const UNSEALED: &str = "it is the database of a node that is running or was not shut down, so it may lack acknowledged writes \
     that are only in that node's log or WAL. To keep them, start that node in its own data directory (after `recover`, if \
     the other members are lost), and take a backup. To accept their loss, call `restore_unsealed`. If no node has made \
     the file, use `import`";

/// As [`restore`], but also accepts the `state.sqlite` of a node that has crashed. Needs the feature `sqlite`.
///
/// **Acknowledged writes that were only in the log of that node are lost**, and so are those in `state.sqlite-wal` unless
/// that file is beside the database. If you still have the node's data directory, [`recover`](crate::recover) keeps them.
#[cfg(feature = "sqlite")]
pub fn restore_unsealed(
    file: impl AsRef<Path>,
    id: u64,
    data_dir: impl AsRef<Path>,
) -> Result<(), Stop> {
    let file = file.as_ref();
    restore_any(file, id, data_dir.as_ref()).map_err(|stop| cannot(file, stop))
}

fn cannot(file: &Path, stop: Stop) -> Stop {
    let file = file.display();
    stop.map_text(|it| format!("cannot restore the backup {file}: {it}"))
}

fn restore_any(file: &Path, id: u64, data_dir: &Path) -> Result<(), Stop> {
    restore_into(file, data_dir, id)
}

pub(crate) fn check_no_store(path: &Path) -> Result<(), Stop> {
    if fs::symlink_metadata(path).is_ok() {
        let path = path.display();
        let reason = format!("there is a store already, {path}: choose an empty data directory");
        return Err(Stop::store(StopKind::InvalidSettings, reason));
    }
    Ok(())
}

/// Creates the store of node `id` in the data directory.
pub(crate) fn restore_into(file: &Path, data_dir: &Path, id: u64) -> Result<(), Stop> {
    let (path, owner) = (&data_dir.join(STORE), owner(id));
    check_no_store(path)?;
    let unfinished = LogStore::unfinished(path);
    #[cfg(feature = "sqlite")]
    if database::is_sqlite_file(file) {
        return make_with_database(data_dir, path, owner, || database::restore(file, data_dir));
    }
    let bytes = fs::read(file).map_err(Stop::of_file)?;
    let (position, state, service) = read(&bytes)?;
    data_dir::check_name(data_dir)?;
    data_dir::create(data_dir).map_err(Stop::of_file)?;
    let made = LogStore::make(path, owner, |store| {
        markers::write(&unfinished, service)?;
        fill(store, id, position, state)
    });
    made.map_err(StoreError::into_stop)
}

/// Creates the store at `path` for the database that `create` puts into the data directory. `create` runs under the lock.
#[cfg(feature = "sqlite")]
pub(crate) fn make_with_database(
    data_dir: &Path,
    path: &Path,
    owner: crate::storage::log::Owner,
    create: impl FnOnce() -> Result<database::Restored, StoreError>,
) -> Result<(), Stop> {
    let (id, unfinished) = (owner.id.get(), LogStore::unfinished(path));
    data_dir::check_name(data_dir)?;
    data_dir::create(data_dir).map_err(Stop::of_file)?;
    let made = LogStore::make(path, owner, |store| {
        let restored = create()?;
        markers::mark_database(&unfinished)?;
        markers::write(&unfinished, &restored.service)?;
        fill(store, id, restored.position, &restored.marker)
    });
    made.map_err(StoreError::into_stop)
}

/// Initializes a new store with this state as its snapshot, and node `id` as the only member.
fn fill(
    store: &mut LogStore,
    id: u64,
    position: LogPosition,
    state: &[u8],
) -> Result<(), StoreError> {
    let node = NodeId::new(id);
    let snapshot = Snapshot::for_new_cluster(position, node, state);
    store.save_own_snapshot(state)?;
    store.copy([], Some(&snapshot))?;
    let mut stored = Stored::<Payload>::default();
    stored.current_term = position.term;
    stored.snapshot = Some(snapshot);
    let replica = Replica::recover(node, options(), stored, &[]);
    // The cluster ID is the store ID of the first member.
    let own = Member {
        id,
        address: String::new(),
        store: store.identity(),
        standing: MemberState::Member,
    };
    append_members(replica.map_err(StoreError::damaged)?, [own], store)
}
