//! State transfer to a member that cannot apply a command. Raft sends such a member no snapshot, because its log is
//! complete.
//!
//! The response to [`Request::Transfer`] is a frame with the index and the length, followed by frames with the bytes. A
//! database has its own format, in `storage::database::transfer`.

use std::io::{self, Write as _};
use std::sync::Arc;
use std::time::Duration;

use tokio::io::BufReader;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::inbox::Exported;
use crate::net::frames::{read_frame, read_value, write_frame, write_value};
use crate::net::handshake::Hello;
use crate::net::peers::Peers;
use crate::net::stream::Stream;
use crate::protocol::Request;
use crate::storage::spool::Spool;

/// The timeout for each frame. It is long because the first frame waits until the state is serialized.
const FRAME_TIMEOUT: Duration = Duration::from_secs(120);

pub(crate) async fn send(to: &mut BufReader<Stream>, state: Exported) -> io::Result<()> {
    match state {
        Exported::Snapshot(end, spool) => send_snapshot(to, end.index.get(), spool).await,
        #[cfg(feature = "sqlite")]
        Exported::Database(transfer) => transfer.send(to).await,
    }
}

async fn send_snapshot(to: &mut BufReader<Stream>, index: u64, spool: Spool) -> io::Result<()> {
    write_value(to, &(index, spool.len()), Spool::PART).await?;
    let (spool, mut offset) = (Arc::new(spool), 0);
    while offset < spool.len() {
        let spool = spool.clone();
        let part = spawn_blocking(move || spool.part(offset)).await??;
        timeout(FRAME_TIMEOUT, write_frame(to, &part, Spool::PART)).await??;
        offset += part.len() as u64;
    }
    Ok(())
}

/// Requests the state of a member. Returns the connection on which the state will arrive.
pub(crate) async fn request(peers: &Peers, id: u64, wants_log: bool) -> io::Result<Stream> {
    let address = peers.links.address(id).unwrap_or_default();
    let (mut stream, welcome, _) = peers.dial(&address, &Hello::Client).await?;
    let peer = welcome.and_then(|peer| peers.identity.check(&peer).map(|()| peer));
    if peer
        .map_err(|refusal| io::Error::other(refusal.to_string()))?
        .id
        != id
    {
        return Err(io::Error::other(format!("node {id} is not at {address}")));
    }
    write_value(&mut stream, &Request::Transfer { wants_log }, Spool::PART).await?;
    Ok(stream)
}

/// Downloads the state of a member into `spool`. Returns the index of the state, too.
pub(crate) async fn fetch(peers: &Peers, id: u64, mut spool: Spool) -> io::Result<(u64, Spool)> {
    let mut stream = request(peers, id, false).await?;
    let (index, len) = timeout(FRAME_TIMEOUT, read_value(&mut stream, Spool::PART)).await??;
    while spool.len() < len {
        let part = timeout(FRAME_TIMEOUT, read_frame(&mut stream, Spool::PART)).await??;
        spool = spawn_blocking(move || spool.write_all(&part).map(|()| spool)).await??;
    }
    Ok((index, spool))
}
