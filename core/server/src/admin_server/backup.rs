//! Streams a copy of the state to an admin connection. The node keeps no file, so a copy cannot fill its disk for good.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::Error;
use crate::admin::protocol::{self, BackupHeader, Reply, ResultsHeader};
use crate::cluster::{bootstrap, problems};
use crate::inbox::{Exported, Input, Results};
use crate::net::frames::write_frame;
use crate::net::stream::Stream;
use crate::service::handle::NodeHandle;
use crate::storage::backup;
use crate::storage::spool::Spool;
use crate::util::tasks::job;

/// The timeout for each frame. It bounds how long a stuck receiver keeps the copy of the state.
const FRAME_TIMEOUT: Duration = Duration::from_secs(30);
const NO_QUORUM: &str =
    "a backup needs a quorum, and none has answered in time: `status` has the remedy";

pub(super) async fn send(handle: &NodeHandle, to: &mut Stream) -> io::Result<()> {
    let exported = match handle.export_backup().await {
        Ok(exported) => exported,
        Err(error) => {
            let reason = match error.get_ref().and_then(|it| it.downcast_ref()) {
                Some(Error::TimedOut) => NO_QUORUM.to_owned(),
                _ => error.to_string(),
            };
            return protocol::refuse(to, reason).await;
        }
    };
    let may_lack_volume = bootstrap::may_lack_volume(&handle.status());
    let header = |len| {
        Reply::Ok(BackupHeader {
            len,
            may_lack_volume,
            has_diverged: problems::has_diverged(&handle.status()),
            is_corrupt: problems::is_corrupt(&handle.status()),
        })
    };
    match exported {
        Exported::Snapshot(end, state) => {
            let (head, tail) = backup::framing(end, &state, handle.machine.service_name);
            let len = state.len() + (head.len() + tail.len()) as u64;
            protocol::send(to, &header(Some(len))).await?;
            send_part(to, &head).await?;
            send_spool(to, state).await?;
            send_part(to, &tail).await?;
            send_part(to, &[]).await
        }
        #[cfg(feature = "sqlite")]
        Exported::Database(transfer) => {
            protocol::send(to, &header(None)).await?;
            transfer.send(to).await
        }
    }
}

/// Sends what `check-upgrade` compares with its own results.
pub(super) async fn send_results(handle: &NodeHandle, to: &mut Stream) -> io::Result<()> {
    let (sender, results) = oneshot::channel();
    let _ = handle.inbox.send(Input::ExportResults(sender));
    let Ok(Results { record, state }) = results.await else {
        return protocol::refuse(to, "this node has no results to compare".into()).await;
    };
    let len = state.len();
    protocol::send(to, &Reply::Ok(ResultsHeader { record, len })).await?;
    send_spool(to, state).await?;
    send_part(to, &[]).await
}

async fn send_spool(to: &mut Stream, spool: Spool) -> io::Result<()> {
    let (spool, mut offset) = (Arc::new(spool), 0);
    while offset < spool.len() {
        let spool = spool.clone();
        let part = spawn_blocking(job(move || spool.part(offset))).await??;
        send_part(to, &part).await?;
        offset += part.len() as u64;
    }
    Ok(())
}

async fn send_part(to: &mut Stream, part: &[u8]) -> io::Result<()> {
    timeout(FRAME_TIMEOUT, write_frame(to, part, Spool::PART)).await?
}
