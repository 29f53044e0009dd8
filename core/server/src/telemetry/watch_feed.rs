//! [`Recorders`]: the recordings of a node, and its connection to `raftbare-kv watch`.

use std::io::{self, Read as _};
use std::net::{Ipv4Addr, Shutdown, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use std::{env, thread};

use crate::Stop;
use crate::telemetry::recorder::Recorder;

/// The environment variable with the port on 127.0.0.1 at which a program watches this node.
///
/// The node sends its recording there. Each byte that comes back cuts the node off (1), or connects it again (0).
pub const WATCH_PORT: &str = "RAFTBARE_WATCH_PORT";

#[derive(Debug, Default)]
pub(crate) struct Recorders {
    pub(crate) recorders: Vec<Recorder>,
    is_partitioned: Arc<AtomicBool>,
    watcher: Option<TcpStream>,
}

impl Recorders {
    /// Connects to the program that has started this process to watch it, if there is one.
    pub(crate) fn find_watcher(&mut self) -> Result<(), Stop> {
        let Ok(port) = env::var(WATCH_PORT) else {
            return Ok(());
        };
        self.connect(&port).map_err(|error| {
            Stop::usage(format!(
                "cannot reach the watcher at port {port}: {error}. Remove the variable {WATCH_PORT}"
            ))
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
            // This also ends the thread that reads.
            let _ = watcher.shutdown(Shutdown::Both);
        }
    }
}
