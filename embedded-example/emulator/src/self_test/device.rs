//! Opens the serial device of a board.

use anyhow::{Error, Result, anyhow, ensure};
use rustix::{
    fs::{Mode, OFlags},
    termios::tcgetsid,
};
use serial2::SerialPort;
use std::{
    fs::{self, File},
    io::{self, ErrorKind, IsTerminal, Read, Write},
    os::unix::fs::FileTypeExt,
    path::{Path, PathBuf},
    sync::{Arc, Weak},
    thread,
    time::Duration,
};

use crate::console::Console;

/// The speed of a console on a UART. USB consoles ignore it.
const BAUD: u32 = 115_200;

const WHERE: &str = "boards appear in /dev/serial/by-id on Linux, and as /dev/cu.usb* on macOS";

/// Opens and locks a device. Sends nothing.
pub(super) fn open(path: &Path) -> Result<Console> {
    let kind = fs::metadata(path).map_err(explain)?.file_type();
    ensure!(kind.is_char_device(), "it is not a serial device: {WHERE}");
    let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let lock = File::from(rustix::fs::open(path, flags, Mode::empty()).map_err(explain)?);
    ensure!(lock.is_terminal(), "it is not a serial device: {WHERE}");
    ensure!(tcgetsid(&lock).is_err(), "it is your own terminal: {WHERE}");
    lock.try_lock().map_err(explain)?;
    let mut port = SerialPort::open(path, BAUD).map_err(explain)?;
    port.set_read_timeout(Duration::from_millis(50))?;
    let port = Arc::new(port);
    Ok(Console::new(
        Reader(Arc::downgrade(&port)),
        Writer {
            _closed: Closed(Arc::downgrade(&port)),
            port,
            _lock: lock,
        },
    ))
}

fn explain(error: impl Into<io::Error>) -> Error {
    let error = error.into();
    match error.kind() {
        ErrorKind::NotFound => anyhow!(
            "there is no such device: plug the board in, with a cable that carries data; {WHERE}"
        ),
        ErrorKind::PermissionDenied => anyhow!(
            "you have no permission: join the group that owns the device (often `dialout` or `uucp`), and log in again"
        ),
        ErrorKind::WouldBlock | ErrorKind::ResourceBusy => {
            anyhow!("another process uses it: close the serial terminal, or stop the server")
        }
        _ => anyhow!("{error}: {WHERE}"),
    }
}

pub(super) fn is_same(one: &Path, other: &Path) -> bool {
    matches!((one.canonicalize(), other.canonicalize()), (Ok(one), Ok(other)) if one == other)
}

/// Returns the name that the device keeps when it is plugged in again, such as the link to `/dev/ttyACM0` in
/// `/dev/serial/by-id`. Without such a link, returns `path`.
pub(super) fn stable_name(path: &Path) -> PathBuf {
    let entries = fs::read_dir(path.with_file_name("serial").join("by-id"));
    let mut names = entries
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path());
    names
        .find(|name| is_same(name, path))
        .unwrap_or_else(|| path.to_owned())
}

/// Blocks until bytes arrive, the device vanishes, or the [`Writer`] is dropped.
struct Reader(Weak<SerialPort>);

impl Read for Reader {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        while let Some(port) = self.0.upgrade() {
            match SerialPort::read(&port, bytes) {
                Err(error)
                    if matches!(error.kind(), ErrorKind::TimedOut | ErrorKind::WouldBlock) => {}
                result => return result,
            }
        }
        Ok(0)
    }
}

struct Writer {
    port: Arc<SerialPort>,
    /// Must be dropped after `port`.
    _closed: Closed,
    /// Holds the lock that serial terminals and servers take, too.
    _lock: File,
}

impl Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        SerialPort::write(&self.port, bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        SerialPort::flush(&self.port)
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        // Otherwise, closing waits for a board that does not read.
        let _ = self.port.discard_output_buffer();
    }
}

/// Its drop waits for the last read of a port. That read would otherwise take bytes from the next connection.
struct Closed(Weak<SerialPort>);

impl Drop for Closed {
    fn drop(&mut self) {
        while self.0.strong_count() > 0 {
            thread::sleep(Duration::from_millis(5));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustix::io::Errno;

    /// The tests may run as root, who gets neither error from a device.
    #[test]
    fn a_refused_open_has_a_remedy() {
        assert!(explain(Errno::ACCESS).to_string().contains("`dialout`"));
        assert!(
            explain(Errno::BUSY)
                .to_string()
                .contains("close the serial terminal")
        );
    }
}
