//! The stores of a `Replica`: after `compact_log`, after its first start, and with a seal.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};
use raftbare::replica::{Replica, ReplicaOptions, Start};
use raftbare_released::cluster::Service as _;
use raftbare_released::files;
use raftbare_released::marker::{Disk, ID, describe};

pub(crate) fn write(directory: &Path) -> Result<()> {
    let mut disk = Disk::default();
    let mut replica = Replica::start(ID, ReplicaOptions::default());
    replica.create_cluster(&[ID]);
    settle(&mut replica, &mut disk)?;
    replica.propose(b"compacted".to_vec())?;
    settle(&mut replica, &mut disk)?;
    disk.applied = replica.applied().get();
    ensure!(replica.compact_log(replica.applied()));
    replica.propose(b"in the log".to_vec())?;
    settle(&mut replica, &mut disk)?;

    let json = serde_json::to_vec(&disk)?;
    let to = directory.join("replica/marker");
    files::pack(&to.with_extension("json.gz"), &json)?;
    Ok(fs::write(to.with_extension("txt"), describe(&json)?)?)
}

/// Writes the two votes that no election casts.
pub(crate) fn write_votes(directory: &Path) -> Result<()> {
    let pack = |name, disk: &Disk| {
        let to = directory.join(format!("votes/{name}.json.gz"));
        files::pack(&to, &serde_json::to_vec(disk)?)
    };
    let mut disk = Disk::default();
    let mut replica =
        Replica::restart(ID, ReplicaOptions::default(), disk.stored()?, Start::First)?;
    settle(&mut replica, &mut disk)?;
    pack("first-start", &disk)?;

    replica.create_cluster(&[ID]);
    settle(&mut replica, &mut disk)?;
    replica.propose(b"only here".to_vec())?;
    settle(&mut replica, &mut disk)?;
    replica.keep_last_copy();
    settle(&mut replica, &mut disk)?;
    pack("sealed", &disk)
}

fn settle(replica: &mut Replica<Vec<u8>>, disk: &mut Disk) -> Result<()> {
    while let Some(batch) = replica.next_batch() {
        disk.save(&batch)?;
        replica.persisted(batch).for_each(drop);
    }
    Ok(())
}
