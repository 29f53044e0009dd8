//! Signals that ask the process to stop.

use std::{io, thread};

use tokio::sync::oneshot;

use crate::util::failure::Failure;

/// Receives Ctrl-C (`SIGINT`) and `SIGTERM`.
///
/// Once this value has been created, these signals no longer terminate the process. Keep calling [`next`](Self::next) during
/// shutdown, so that a second Ctrl-C has an effect.
#[derive(Debug)]
pub struct StopSignals {
    #[cfg(unix)]
    interrupt: tokio::signal::unix::Signal,
    #[cfg(unix)]
    terminate: tokio::signal::unix::Signal,
    #[cfg(windows)]
    interrupt: tokio::signal::windows::CtrlC,
}

impl StopSignals {
    pub fn new() -> Result<Self, Failure> {
        #[cfg(unix)]
        let signals = || {
            use tokio::signal::unix::{SignalKind, signal};
            Ok(Self {
                interrupt: signal(SignalKind::interrupt())?,
                terminate: signal(SignalKind::terminate())?,
            })
        };
        #[cfg(windows)]
        let signals = || {
            let interrupt = tokio::signal::windows::ctrl_c()?;
            Ok(Self { interrupt })
        };
        let cannot = |error: io::Error| format!("cannot install the signal handlers: {error}");
        signals().map_err(|error| Failure::failed(cannot(error)))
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

    /// Waits for the next signal or, if `also_by_stdin` is set, for standard input to close.
    pub(crate) async fn next_or_end_of_stdin(&mut self, also_by_stdin: bool) {
        tokio::select! {
            () = self.next() => {}
            () = end_of_stdin(), if also_by_stdin => {}
        }
    }
}

async fn end_of_stdin() {
    let (ended, end) = oneshot::channel();
    // A read from standard input cannot be cancelled, so it needs a detached thread.
    thread::spawn(move || {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        let _ = ended.send(());
    });
    let _ = end.await;
}
