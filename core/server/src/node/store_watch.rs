//! [`StoreWatch`]: notices that the store of a running node, its log or its snapshot was deleted or moved.
//! Writes to its open files still succeed.

use std::io::ErrorKind;
use std::path::{self, Path};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use raftbare::NodeId;
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::Problem;
use crate::cluster::problem_table::STORE_MISSING;
use crate::storage::log::LogStore;
use crate::util::tasks::{job, task};

const INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct StoreWatch {
    is_missing: Arc<AtomicBool>,
}

impl StoreWatch {
    /// Watches until the runtime ends.
    pub(super) fn start(store_dir: &Path, runtime: &Handle) -> Self {
        let is_missing = Arc::new(AtomicBool::new(false));
        if let Ok(path) = path::absolute(store_dir) {
            let flag = is_missing.clone();
            runtime.spawn(task(async move {
                let mut most_parts = 0;
                loop {
                    let path = path.clone();
                    // A disk that hangs must not block the connections.
                    match spawn_blocking(job(move || LogStore::parts(&path))).await {
                        Ok(Ok(parts)) => {
                            most_parts = most_parts.max(parts);
                            flag.store(parts < most_parts, Relaxed);
                        }
                        Ok(Err(error)) if error.kind() == ErrorKind::NotFound => {
                            flag.store(true, Relaxed);
                        }
                        // Other errors, such as a lack of file descriptors, say nothing about the store.
                        _ => {}
                    }
                    sleep(INTERVAL).await;
                }
            }));
        }
        Self { is_missing }
    }

    /// The node keeps running, because its state in memory can be the last copy. If too many voters report this, the control
    /// plane admits no more commands.
    pub(super) fn problem(&self, node: NodeId) -> Option<Problem> {
        let trouble = STORE_MISSING;
        self.is_missing
            .load(Relaxed)
            .then_some(Problem::Troubled { node, trouble })
    }
}
