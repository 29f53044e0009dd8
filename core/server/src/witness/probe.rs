//! Probes the disk of a witness, which otherwise writes nothing until a failover depends on it.
//!
//! The probe has its own file and thread. So it never delays a response or endangers the record, and its failure does not
//! stop a witness that a leader still needs.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use raftbare_service::witness::{Engine, Storage};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use super::files;
use super::voter::Voter;
use crate::Action;
use crate::storage::data_dir;
use crate::util::tasks::job;

const NAME: &str = "witness-probe";
/// The pause after a change of the result. It doubles up to [`MAX_PAUSE`].
const MIN_PAUSE: Duration = Duration::from_secs(1);
/// One page of 4 KiB at this interval makes 13 GB a year.
const MAX_PAUSE: Duration = Duration::from_secs(10);
/// A probe that has not returned after this time is reported with this latency.
const OVERDUE_MS: u64 = 1_000;

/// Keeps the storage latency of `voter` current, forever.
pub(super) async fn run(voter: Arc<Voter>, data_dir: PathBuf) {
    let (mut before, mut pause) = (Storage::Healthy, MIN_PAUSE);
    loop {
        let path = data_dir.join(NAME);
        let mut probe = spawn_blocking(job(move || measure(&path)));
        let result = match timeout(Duration::from_millis(OVERDUE_MS), &mut probe).await {
            Ok(result) => result,
            Err(_) => {
                voter.set_store_ms(OVERDUE_MS);
                probe.await
            }
        };
        let result = result.unwrap_or_else(|error| Err(error.into()));
        let store_ms = *result.as_ref().unwrap_or(&Engine::STORE_FAILED);
        voter.set_store_ms(store_ms);
        let storage = Storage::of(Some(store_ms));
        if std::mem::replace(&mut before, storage) != storage {
            pause = MIN_PAUSE;
            let (dir, remedy) = (data_dir.display(), Action::CheckDisk.here());
            match (result, storage) {
                (Err(error), _) => {
                    warn!(%dir, %error, "{}", remedy.after("the witness cannot write"));
                }
                (_, Storage::Slow) => {
                    warn!(%dir, store_ms, "{}", remedy.after("the disk of the witness is slow"));
                }
                _ => info!(%dir, store_ms, "the disk of the witness has recovered"),
            }
        }
        sleep(pause).await;
        pause = MAX_PAUSE.min(2 * pause);
    }
}

/// Estimates the milliseconds for storing a record. A single slow write does not count.
fn measure(path: &Path) -> io::Result<u64> {
    // Writes to a deleted file still succeed.
    if !files::NAMES
        .iter()
        .any(|it| path.with_file_name(it).exists())
    {
        return Err(io::Error::other(
            "its record was deleted or moved: move it back, or replace this witness",
        ));
    }
    let once = || {
        let begun = Instant::now();
        let mut file = data_dir::private_file().create(true).open(path)?;
        file.write_all(b"This file only tests the disk.\n")?;
        file.sync_data()?;
        // A record has two copies.
        u64::try_from(2 * begun.elapsed().as_millis()).map_err(io::Error::other)
    };
    match once()? {
        ms @ ..=Engine::SLOW_STORE_MS => Ok(ms),
        _ => once(),
    }
}
