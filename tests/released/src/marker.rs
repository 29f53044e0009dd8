//! Describes the store of a `Replica` whose state is on disk, so that a marker stands for its snapshot.

use std::collections::BTreeMap;

use anyhow::{Result, bail};
use raftbare::replica::{Batch, Change, Replica, ReplicaOptions, Snapshot, Start, Stored};
use raftbare::{LogIndex, NodeId};
use serde::{Deserialize, Serialize};

use crate::cluster::{Cluster, Service};
use crate::text;

/// The only voter.
pub const ID: NodeId = NodeId::new(1);

/// The rows of the log, and the last index that the state contains.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Disk {
    rows: BTreeMap<u64, Vec<u8>>,
    pub applied: u64,
}

impl Disk {
    /// Reads the rows.
    pub fn stored(&self) -> Result<Stored<Vec<u8>>> {
        let mut stored = Stored::default();
        for (&key, row) in &self.rows {
            stored.load(key, row)?;
        }
        Ok(stored)
    }
}

impl Service<Vec<u8>> for Disk {
    fn save(&mut self, batch: &Batch<Vec<u8>>) -> Result<()> {
        for change in batch.changes() {
            match change {
                Change::Remove(keys) => self.rows.retain(|key, _| !keys.contains(key)),
                Change::Put(key, value) => {
                    let mut row = Vec::new();
                    value.encode(&mut row)?;
                    self.rows.insert(key, row);
                }
            }
        }
        Ok(())
    }

    fn load(&mut self, snapshot: &Snapshot) -> Result<()> {
        bail!("loading {snapshot} would empty the state")
    }

    fn apply(&mut self, index: u64, _: &Vec<u8>) -> Result<()> {
        self.applied = index;
        Ok(())
    }
}

/// Describes the [`Disk`] that this JSON encodes, and checks that its replica makes progress.
pub fn describe(json: &[u8]) -> Result<String> {
    let disk: Disk = serde_json::from_slice(json)?;
    let mut stored = disk.stored()?;
    let options = ReplicaOptions::default();
    let refusal = Replica::restart(ID, options.clone(), stored.clone(), Start::Later).err();
    let mut text = format!("without the state: {refusal:?}\n");
    stored.applied = LogIndex::new(disk.applied);
    let mut cluster = Cluster::restart(ID, &options, &stored, disk)?;
    cluster.elect()?;
    cluster.commit(b"one more".to_vec())?;
    text += &text::replica(cluster.replica(), &[]);
    Ok(text)
}
