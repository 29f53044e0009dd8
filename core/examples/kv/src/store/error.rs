//! Errors of a store, and what an operator should do about them.

use std::fmt;
use std::io;

use raftbare_server::internal::store::{self, Cause};

use crate::failure::Failure;

/// A store has failed. The node must not promise anything after this.
#[derive(Debug)]
pub struct StoreError(store::StoreError);

impl StoreError {
    pub fn damaged(what: impl fmt::Display) -> Self {
        Self(store::StoreError::damaged(what))
    }

    pub(super) fn other(text: impl Into<String>) -> Self {
        Self(store::StoreError::other(text))
    }

    pub(crate) fn without_thread(error: &io::Error) -> Self {
        Self(store::StoreError::other(format!(
            "cannot start a thread: {error}"
        )))
    }

    /// Advice for an operator whose running node failed to store something.
    pub(crate) fn remedy(&self) -> &'static str {
        match self.0.cause() {
            Cause::Damaged => "",
            Cause::Full => ". Free some space, then start the node again",
            Cause::FileLimit => {
                ". Raise the limit on open files (`ulimit -n`), then start the node again"
            }
            Cause::Denied => ". Correct the permissions, then start the node again",
            // After a failed fsync the system may drop the data from its cache at any time, and reads it from there
            // until then: the next start would trust what a power failure takes away.
            Cause::Other => {
                ". Recent data may be missing on the disk although it can still be read. Restart the machine before \
                 you start this node again; if the disk is broken, `remove-node` this node, and `add-node` a new one \
                 with a number that was never used"
            }
        }
    }
}

impl fmt::Display for StoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)?;
        if self.0.cause() == Cause::Damaged {
            f.write_str(
                ". Do not start this node again with an empty store: `remove-node` it, and `add-node` a new node with \
                 a number that was never used",
            )?;
        }
        Ok(())
    }
}

impl std::error::Error for StoreError {}

impl From<store::StoreError> for StoreError {
    fn from(error: store::StoreError) -> Self {
        Self(error)
    }
}

impl From<StoreError> for store::StoreError {
    fn from(error: StoreError) -> Self {
        error.0
    }
}

impl From<io::Error> for StoreError {
    fn from(error: io::Error) -> Self {
        Self(error.into())
    }
}

impl From<redb::Error> for StoreError {
    fn from(error: redb::Error) -> Self {
        Self(match error {
            redb::Error::DatabaseAlreadyOpen => store::StoreError::in_use(),
            redb::Error::Io(error) => match store::StoreError::from(error) {
                // An fsync can have reported this. Unlike the log, redb does not write its last pages again when it opens.
                full if full.cause() == Cause::Full => {
                    store::StoreError::other(format!("{full}: free some space"))
                }
                error => error,
            },
            // No file of these programs has one of these.
            error @ (redb::Error::Corrupted(_)
            | redb::Error::UpgradeRequired(_)
            | redb::Error::TableTypeMismatch { .. }
            | redb::Error::TableIsMultimap(_)
            | redb::Error::TypeDefinitionChanged { .. }) => store::StoreError::damaged(error),
            error => store::StoreError::other(error.to_string()),
        })
    }
}

macro_rules! from_redb {
    ($($error:ident)*) => {
        $(impl From<redb::$error> for StoreError {
            fn from(error: redb::$error) -> Self {
                redb::Error::from(error).into()
            }
        })*
    };
}

from_redb!(CommitError DatabaseError SetDurabilityError StorageError TableError TransactionError);

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        Self::new(Self::STORE, error.to_string())
    }
}
