//! Writes and reports of an asynchronous disk (thesis §10.2.1).

use core::fmt::{Display, Formatter, Result as FmtResult};

use raftbare::{LogEntries, LogPosition, NodeId, Term};

use crate::disk::{Commands, Disk, Snapshot};

/// Data from the actions, to be written.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Write {
    /// The term and the vote.
    HardState(Term, Option<NodeId>),
    /// The entries, with the commands among them.
    Append(LogEntries, Commands),
    /// A snapshot. The node installs it as soon as it is written, so the disk never has a snapshot that the node does not
    /// know.
    Snapshot(Snapshot),
}

/// The report of a finished write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Report {
    /// This term and this vote are stored.
    HardState(Term, Option<NodeId>),
    /// The log is stored up to here.
    Log(LogPosition),
}

impl Write {
    /// Performs the write.
    ///
    /// # Errors
    ///
    /// If the write does not match the stored data.
    pub fn make(self, disk: &mut Disk) -> Result<(), &'static str> {
        match self {
            Self::HardState(term, vote) => {
                disk.current_term = term;
                disk.voted_for = vote;
            }
            Self::Append(entries, commands) => {
                let stored = disk.snapshot.position;
                // A snapshot has arrived meanwhile, so only the entries that follow the snapshot are written.
                let rest = if entries.prev_position().index < stored.index {
                    entries.since(stored)
                } else {
                    Some(entries)
                };
                if let Some(rest) = rest {
                    disk.append(&rest, &commands, usize::MAX)?;
                }
            }
            // A newer snapshot has overtaken this one, which would take the log back.
            Self::Snapshot(snapshot) if snapshot.position.index < disk.snapshot.position.index => {}
            Self::Snapshot(snapshot) => disk.install(snapshot),
        }
        Ok(())
    }

    /// The report for this write. For a snapshot, the node also gets its configuration.
    #[must_use]
    pub fn report(&self) -> Option<Report> {
        match self {
            Self::HardState(term, vote) => Some(Report::HardState(*term, *vote)),
            Self::Append(entries, _) => Some(Report::Log(entries.last_position())),
            Self::Snapshot(_) => None,
        }
    }
}

impl Display for Write {
    fn fmt(&self, f: &mut Formatter<'_>) -> FmtResult {
        match self {
            Self::HardState(term, vote) => Report::HardState(*term, *vote).fmt(f),
            Self::Append(entries, _) => entries.fmt(f),
            Self::Snapshot(snapshot) => {
                write!(f, "snapshot {} {}", snapshot.position, snapshot.config)
            }
        }
    }
}

impl Display for Report {
    fn fmt(&self, f: &mut Formatter<'_>) -> FmtResult {
        match self {
            Self::HardState(term, None) => write!(f, "t{term} vote -"),
            Self::HardState(term, Some(vote)) => write!(f, "t{term} vote {vote}"),
            Self::Log(position) => position.fmt(f),
        }
    }
}
