//! The transfer of a database with the entries after it, and the data directory of its donor.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use raftbare_kit::ports;
use raftbare_released::files;
use raftbare_released::sqlite::Rows;
use raftbare_released::transfer::{MAX_FRAME, REQUEST, describe};
use raftbare_server::Service;
use raftbare_server::internal::frames::{read_frame, write_frame};
use raftbare_server::sqlite::Sqlite;
use tempfile::TempDir;
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;
use tokio::time::sleep;

use crate::sqlite::pack_database;

const CLIENT_HANDSHAKE: &[u8] = &[0];
/// Time for the donor to send all that it has.
const PAUSE: Duration = Duration::from_secs(1);

/// The copy has the numbers 1 and 2. The entries after it have more numbers, a failed command and a skipped one. The skip
/// makes the donor compact its log, so only these entries can take a member from the copy to the donor's snapshot.
pub(crate) async fn write(directory: &Path) -> Result<()> {
    let to = directory.join("transfer/with-log");
    let nodes = TempDir::new()?;
    let dir = nodes.path().join("1");
    let address = ports::address();
    let builder = Service::<Sqlite<Rows>>::builder(1, &dir);
    let donor = builder.address(&address).start().await?;
    for number in [1, 2] {
        donor.write(number).await?;
    }

    let mut stream = TcpStream::connect(address).await?;
    write_frame(&mut stream, CLIENT_HANDSHAKE, MAX_FRAME).await?;
    read_frame(&mut stream, MAX_FRAME).await?;
    write_frame(&mut stream, REQUEST, MAX_FRAME).await?;
    sleep(PAUSE).await;
    for number in [3, 2, 4, 0, 5] {
        ensure!(donor.write(number).await.is_ok() == (number > 2));
    }
    sleep(PAUSE).await;
    donor.shutdown().await?;
    let mut recorded = Vec::new();
    stream.read_to_end(&mut recorded).await?;

    files::pack(&to.with_extension("bin.gz"), &recorded)?;
    files::pack_directory(&dir.join("store"), &to.with_extension("store"))?;
    pack_database(&dir, &to, &["sqlite"])?;
    let text = describe(nodes.path(), recorded).await?;
    Ok(fs::write(to.with_extension("txt"), text)?)
}
