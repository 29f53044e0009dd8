//! Streams a backup to an admin connection. The node writes no file, so a backup cannot fill its disk for good.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::Error;
use crate::admin::protocol::{self, BackupHeader, Reply};
use crate::cluster::{bootstrap, problems};
use crate::inbox::Exported;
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
        })
    };
    match exported {
        Exported::Snapshot(end, state) => {
            let (head, tail) = backup::framing(end, &state, handle.machine.service_name);
            let len = state.len() + (head.len() + tail.len()) as u64;
            protocol::send(to, &header(Some(len))).await?;
            send_part(to, &head).await?;
            let (state, mut offset) = (Arc::new(state), 0);
            while offset < state.len() {
                let state = state.clone();
                let part = spawn_blocking(job(move || state.part(offset))).await??;
                send_part(to, &part).await?;
                offset += part.len() as u64;
            }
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

async fn send_part(to: &mut Stream, part: &[u8]) -> io::Result<()> {
    timeout(FRAME_TIMEOUT, write_frame(to, part, Spool::PART)).await?
}
