//! Signals that ask the process to stop.

use std::fmt::Display;
use std::{io, thread};

use raftbare_server::internal::signals;
use tokio::sync::oneshot;

use crate::util::failure::Failure;

/// Receives Ctrl-C (`SIGINT`) and `SIGTERM`.
///
/// Once this value has been created, these signals no longer terminate the process. Keep calling [`next`](Self::next) during
/// shutdown, so that a second Ctrl-C has an effect.
#[derive(Debug)]
pub(crate) struct StopSignals(signals::StopSignals);

impl StopSignals {
    pub(crate) fn new() -> Result<Self, Failure> {
        signals::StopSignals::new()
            .map(Self)
            .map_err(cannot_install)
    }

    /// As [`new`](Self::new), and also ignores SIGHUP. The other commands end with their terminal.
    pub(crate) fn of_node() -> Result<Self, Failure> {
        signals::ignore_hangup().map_err(cannot_install)?;
        Self::new()
    }

    /// Waits for the next signal.
    pub(crate) async fn next(&mut self) {
        self.0.next().await;
    }

    /// Waits for the next signal or, if `also_by_stdin` is set, for standard input to close.
    pub(crate) async fn next_or_end_of_stdin(&mut self, also_by_stdin: bool) {
        tokio::select! {
            () = self.next() => {}
            () = end_of_stdin(), if also_by_stdin => {}
        }
    }
}

fn cannot_install(error: impl Display) -> Failure {
    Failure::failed(format!("cannot install the signal handlers: {error}"))
}

async fn end_of_stdin() {
    let (ended, end) = oneshot::channel();
    at_end_of_stdin(move || _ = ended.send(()));
    let _ = end.await;
}

/// Calls `then` on another thread when standard input closes.
pub(crate) fn at_end_of_stdin(then: impl FnOnce() + Send + 'static) {
    // A read from standard input cannot be cancelled, so it needs a detached thread.
    thread::spawn(move || {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        then();
    });
}
