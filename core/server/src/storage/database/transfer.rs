//! Both ends of the transfer of a database over a connection.
//!
//! The first frame has a tag and the length of the database file. *Chunks* follow: that file, then its WAL if the copy needs
//! one, then an empty chunk.
//!
//! | Tag | Further frames | Since |
//! |---|---|---|
//! | [`COPY`] | one for each chunk | 0.1.4 |
//! | [`COPY_AND_LOG`] | pairs of a [`Next`] and its bytes: chunks, and the entries that the donor applies, until either end closes | 0.1.6 |
//!
//! Entries go before chunks. So they do not pile up at the donor, unless commands arrive faster than the link carries them.

use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::mpsc::Sender;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use super::backlog::{Backlog, Limit};
use super::error::Result;
use super::log_queue::{LogQueue, Taken};
use super::receive_snapshot::Part;
use super::send_snapshot::{MAX_CHUNK, SnapshotSender};
use crate::net::frames::{read_frame, read_value, write_long, write_value};

/// The tags take the position that the index has in the transfer of a state in memory.
const COPY: u64 = u64::MAX;
const COPY_AND_LOG: u64 = u64::MAX - 1;
/// The timeout for each frame. It bounds how long a stuck receiver can block the donor's checkpoints.
const FRAME_TIMEOUT: Duration = Duration::from_secs(30);
/// After the last chunk, the donor sends its entries this often, even if it has none.
const LOG_INTERVAL: Duration = Duration::from_millis(100);

/// What the next frame is. The order of the variants is a wire format.
#[derive(Debug, Serialize, Deserialize)]
enum Next {
    Chunk,
    /// Bytes of encoded entries, behind which `waiting` more bytes are queued. An entry can span frames.
    Log {
        waiting: u64,
    },
    /// No frame follows, because the donor has given up.
    Failed(Limit),
}

/// The donor's end of a transfer.
#[derive(Debug)]
pub(crate) struct Transfer {
    pub(crate) copy: SnapshotSender,
    /// The entries from an index that the copy contains, if the receiver wants them.
    pub(crate) log: Option<LogQueue>,
}

impl Transfer {
    pub(crate) async fn send(self, to: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
        let (mut copy, len) = blocking(self.copy, SnapshotSender::begin).await?;
        let len = len.map_err(io::Error::other)?;
        info!(len, "sending the database");
        if let Some(log) = self.log {
            write_value(to, &(COPY_AND_LOG, len), MAX_CHUNK).await?;
            return send_with_log(to, copy, &log).await;
        }
        write_value(to, &(COPY, len), MAX_CHUNK).await?;
        loop {
            let chunk;
            (copy, chunk) = blocking(copy, SnapshotSender::next).await?;
            let chunk = chunk.map_err(io::Error::other)?;
            send_bytes(to, &chunk).await?;
            if chunk.is_empty() {
                return Ok(());
            }
        }
    }
}

async fn send_with_log(
    to: &mut (impl AsyncWrite + Unpin),
    copy: SnapshotSender,
    log: &LogQueue,
) -> io::Result<()> {
    // Dropping the copy resumes the checkpoints.
    let mut unfinished = Some(copy);
    loop {
        let is_log_complete = !log.is_connected();
        let Some(Taken { bytes, waiting }) = log.take(MAX_CHUNK) else {
            warn!(
                "a member cannot catch up, because commands arrive faster than its link carries them, so its copy has failed"
            );
            return send_next(to, &Next::Failed(Limit::Link)).await;
        };
        send_next(to, &Next::Log { waiting }).await?;
        send_bytes(to, &bytes).await?;
        match unfinished.take_if(|_| waiting == 0) {
            Some(copy) => unfinished = send_chunk(to, copy).await?,
            None if waiting > 0 => {}
            None if is_log_complete => return Ok(()),
            None => sleep(LOG_INTERVAL).await,
        }
    }
}

/// Sends the next chunk. Returns the copy, unless that chunk was the last.
async fn send_chunk(
    to: &mut (impl AsyncWrite + Unpin),
    copy: SnapshotSender,
) -> io::Result<Option<SnapshotSender>> {
    let (copy, chunk) = blocking(copy, SnapshotSender::next).await?;
    if chunk.is_err() && copy.lacks_room() {
        send_next(to, &Next::Failed(Limit::DonorDisk)).await?;
    }
    let chunk = chunk.map_err(io::Error::other)?;
    send_next(to, &Next::Chunk).await?;
    send_bytes(to, &chunk).await?;
    Ok((!chunk.is_empty()).then_some(copy))
}

async fn send_next(to: &mut (impl AsyncWrite + Unpin), next: &Next) -> io::Result<()> {
    timeout(FRAME_TIMEOUT, write_value(to, next, MAX_CHUNK)).await?
}

async fn send_bytes(to: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<()> {
    timeout(FRAME_TIMEOUT, write_long(to, [&[], bytes, &[]])).await?
}

/// Runs a step of the copy on a thread that may block.
async fn blocking<T: Send + 'static>(
    mut copy: SnapshotSender,
    step: fn(&mut SnapshotSender) -> Result<T>,
) -> io::Result<(SnapshotSender, Result<T>)> {
    let run = move || {
        let result = step(&mut copy);
        (copy, result)
    };
    Ok(spawn_blocking(run).await?)
}

/// Reads a transfer: forwards the copy to `parts`, and the entries to `backlog`. Returns when either has gone, or when the
/// donor ends the transfer. The result has the limit at which the transfer has ended, if any.
pub(crate) async fn receive(
    from: &mut (impl AsyncRead + Unpin),
    parts: &Sender<Part>,
    backlog: &Weak<Backlog>,
) -> io::Result<Option<Limit>> {
    let (tag @ (COPY | COPY_AND_LOG), len) =
        timeout(FRAME_TIMEOUT, read_value(from, MAX_CHUNK)).await??
    else {
        return Err(io::Error::other(
            "that node has no database: run the same application on all nodes",
        ));
    };
    if backlog.upgrade().is_some_and(|it| !it.has_room_for(len)) {
        return Ok(Some(Limit::ReceiverDisk));
    }
    let mut is_wanted = parts.send(Part::Begin(len)).await.is_ok();
    while is_wanted {
        let next = match tag {
            COPY => Next::Chunk,
            _ => timeout(FRAME_TIMEOUT, read_value(from, MAX_CHUNK)).await??,
        };
        if let Next::Failed(limit) = next {
            return Ok(Some(limit));
        }
        let bytes = timeout(FRAME_TIMEOUT, read_frame(from, MAX_CHUNK)).await??;
        if let Next::Log { waiting } = next {
            let Some(backlog) = backlog.upgrade() else {
                break;
            };
            if !append(backlog, bytes, waiting).await? {
                return Ok(Some(Limit::ReceiverDisk));
            }
        } else {
            let has_more = tag == COPY_AND_LOG || !bytes.is_empty();
            is_wanted = parts.send(Part::Bytes(bytes)).await.is_ok() && has_more;
        }
    }
    Ok(None)
}

/// Appends to the backlog, and returns `true`, unless the backlog is as large as the free space that it has left.
async fn append(backlog: Arc<Backlog>, bytes: Vec<u8>, waiting: u64) -> io::Result<bool> {
    let append = move || match backlog.has_room_for(backlog.len()) {
        true => backlog.append(&bytes, waiting).map(|()| true),
        false => Ok(false),
    };
    spawn_blocking(append).await?
}
