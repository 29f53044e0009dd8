//! Runs a serial port on a thread of its own.
//!
//! Any call to a device can block, even in non-blocking mode. For example, Linux waits 30 s in `close` for a USB device
//! that accepts no bytes. So the caller gets only an in-memory pipe to that thread.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{io, thread};

use serial2_tokio::SerialPort;
use tokio::io::{DuplexStream, copy, duplex, split};
use tokio::runtime;
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::util::lock::lock;
use crate::util::tasks::job;

/// The baud rate of the witness firmware.
const BAUD: u32 = 115_200;
const OPEN_TIMEOUT: Duration = Duration::from_secs(5);
/// The capacity of the pipe in each direction: a few frames.
const PIPE_BYTES: usize = 512;

/// A lock for each path, which a thread holds until it has closed the port. So retries do not pile up stuck threads.
static PATHS: Mutex<BTreeMap<String, Arc<tokio::sync::Mutex<()>>>> = Mutex::new(BTreeMap::new());

/// Dropping this closes the port in the background, even if output is pending.
pub(super) type CloseGuard = oneshot::Sender<()>;

/// Opens a port exclusively.
pub(super) async fn open(path: &str) -> io::Result<(DuplexStream, CloseGuard)> {
    if path.is_empty() {
        let text = "the witness is on a serial link: start this node with `witness` and the name of its device. On a command \
                    line, also that of `recover`, add --witness ID=DEVICE";
        return Err(io::Error::other(text));
    }
    let stuck = |_| {
        io::Error::other(
            "the device is stuck, or another node of this process uses it: check the name, then unplug the device and \
             plug it in again",
        )
    };
    let opened = timeout(OPEN_TIMEOUT, spawn(path.to_owned())).await;
    opened.map_err(stuck)?
}

async fn spawn(path: String) -> io::Result<(DuplexStream, CloseGuard)> {
    let path_lock = lock(&PATHS).entry(path.clone()).or_default().clone();
    let path_guard = path_lock.lock_owned().await;
    let (near, far) = duplex(PIPE_BYTES);
    let ((opened, result), (guard, closed)) = (oneshot::channel(), oneshot::channel());
    let run = move || {
        let _path_guard = path_guard;
        let runtime = match runtime::Builder::new_current_thread().enable_io().build() {
            Ok(runtime) => runtime,
            Err(error) => return drop(opened.send(Err(error))),
        };
        let _context = runtime.enter();
        match Device::open(&path) {
            Ok(mut device) => {
                let _ = opened.send(Ok(()));
                runtime.block_on(device.relay(far, closed));
            }
            Err(error) => drop(opened.send(Err(explain(&error)))),
        }
    };
    let thread = thread::Builder::new().name("raft-serial".into());
    thread.spawn(job(run))?;
    result.await.map_err(io::Error::other)??;
    Ok((near, guard))
}

struct Device {
    port: SerialPort,
    /// Windows needs no lock: only one program can open a port.
    #[cfg(unix)]
    lock: std::fs::File,
}

impl Device {
    fn open(path: &str) -> io::Result<Self> {
        let device = Self {
            // The lock comes first, because opening the port changes its settings.
            #[cfg(unix)]
            lock: lock_device(path)?,
            port: SerialPort::open(path, BAUD)?,
        };
        // Many programs ignore the lock. A pseudo-terminal would stay exclusive after a crash, and refuse the restart.
        #[cfg(unix)]
        if !is_pseudo_terminal(path) {
            rustix::termios::ioctl_tiocexcl(&device.lock)?;
        }
        device.port.discard_buffers()?;
        // A board on USB waits for DTR. Other devices may not support the signal.
        let _ = device.port.set_dtr(true);
        Ok(device)
    }

    /// Copies bytes in both directions, until either side ends or fails.
    async fn relay(&mut self, pipe: DuplexStream, closed: oneshot::Receiver<()>) {
        let (mut from_port, mut to_port) = split(&mut self.port);
        let (mut from_pipe, mut to_pipe) = split(pipe);
        tokio::select! {
            biased;
            _ = closed => {}
            _ = copy(&mut from_port, &mut to_pipe) => {}
            _ = copy(&mut from_pipe, &mut to_port) => {}
        }
    }
}

impl Drop for Device {
    fn drop(&mut self) {
        // Otherwise `close` waits until the device has accepted the output.
        let _ = self.port.discard_buffers();
        #[cfg(unix)]
        let _ = rustix::termios::ioctl_tiocnxcl(&self.lock);
    }
}

/// Takes the advisory lock, which also keeps out a server that runs as root.
#[cfg(unix)]
fn lock_device(path: &str) -> io::Result<std::fs::File> {
    use rustix::fs::{Mode, OFlags, open};
    let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let file = std::fs::File::from(open(path, flags, Mode::empty())?);
    file.try_lock()?;
    Ok(file)
}

#[cfg(unix)]
fn is_pseudo_terminal(path: &str) -> bool {
    let path = std::fs::canonicalize(path).unwrap_or_default();
    // The second form is that of macOS.
    path.starts_with("/dev/pts") || path.to_string_lossy().starts_with("/dev/ttys")
}

fn explain(error: &io::Error) -> io::Error {
    use io::ErrorKind::{NotFound, PermissionDenied, ResourceBusy, WouldBlock};
    let advice = match error.kind() {
        NotFound => "plug the board in, or correct the name",
        WouldBlock | ResourceBusy => "another program uses the port: end it, or correct the name",
        PermissionDenied => {
            "check that it is a serial port, that no other program has it, and that this user may use it"
        }
        _ => "check that it is a serial port",
    };
    io::Error::other(format!("cannot use the device ({error}): {advice}"))
}
