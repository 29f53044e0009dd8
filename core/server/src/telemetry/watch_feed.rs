//! [`Recorders`]: a node's active recordings, including the live feed to `raftbare-kv watch`.

use std::io::{self, Read as _};
use std::net::{Ipv4Addr, Shutdown, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use std::{env, thread};

use crate::Stop;
use crate::telemetry::recorder::Recorder;

/// The environment variable with the port on 127.0.0.1 at which a watcher process listens.
///
/// The node streams its recording to that port. Each byte that comes back partitions the node (1) or heals the partition
/// (0).
pub const WATCH_PORT: &str = "RAFTBARE_WATCH_PORT";

#[derive(Debug, Default)]
pub(crate) struct Recorders {
    pub(crate) recorders: Vec<Recorder>,
    /// Whether the watcher has asked for a simulated network partition.
    is_partitioned: Arc<AtomicBool>,
    /// The connection to the watcher, kept so that it can be shut down.
    watcher: Option<TcpStream>,
}

impl Recorders {
    /// Connects to the watcher that has started this process, if [`WATCH_PORT`] is set.
    pub(crate) fn find_watcher(&mut self) -> Result<(), Stop> {
        let Ok(port) = env::var(WATCH_PORT) else {
            return Ok(());
        };
        self.connect(&port).map_err(|error| {
            Stop::usage(format!(
                "cannot reach the watcher at port {port}: {error}. Remove the variable {WATCH_PORT}"
            ))
            .with_source(error)
        })
    }

    fn connect(&mut self, port: &str) -> io::Result<()> {
        let mut stream =
            TcpStream::connect((Ipv4Addr::LOCALHOST, port.parse().map_err(io::Error::other)?))?;
        stream.set_nodelay(true)?;
        // A watcher that hangs ends the recording, not the node.
        stream.set_write_timeout(Some(Duration::from_secs(1)))?;
        self.recorders.push(Recorder::to(stream.try_clone()?));
        self.watcher = Some(stream.try_clone()?);
        let is_partitioned = self.is_partitioned.clone();
        thread::Builder::new().spawn(move || {
            let mut byte = [0];
            while stream.read_exact(&mut byte).is_ok() {
                is_partitioned.store(byte == [1], Relaxed);
            }
            is_partitioned.store(false, Relaxed);
        })?;
        Ok(())
    }

    /// Returns whether the node must drop all messages to and from other nodes.
    pub(crate) fn is_partitioned(&self) -> bool {
        self.is_partitioned.load(Relaxed)
    }

    /// Writes to each recording that has not ended.
    pub(crate) fn record(&mut self, mut write: impl FnMut(&mut Recorder)) {
        self.recorders.retain_mut(|recorder| {
            write(recorder);
            !recorder.has_ended()
        });
    }
}

impl Drop for Recorders {
    fn drop(&mut self) {
        if let Some(watcher) = &self.watcher {
            // This also ends the reader thread.
            let _ = watcher.shutdown(Shutdown::Both);
        }
    }
}
