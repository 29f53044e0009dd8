//! [`StopSignals`]: the signals that ask a process to stop. SIGHUP is none of them.

use std::io;

#[cfg(unix)]
use tokio::signal::unix::{Signal, SignalKind, signal};
#[cfg(windows)]
use tokio::signal::windows::{CtrlC, ctrl_c};

/// Receives Ctrl-C (`SIGINT`) and `SIGTERM`. Once this value has been created, they no longer terminate the process.
#[derive(Debug)]
pub struct StopSignals {
    #[cfg(unix)]
    interrupt: Signal,
    #[cfg(unix)]
    terminate: Signal,
    #[cfg(windows)]
    interrupt: CtrlC,
}

impl StopSignals {
    /// Installs the handlers. Call this within a runtime.
    pub fn new() -> io::Result<Self> {
        Ok(Self {
            #[cfg(unix)]
            interrupt: signal(SignalKind::interrupt())?,
            #[cfg(unix)]
            terminate: signal(SignalKind::terminate())?,
            #[cfg(windows)]
            interrupt: ctrl_c()?,
        })
    }

    /// Waits for the next signal.
    pub async fn next(&mut self) {
        #[cfg(unix)]
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
        #[cfg(windows)]
        let _ = self.interrupt.recv().await;
    }
}

/// Keeps SIGHUP from ending this process. Call this within a runtime.
///
/// Hooks send that signal after they have renewed a certificate or rotated a log, and systemd does not restart a process
/// that it has ended.
pub fn ignore_hangup() -> io::Result<()> {
    // tokio never uninstalls a handler.
    #[cfg(unix)]
    drop(signal(SignalKind::hangup())?);
    Ok(())
}
