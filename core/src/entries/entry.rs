//! [`LogEntry`]: one entry of a log, owned or borrowed.

use crate::{ClusterConfig, Term};

/// One entry of the log (§5.3).
///
/// ```
/// use raftbare::{LogEntry, Term};
///
/// assert_ne!(LogEntry::Command, LogEntry::Term(Term::new(1)));
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum LogEntry {
    /// The first entry of a leader: from here on the entries belong to this term. Once it is committed, so
    /// are all entries before it (§5.4.2, §8).
    Term(Term),
    /// A configuration of the cluster. It is in force as soon as it is in the log (§6).
    ClusterConfig(ClusterConfig),
    /// A command. You keep its content under its position.
    Command,
}

/// A borrowed entry.
#[derive(Debug, Clone, Copy)]
pub(crate) enum EntryRef<'a> {
    Term(Term),
    ClusterConfig(&'a ClusterConfig),
    Command,
}

impl EntryRef<'_> {
    pub(crate) fn cloned(self) -> LogEntry {
        match self {
            Self::Term(term) => LogEntry::Term(term),
            Self::ClusterConfig(config) => LogEntry::ClusterConfig(config.clone()),
            Self::Command => LogEntry::Command,
        }
    }
}
