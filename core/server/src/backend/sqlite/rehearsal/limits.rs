//! [`Limits`]: ends a rehearsal before it fills the disk, at its deadline, or when it is no longer needed.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use rusqlite::Connection;

use crate::StopKind;
use crate::storage::database::error::DatabaseError;

/// A rehearsal leaves half of the free space to the node, but no more than this.
const MAX_RESERVE: u64 = 1 << 30;
/// The limits are checked after this many SQLite instructions, and the free space at most once in this interval.
const INSTRUCTIONS: i32 = 100;
const SPACE_INTERVAL: Duration = Duration::from_millis(1);

/// Why a rehearsal has no result.
#[derive(Debug, Clone)]
pub(super) enum Interruption {
    /// The disk needs this many more free bytes before a copy can begin.
    NoSpaceForCopy {
        missing: u64,
    },
    NoSpace,
    Deadline,
    Cancelled,
    Error(DatabaseError),
}

impl<E: Into<DatabaseError>> From<E> for Interruption {
    fn from(error: E) -> Self {
        match error.into() {
            error if error.cause().kind() == StopKind::DiskFull => Self::NoSpace,
            error => Self::Error(error),
        }
    }
}

/// Returns the free bytes on the disk of a file.
pub(super) type FreeSpace = fn(&Path) -> io::Result<u64>;

/// Returns the free space with which a rehearsal may write this many bytes.
pub(super) fn space_for(bytes: u64) -> u64 {
    bytes + bytes.min(MAX_RESERVE)
}

/// The limits of one rehearsal. Clones share the interruption.
#[derive(Debug, Clone)]
pub(super) struct Limits {
    database: PathBuf,
    free_space: FreeSpace,
    /// The bytes that must stay free.
    reserve: u64,
    deadline: Option<Instant>,
    interruption: Arc<OnceLock<Interruption>>,
}

impl Limits {
    pub(super) fn new(
        database: PathBuf,
        free_space: FreeSpace,
        deadline: Option<Instant>,
    ) -> io::Result<Self> {
        Ok(Self {
            reserve: MAX_RESERVE.min(free_space(&database)? / 2),
            database,
            free_space,
            deadline,
            interruption: Arc::default(),
        })
    }

    /// Returns the bytes that the rehearsal may still write.
    fn space(&self) -> io::Result<u64> {
        Ok((self.free_space)(&self.database)?.saturating_sub(self.reserve))
    }

    pub(super) fn cancel(&self) {
        let _ = self.interruption.set(Interruption::Cancelled);
    }

    /// Interrupts the statements of a connection at the limits. `on_progress` is called while they run.
    pub(super) fn enforce(
        &self,
        connection: &mut Connection,
        mut on_progress: impl FnMut() + Send + 'static,
    ) -> Result<(), Interruption> {
        // One instruction can write a row of a gigabyte.
        let pragma = |name| connection.pragma_query_value(None, name, |row| row.get::<_, u64>(0));
        let pages = pragma("page_count")? + self.space()? / pragma("page_size")?;
        let pages = u32::try_from(pages).unwrap_or(u32::MAX);
        connection.pragma_update(None, "max_page_count", pages)?;
        let (this, mut next) = (self.clone(), Instant::now());
        let must_interrupt = move || {
            if Instant::now() >= next {
                on_progress();
                if let Err(interruption) = this.check() {
                    let _ = this.interruption.set(interruption);
                }
                next = Instant::now() + SPACE_INTERVAL;
            }
            this.interruption.get().is_some()
        };
        Ok(connection.progress_handler(INSTRUCTIONS, Some(must_interrupt))?)
    }

    fn check(&self) -> Result<(), Interruption> {
        if self.deadline.is_some_and(|it| it <= Instant::now()) {
            return Err(Interruption::Deadline);
        }
        match self.space()? {
            0 => Err(Interruption::NoSpace),
            _ => Ok(()),
        }
    }

    /// Returns the result of some work, unless the work was interrupted. An interrupted step can look like a failed step.
    pub(super) fn unless_interrupted<T>(
        &self,
        result: Result<T, Interruption>,
    ) -> Result<T, Interruption> {
        self.interruption.get().cloned().map_or(result, Err)
    }
}
