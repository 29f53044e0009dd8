//! [`Rehearsal`]: tries the pending migration steps on a node's real rows, before the leader [finalizes](super::finalizer) the
//! steps and all nodes must run them.
//!
//! A small database is tried *in place*: on the node's thread, in a transaction that is rolled back. A large database is tried
//! on a copy, on another thread, while commands continue.
//!
//! Rows can change after a rehearsal. So just before it finalizes, when it has applied its whole log, the leader makes a *last
//! check*. If the database is small, or the steps took at most 100 ms on the copy, it tries them again in place. Otherwise it
//! relies on its rehearsal on the copy, but repeats that rehearsal in these cases:
//!
//! - The rehearsal is not *recent*: at some time since it ended, this node did not lead, or a member was not ready to finalize.
//!   With `hold_upgrades`, a rehearsal is recent only if it ended during the current call of `finalize-upgrade`.
//! - A table that was empty in the copy has rows now. The steps were tried on no row of that table.
//! - A step drops a table that no row of the copy referenced, and now a row references that table through a foreign key.
//!
//! Without a last trial in place, the steps can still fail on a row that was written after the copy.
//!
//! Commands can repair the rows on which a step fails. So a node repeats a failed rehearsal if it has applied entries since.
//!
//! | Database | Rehearsal | Pause before a repetition, at least 1 s |
//! |---|---|---|
//! | up to 8 MiB | in a transaction that is rolled back. Requests wait meanwhile | 20 times its duration |
//! | larger | on a copy in the data directory, while the node serves and reports `rehearsing`. That takes as long as `VACUUM INTO` and the steps, and needs space for the copy and for what the steps write. The WAL grows during the copy | 4 times its duration |
//!
//! A rehearsal leaves half of the free space unused, or 1 GiB if that is less. If the remaining space is too small, the node
//! tries the steps in place for up to 200 ms. If they take longer, it holds them back, and keeps retrying until they finish in
//! that time or there is space for a copy.

mod limits;
mod on_copy;
#[cfg(test)]
mod tests;
pub(super) mod trial;

use std::time::{Duration, Instant};

use tracing::{info, warn};

use self::limits::{FreeSpace, Interruption, Limits};
use self::on_copy::{OnCopy, Outcome, Pass};
use self::trial::Trial;
use super::schema::{Failure, Schema};
use super::shrink;
use super::writer::Writer;
use crate::storage::database::files::{self, Files};
use crate::util::free_space;
use crate::util::progress::LongWork;

/// A database of up to this many bytes is tried in place.
const SMALL: u64 = 8 << 20;
/// Steps that take up to this long on the copy get a last trial in place, which is abandoned after twice this time. That is
/// half of the shortest election timeout.
const QUICK: Duration = Duration::from_millis(100);
/// A rehearsal that has not passed is repeated after a multiple of its duration, because commands can repair the rows. A trial
/// in place delays commands, so it waits longer.
const BACKOFF_IN_PLACE: u32 = 20;
const BACKOFF_ON_COPY: u32 = 4;
const MIN_BACKOFF: Duration = Duration::from_secs(1);

/// The state of a node's database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Position {
    pub(super) version: u32,
    pub(super) applied: u64,
}

/// How close this node is to finalizing the pending steps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    /// This node follows, or a member is not ready.
    Waiting,
    /// This node leads, and all members are ready.
    Ready,
    /// As `Ready`, and the node has applied its whole log.
    Drained,
}

/// Why the pending steps must not be finalized.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Objection {
    Fails(Failure),
    /// The steps need a copy, for which the disk lacks this many bytes.
    NoSpaceForCopy {
        missing: u64,
    },
    /// The space has run out during the rehearsal, so the missing amount is unknown.
    NoSpace,
    /// Another fault of this machine has ended the rehearsal.
    Incomplete,
}

/// The result of the last rehearsal.
struct Finished {
    position: Position,
    verdict: Result<Pass, Objection>,
    /// Whether the rehearsal has run on a copy, and all members have been ready ever since it ended.
    is_recent: bool,
    retry_at: Instant,
}

/// A rehearsal on a copy.
struct Running {
    /// The copy is at least as new as this.
    position: Position,
    begun: Instant,
    thread: OnCopy,
}

/// Dropping this ends a running rehearsal, and closes its connections.
pub(super) struct Rehearsal {
    schema: Schema,
    files: Files,
    free_space: FreeSpace,
    finished: Option<Finished>,
    running: Option<Running>,
}

impl Rehearsal {
    pub(super) fn new(schema: Schema, files: Files) -> Self {
        Self {
            schema,
            files,
            free_space: |it| Ok(free_space::disk(it)),
            finished: None,
            running: None,
        }
    }

    /// Collects the result of a rehearsal on a copy, and forgets what concerns an earlier version. Call this first in each turn.
    pub(super) fn poll(&mut self, version: u32, stage: Stage) {
        if let Some(mut running) = self.running.take() {
            if running.position.version != version {
                running.thread.cancel();
            }
            match running.thread.take_outcome() {
                None => self.running = Some(running),
                Some(Err(Interruption::Cancelled)) => {}
                Some(outcome) => {
                    let duration = running.begun.elapsed();
                    let has_passed = matches!(outcome, Ok(Ok(_)));
                    info!(?duration, has_passed, "the rehearsal has ended");
                    self.finished = Some(Finished {
                        is_recent: true,
                        ..Finished::new(running.position, outcome, duration * BACKOFF_ON_COPY)
                    });
                }
            }
        }
        self.finished.take_if(|it| it.position.version != version);
        if let Some(finished) = &mut self.finished {
            finished.is_recent &= stage >= Stage::Ready;
        }
    }

    pub(super) fn objection(&self) -> Option<&Objection> {
        self.finished.as_ref()?.verdict.as_ref().err()
    }

    pub(super) fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Returns whether the steps may be finalized at exactly this position.
    pub(super) fn has_passed(&self, position: Position) -> bool {
        matches!(&self.finished, Some(it) if it.position == position && it.verdict.is_ok())
    }

    /// Returns whether [`run`](Self::run) is needed.
    pub(super) fn is_due(&self, position: Position, stage: Stage) -> bool {
        if self.is_running() || position.version as usize >= self.schema.steps.len() {
            return false;
        }
        let Some(last) = &self.finished else {
            return true;
        };
        match last.verdict {
            Ok(_) => stage == Stage::Drained && last.position != position,
            Err(Objection::Fails(_)) if last.position == position => false,
            Err(_) => Instant::now() >= last.retry_at,
        }
    }

    /// Tries the pending steps, or starts the thread that does. The node's writer must have committed.
    pub(super) fn run(&mut self, live: &Writer, position: Position) {
        let (_work, begun) = (LongWork::begin(), Instant::now());
        let Some((bytes, _)) = live.attempt(shrink::space) else {
            return;
        };
        let outcome = match bytes <= SMALL {
            true => Some(self.try_in_place(live, None)),
            false => self.try_without_copy(live, bytes),
        };
        let outcome = outcome.or_else(|| self.start_on_copy(position, bytes).err().map(Err));
        if let Some(outcome) = outcome {
            let backoff = begun.elapsed() * BACKOFF_IN_PLACE;
            self.finished = Some(Finished::new(position, outcome, backoff));
        }
    }

    /// Returns `None` if a large database of this many bytes needs a rehearsal on a copy.
    fn try_without_copy(&mut self, live: &Writer, bytes: u64) -> Option<Outcome> {
        if let Some(last) = self.finished.take_if(|it| it.verdict.is_ok()) {
            return self.last_check(live, last);
        }
        // A copy is preferred, because a deadline cannot interrupt a single SQLite instruction, and dropping a table is one.
        let lacks_space =
            self.check_space(bytes).is_err() || self.objection() == Some(&Objection::NoSpace);
        lacks_space.then(|| self.try_quickly(live))?
    }

    /// Checks whether a passed rehearsal still holds for the present rows. Returns `None` if they need a new rehearsal on a copy.
    fn last_check(&self, live: &Writer, last: Finished) -> Option<Outcome> {
        let pass = last.verdict.ok()?;
        if pass.duration <= QUICK {
            match self.try_quickly(live) {
                None => {}
                Some(Ok(Ok(_))) => return Some(Ok(Ok(pass))),
                outcome => return outcome,
            }
        }
        (last.is_recent && !pass.misses_rows(&live.connection)).then_some(Ok(Ok(pass)))
    }

    /// Tries the steps in place. Returns `None` if they take too long for that.
    fn try_quickly(&self, live: &Writer) -> Option<Outcome> {
        match self.try_in_place(live, Some(Instant::now() + 2 * QUICK)) {
            Err(Interruption::Deadline) => None,
            outcome => Some(outcome),
        }
    }

    fn try_in_place(&self, live: &Writer, deadline: Option<Instant>) -> Outcome {
        let limits = Limits::new(self.files.database(), self.free_space, deadline)?;
        // A second connection leaves no trace in the caches of the writer.
        let run = || {
            let mut trial = Trial::begin(files::connect(&self.files.database())?, self.schema)?;
            limits.enforce(trial.connection(), || ())?;
            Ok(trial.run()?.map_or(Ok(Pass::default()), Err))
        };
        // If the database has failed, the node is about to stop.
        let outcome = live.lend(run).unwrap_or(Err(Interruption::Cancelled));
        limits.unless_interrupted(outcome)
    }

    /// Fails unless the disk has room for a copy of this many bytes.
    fn check_space(&self, bytes: u64) -> Result<(), Interruption> {
        let free = (self.free_space)(&self.files.database())?;
        match limits::space_for(bytes).saturating_sub(free) {
            0 => Ok(()),
            missing => Err(Interruption::NoSpaceForCopy { missing }),
        }
    }

    fn start_on_copy(&mut self, position: Position, bytes: u64) -> Result<(), Interruption> {
        self.check_space(bytes)?;
        info!(bytes, "copying the database for a rehearsal");
        let limits = Limits::new(self.files.database(), self.free_space, None)?;
        self.running = Some(Running {
            position,
            begun: Instant::now(),
            thread: OnCopy::start(self.files.clone(), self.schema, limits)?,
        });
        Ok(())
    }
}

impl Finished {
    fn new(position: Position, outcome: Outcome, backoff: Duration) -> Self {
        let verdict = match outcome {
            Ok(result) => result.map_err(Objection::Fails),
            Err(Interruption::NoSpaceForCopy { missing }) => {
                Err(Objection::NoSpaceForCopy { missing })
            }
            Err(Interruption::NoSpace) => Err(Objection::NoSpace),
            Err(Interruption::Error(error)) => {
                warn!(error = %error.cause(), "cannot rehearse the new steps of SCHEMA");
                Err(Objection::Incomplete)
            }
            Err(Interruption::Deadline | Interruption::Cancelled) => Err(Objection::Incomplete),
        };
        Self {
            position,
            verdict,
            is_recent: false,
            retry_at: Instant::now() + backoff.max(MIN_BACKOFF),
        }
    }
}
