//! [`TlsWatch`]: the node thread's view of its own TLS files.

use std::sync::{Arc, Mutex};

use tokio::runtime::Handle;

use crate::Problem;
use crate::cluster::certificates::{OwnFiles, watch_own};
use crate::net::peers::Peers;
use crate::net::tls_report::Inspection;
use crate::util::lock::lock;
use crate::util::tasks::task;

pub(super) struct TlsWatch {
    files: Arc<Mutex<OwnFiles>>,
}

impl TlsWatch {
    /// Watches until the runtime ends. Without TLS, there is never anything to report.
    pub(super) fn start(peers: &Peers, runtime: &Handle) -> Self {
        let files = Arc::new(Mutex::new(OwnFiles::default()));
        if let Some(tls) = peers.tls.clone() {
            let (shared, address) = (files.clone(), peers.identity.info().address);
            runtime.spawn(task(async move {
                watch_own(&tls, &address, |it| *lock(&shared) = it).await;
            }));
        }
        Self { files }
    }

    pub(super) fn inspection(&self) -> Inspection {
        lock(&self.files).inspection.clone()
    }

    pub(super) fn add_problems(&self, id: u64, problems: &mut Vec<Problem>) {
        problems.extend(lock(&self.files).problems(id));
    }
}
