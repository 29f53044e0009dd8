//! [`Replayer`]: the thread that decodes snapshots, and makes new ones and other copies of the state, so that the node need
//! not wait for them.

use std::fmt;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc::{Sender, channel};
use std::thread;

use raftbare::LogPosition;
use raftbare::replica::{NewSnapshot, Snapshot};
use raftbare_service::FormatError;
use raftbare_service::driver::{Done, Replay, ReplicatedState};

use crate::internal::checksum::checksum;
use crate::internal::store::{Payload, StoreError};

/// The end of a job, or of the store.
pub type Report<S> = Result<Done<S, Payload>, StoreError>;

/// Takes the position of the last entry in a state, and the state.
pub type Then = Box<dyn FnOnce(LogPosition, Result<Vec<u8>, FormatError>) + Send>;

/// The use of the stored snapshot.
pub(super) enum Purpose {
    /// It takes the place of the state.
    Load(Snapshot),
    /// The next snapshot is made from it.
    Replace(NewSnapshot, Replay<Payload>),
    Copy(Then, Replay<Payload>),
}

impl Purpose {
    pub(super) fn snapshot(&self) -> Option<&Snapshot> {
        match self {
            Self::Load(snapshot) => Some(snapshot),
            Self::Replace(_, replay) | Self::Copy(_, replay) => replay.last(),
        }
    }
}

impl fmt::Debug for Purpose {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Load(_) => "Load",
            Self::Replace(..) => "Replace",
            Self::Copy(..) => "Copy",
        })
    }
}

/// Works on states. When this is dropped, the thread ends after the present one. It has no part of the store, so a node that
/// stops does not wait for it.
#[derive(Debug)]
pub(super) struct Replayer(Sender<(Vec<u8>, Purpose)>);

impl Replayer {
    /// Starts the thread. It reports the new states and snapshots.
    pub(super) fn start<S: ReplicatedState + Default>(
        id: u64,
        report: impl Fn(Report<S>) + Send + 'static,
    ) -> io::Result<Self> {
        let (sender, tasks) = channel();
        let thread = thread::Builder::new().name(format!("raft-save-{id}"));
        thread.spawn(move || {
            for (bytes, purpose) in tasks {
                run::<S>(bytes, purpose, &report);
            }
        })?;
        Ok(Self(sender))
    }

    /// Begins with the bytes of the stored snapshot.
    pub(super) fn begin(&self, bytes: Vec<u8>, purpose: Purpose) {
        // The thread only ends after this is dropped.
        let _ = self.0.send((bytes, purpose));
    }
}

fn run<S: ReplicatedState + Default>(bytes: Vec<u8>, purpose: Purpose, report: impl Fn(Report<S>)) {
    let expected = purpose.snapshot().map_or(0, Snapshot::checksum);
    if checksum(&bytes) != expected {
        let error = StoreError::damaged("a snapshot has the wrong checksum");
        return report(Err(error));
    }
    match purpose {
        Purpose::Load(snapshot) => {
            let state = guard(|| {
                let mut state = S::default();
                state.load(&bytes).map(|()| state)
            });
            report(Ok(Done::Decoded(snapshot, state)));
        }
        Purpose::Replace(new, replay) => {
            let bytes = guard(|| replay.run(S::default(), bytes));
            report(Ok(Done::Replayed(new, bytes)));
        }
        Purpose::Copy(then, replay) => {
            let end = replay.end();
            then(end, guard(|| replay.run(S::default(), bytes)));
        }
    }
}

/// Takes a panic of the state machine for an error.
fn guard<T>(run: impl FnOnce() -> Result<T, FormatError>) -> Result<T, FormatError> {
    catch_unwind(AssertUnwindSafe(run)).unwrap_or(Err(FormatError))
}
