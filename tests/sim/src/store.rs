//! Tests your store for a [`Replica`](raftbare::replica::Replica) with one call: [`check_store`].
//!
//! ```
//! use std::cell::RefCell;
//! use std::collections::BTreeMap;
//! use std::rc::Rc;
//!
//! use raftbare::replica::{Batch, Change, Stored};
//! use raftbare_sim::{StoreFunctions, check_store};
//!
//! type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;
//!
//! /// Stands for a directory: it outlives the process.
//! #[derive(Default)]
//! struct Disk {
//!     rows: BTreeMap<u64, Vec<u8>>,
//!     /// By the index of their position.
//!     snapshots: BTreeMap<u64, Vec<u8>>,
//! }
//!
//! fn save(disk: &mut Disk, batch: &Batch<[u8; 8]>) -> Result<()> {
//!     if let Some(chunk) = batch.chunk() {
//!         let index = chunk.snapshot().position().index.get();
//!         let file = disk.snapshots.entry(index).or_default();
//!         file.truncate(chunk.offset().try_into()?);
//!         file.extend(chunk.bytes());
//!     }
//!     for change in batch.changes() {
//!         match change {
//!             Change::Remove(keys) => disk.rows.retain(|key, _| !keys.contains(key)),
//!             Change::Put(key, value) => {
//!                 let mut bytes = Vec::new();
//!                 value.encode(&mut bytes)?;
//!                 disk.rows.insert(key, bytes);
//!             }
//!         }
//!     }
//!     if let Some(current) = batch.snapshot() {
//!         disk.snapshots.retain(|&index, _| index >= current.position().index.get());
//!     }
//!     Ok(())
//! }
//!
//! fn load(disk: &Disk) -> Result<Stored<[u8; 8]>> {
//!     let mut stored = Stored::default();
//!     for (&key, value) in &disk.rows {
//!         stored.load(key, value)?;
//!     }
//!     Ok(stored)
//! }
//!
//! let mut disks = BTreeMap::<String, Rc<RefCell<Disk>>>::new();
//! check_store(StoreFunctions {
//!     open: &mut |name| Ok(disks.entry(name.to_owned()).or_default().clone()),
//!     save: |disk, batch| save(&mut disk.borrow_mut(), batch),
//!     load: |disk| load(&disk.borrow()),
//!     write_snapshot: |disk, position, bytes| {
//!         disk.borrow_mut().snapshots.insert(position.index.get(), bytes.to_vec());
//!         Ok(())
//!     },
//!     read_snapshot: |disk, snapshot| {
//!         let bytes = disk.borrow().snapshots.get(&snapshot.position().index.get()).cloned();
//!         Ok(bytes.ok_or("no such snapshot")?)
//!     },
//!     command: u64::to_le_bytes,
//! })?;
//! # Ok::<(), raftbare_sim::store::StoreFailure>(())
//! ```

use alloc::format;
use core::fmt::Display;

use raftbare::LogIndex;
use raftbare::replica::Payload;

mod cluster;
mod failure;
mod functions;
mod model;
mod scenarios;
mod subject;

pub use failure::StoreFailure;
pub use functions::StoreFunctions;

use crate::random::Random;
use cluster::{Cluster, Restarts};
use functions::SyncState;
use scenarios::Scenario;
use subject::StoreUnderTest;

/// The number of runs with random steps.
const SEEDS: u64 = 12;

/// Checks that your store returns what a [`Replica`](raftbare::replica::Replica) has given it. The [module](self) has an example.
///
/// A node with your store goes through votes, appends, truncations, its own snapshots, and snapshots that arrive in chunks. Each
/// scenario is repeated with a restart after each of its writes, and random steps then combine them. After a restart, the term,
/// the vote, the log, the commands and the snapshot must be as they were stored. That takes about 100 stores and 1,200 writes, and
/// is the same in each run.
///
/// The check cannot see whether you sync your writes, whether a batch is atomic in a power failure, or whether you free the
/// space of compacted entries and old snapshots.
///
/// # Errors
///
/// Returns what the store has lost, or the error of one of your functions, with the writes that came before.
pub fn check_store<S, P: Payload, E: Display>(
    mut functions: StoreFunctions<'_, S, P, E>,
) -> Result<(), StoreFailure> {
    check(&mut functions, None, scenarios::all())
}

/// Like [`check_store`], for a runtime with a state on disk, which calls [`compact_log`](raftbare::replica::Replica::compact_log).
///
/// Batches then name [markers](raftbare::replica::Snapshot::is_marker), which have no bytes. `write_snapshot` is called only when a
/// follower needs a copy, also at the position of the marker. `sync_state` durably stores an applied index, which `load` must return
/// as [`Stored::applied`](raftbare::replica::Stored::applied).
///
/// # Errors
///
/// As for [`check_store`].
pub fn check_store_on_disk<S, P: Payload, E: Display>(
    mut functions: StoreFunctions<'_, S, P, E>,
    sync_state: fn(&mut S, LogIndex) -> Result<(), E>,
) -> Result<(), StoreFailure> {
    let scenarios = scenarios::all().into_iter().chain([scenarios::on_disk()]);
    check(&mut functions, Some(sync_state), scenarios)
}

fn check<S, P: Payload, E: Display>(
    functions: &mut StoreFunctions<'_, S, P, E>,
    sync_state: Option<SyncState<S, E>>,
    scenarios: impl IntoIterator<Item = Scenario<S, P, E>>,
) -> Result<(), StoreFailure> {
    for scenario in scenarios {
        restart_at_each_write(functions, sync_state, &scenario)?;
    }
    for seed in 0..SEEDS {
        let mut subject = StoreUnderTest::new(functions, sync_state, format!("random-{seed}"));
        let restarts = Restarts::AtRandom(Random::new(!seed));
        let play = |cluster: &mut _| scenarios::random_steps(cluster, seed);
        if let Err(what) = Cluster::run(&mut subject, restarts, play) {
            return Err(subject.into_failure(what));
        }
    }
    Ok(())
}

/// Plays a scenario once for each of its writes, with a restart after that write.
fn restart_at_each_write<S, P: Payload, E: Display>(
    functions: &mut StoreFunctions<'_, S, P, E>,
    sync_state: Option<SyncState<S, E>>,
    scenario: &Scenario<S, P, E>,
) -> Result<(), StoreFailure> {
    // A loss is noticed at the next restart. The run with the fewest writes has restarted right after the faulty write.
    let mut earliest: Option<StoreFailure> = None;
    for write in 1.. {
        let mut subject =
            StoreUnderTest::new(functions, sync_state, format!("{}-{write}", scenario.name));
        let result = Cluster::run(&mut subject, Restarts::AfterWrite(write), scenario.play);
        let writes = subject.history().writes();
        if let Err(what) = result
            && earliest
                .as_ref()
                .is_none_or(|other| writes < other.writes())
        {
            earliest = Some(subject.into_failure(what));
        }
        // This run had no restart before its end, and neither would the next.
        if writes < write {
            break;
        }
    }
    earliest.map_or(Ok(()), Err)
}
