//! [`SerialLink`]: a pseudo-terminal that behaves like a serial link to an emulated board.

use anyhow::{Context, Result};
use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    fs::{Mode, OFlags, open},
    io::{FdFlags, fcntl_setfd, ioctl_fionbio},
    pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt},
    termios::{OptionalActions, ioctl_tiocnxcl, tcgetattr, tcsetattr},
};
use std::{
    fs::File,
    io::{Read, Write},
    os::{
        fd::{AsRawFd, OwnedFd},
        unix::net::UnixStream,
    },
    path::{Path, PathBuf},
    process,
    sync::{Arc, Mutex, MutexGuard, PoisonError, Weak},
    thread,
    time::Duration,
};

/// The time of a byte at 115,200 baud, with its start bit and its stop bit.
const BYTE: Duration = Duration::from_nanos(86_806);

/// The most bytes that arrive together: the FIFO of a UART.
const FIFO: usize = 32;

/// The poll timeout, after which a thread checks whether its link still exists.
const TICK: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 50_000_000,
};

#[derive(Debug)]
pub(crate) struct SerialLink {
    device: PathBuf,
    ends: Arc<Ends>,
}

#[derive(Debug)]
struct Ends {
    master: File,
    /// While the device is open here, the master gets no error when a server ends.
    device: OwnedFd,
    board: Mutex<Option<UnixStream>>,
}

impl SerialLink {
    pub(crate) fn new() -> Result<Self> {
        let master = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY);
        let master = master.context("cannot create a pseudo-terminal")?;
        fcntl_setfd(&master, FdFlags::CLOEXEC)?;
        grantpt(&master)?;
        unlockpt(&master)?;
        let path = PathBuf::from(ptsname(&master, [])?.into_string()?);
        let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC;
        let device = open(&path, flags, Mode::empty())?;
        // macOS rejects this call until the device is open.
        ioctl_fionbio(&master, true)?;
        let mut settings = tcgetattr(&device)?;
        settings.make_raw();
        tcsetattr(&device, OptionalActions::Now, &settings)?;
        let ends = Arc::new(Ends {
            master: master.into(),
            device,
            board: Mutex::new(None),
        });
        let weak = Arc::downgrade(&ends);
        thread::spawn(move || carry_to_board(&weak));
        Ok(Self { device: path, ends })
    }

    pub(crate) fn device(&self) -> &Path {
        &self.device
    }

    /// A target for symbolic links to the device. On Linux it ends with this process, whereas the name of the device
    /// passes to the next terminal that somebody opens.
    pub(crate) fn link_target(&self) -> PathBuf {
        match cfg!(target_os = "linux") {
            true => format!(
                "/proc/{}/fd/{}",
                process::id(),
                self.ends.device.as_raw_fd()
            )
            .into(),
            false => self.device.clone(),
        }
    }

    /// Connects the link to a UART of the board, until that board loses its power.
    pub(crate) fn plug(&self, board: UnixStream) -> Result<()> {
        board.set_write_timeout(Some(Duration::from_millis(100)))?;
        *self.ends.board() = Some(board.try_clone()?);
        let weak = Arc::downgrade(&self.ends);
        thread::spawn(move || carry_to_server(board, &weak));
        Ok(())
    }
}

impl Ends {
    fn board(&self) -> MutexGuard<'_, Option<UnixStream>> {
        self.board.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn carry_to_board(ends: &Weak<Ends>) {
    let mut bytes = [0; FIFO];
    while let Some(ends) = ends.upgrade() {
        let _ = poll(&mut [PollFd::new(&ends.master, PollFlags::IN)], Some(&TICK));
        // Unlike a real device, a pseudo-terminal stays in exclusive mode after its process was killed.
        let _ = ioctl_tiocnxcl(&ends.device);
        if let Ok(len) = (&ends.master).read(&mut bytes) {
            transmit(len);
            if let Some(board) = &mut *ends.board() {
                let _ = board.write_all(&bytes[..len]);
            }
        }
    }
}

fn carry_to_server(mut board: UnixStream, ends: &Weak<Ends>) {
    let mut bytes = [0; FIFO];
    while let Ok(len @ 1..) = board.read(&mut bytes) {
        transmit(len);
        let Some(ends) = ends.upgrade() else { return };
        // If no server reads, bytes are lost.
        let _ = (&ends.master).write(&bytes[..len]);
    }
}

/// Waits for as long as this number of bytes are on the wire.
fn transmit(len: usize) {
    thread::sleep(BYTE * len as u32);
}
