//! Lets a node join with the recorded transfer of a database.

use std::io;
use std::path::Path;

use anyhow::{Context as _, Result};
use raftbare_kit::ports;
use raftbare_kit::wait::TIMEOUT;
use raftbare_server::Service;
use raftbare_server::internal::frames::{read_frame, write_frame};
use raftbare_server::sqlite::Sqlite;
use tokio::io::{AsyncWriteExt as _, copy};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use crate::sqlite::{Rows, rows};

/// The frame with which a member asks for a copy of the database, and for the entries after that copy.
pub const REQUEST: &[u8] = &[5, 1];
/// An upper bound on the frame length of these small nodes.
pub const MAX_FRAME: usize = 1 << 20;

/// Starts the donor, which is node 1 in `directory`, and lets node 2 join. Node 2 gets the `recorded` bytes instead of a
/// new copy. Returns the rows of node 2 after another write.
pub async fn describe(directory: &Path, recorded: Vec<u8>) -> Result<String> {
    let (advertised, listen) = (ports::address(), ports::address());
    let proxy = TcpListener::bind(&advertised).await?;
    tokio::spawn(serve(proxy, listen.clone(), recorded));
    let builder = |id: u64| {
        Service::<Sqlite<Rows>>::builder(id, directory.join(id.to_string())).timeout(TIMEOUT)
    };
    let _donor = builder(1)
        .address(&advertised)
        .listen(listen)
        .start()
        .await?;
    let joining = builder(2)
        .address(ports::address())
        .join(advertised)
        .start();
    let joined = timeout(TIMEOUT, joining).await;
    let joined = joined.context("node 2 does not catch up")??;
    joined.write(100).await?;
    Ok(rows(&joined).await? + "\n")
}

async fn serve(proxy: TcpListener, donor: String, recorded: Vec<u8>) {
    while let Ok((member, _)) = proxy.accept().await {
        tokio::spawn(forward(member, donor.clone(), recorded.clone()));
    }
}

/// Forwards a connection to the donor, but responds to [`REQUEST`] itself.
async fn forward(mut member: TcpStream, donor: String, recorded: Vec<u8>) -> io::Result<()> {
    let (mut from_donor, mut to_donor) = TcpStream::connect(donor).await?.into_split();
    let (mut from_member, mut to_member) = member.split();
    let until_request = async {
        loop {
            let frame = read_frame(&mut from_member, MAX_FRAME).await?;
            // Later releases can append fields.
            if frame.starts_with(REQUEST) {
                return io::Result::Ok(());
            }
            write_frame(&mut to_donor, &frame, MAX_FRAME).await?;
        }
    };
    tokio::select! {
        requested = until_request => requested?,
        closed = copy(&mut from_donor, &mut to_member) => return closed.map(drop),
    }
    member.write_all(&recorded).await
}
