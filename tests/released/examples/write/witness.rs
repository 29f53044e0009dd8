//! The data directories of two servers and their witness.

use std::fs;
use std::path::Path;

use anyhow::Result;
use raftbare_released::files::pack_directory;
use raftbare_released::witness::Cluster;
use tempfile::TempDir;

/// The stores keep these addresses, so they are below the ports that tests choose.
const PORTS: [u16; 3] = [7301, 7302, 7303];

pub(crate) async fn write(directory: &Path) -> Result<()> {
    let to = directory.join("witness");
    granted(&to).await?;
    dismissed(&to).await
}

/// Server 2 is down, and the witness has stored that server 1 commits alone.
async fn granted(to: &Path) -> Result<()> {
    let dir = TempDir::new()?;
    let cluster = Cluster::new(dir.path(), &PORTS);
    let witness = cluster.witness().await?;
    let [one, two] = cluster.bootstrap().await?;
    two.write(1_000).await?;
    two.shutdown().await?;
    for number in 0..40 {
        one.write(number).await?;
    }
    for (from, name) in [("1/store", "1"), ("2/store", "2"), ("witness", "3")] {
        let to = to.join(format!("granted.store/{name}"));
        pack_directory(&dir.path().join(from), &to)?;
    }
    witness.shutdown().await;
    one.shutdown().await?;
    Ok(fs::write(
        to.join("granted.txt"),
        cluster.describe().await?,
    )?)
}

/// A witness that has left its cluster, because server 1 has called `recover`.
async fn dismissed(to: &Path) -> Result<()> {
    let dir = TempDir::new()?;
    let cluster = Cluster::new(dir.path(), &PORTS);
    let witness = cluster.witness().await?;
    for server in cluster.bootstrap().await? {
        server.shutdown().await?;
    }
    cluster.server(1).recover(&[2, 3]).await?;
    witness.shutdown().await;
    pack_directory(&dir.path().join("witness"), &to.join("dismissed.store"))
}
