//! The questions of clients, and the answers. Both are frames, and take turns.

use std::collections::BTreeMap;
use std::time::Duration;

use raftbare_service::engine;
use serde::{Deserialize, Serialize};

/// How long a client waits for a new state before it must ask again.
pub(crate) const WATCH: Duration = Duration::from_secs(20);

/// A question of a client.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Question {
    /// A command, which is applied once for all questions with this session and number.
    Write {
        session: u64,
        number: u64,
        /// The client has received the answers to all commands with lower numbers.
        open_from: u64,
        #[serde(with = "at_once")]
        command: Vec<u8>,
    },
    /// The state, fresh, unless the client has that of this index.
    Read { known: u64 },
    /// The next state after that of this index. The answer can take a while.
    Watch { known: u64 },
}

/// The answer to a question.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Reply {
    Written(#[serde(with = "at_once")] Vec<u8>),
    /// The client has the state already.
    Known,
    State {
        index: u64,
        #[serde(with = "at_once")]
        bytes: Vec<u8>,
    },
    /// Asking again is useless, for this reason.
    Invalid(String),
    /// This node cannot answer now. Another one may.
    Failed,
    /// The session has expired, or is newer than the state with which the cluster was restored or recovered.
    UnknownSession,
    /// This node is kept out of its cluster, for this reason. Another one may answer.
    Excluded(String),
}

impl Reply {
    /// Returns the reply as clients before version 0.1.4 can read it.
    pub(crate) fn for_old_client(self) -> Self {
        match self {
            Self::UnknownSession | Self::Excluded(_) => Self::Failed,
            reply => reply,
        }
    }
}

impl From<engine::Error> for Reply {
    fn from(error: engine::Error) -> Self {
        match error {
            engine::Error::Busy | engine::Error::TimedOut => Self::Failed,
            engine::Error::UnknownSession => Self::UnknownSession,
            error => Self::Invalid(error.to_string()),
        }
    }
}

/// The members of a cluster. When they have changed, they follow the next reply in its frame.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Members {
    pub(crate) cluster: Option<u64>,
    pub(crate) nodes: BTreeMap<u64, String>,
}

/// Copies bytes at once. The frame is the same as if serde took them one by one.
mod at_once {
    use serde::{Deserialize, Deserializer, Serializer};

    pub(super) fn serialize<S: Serializer>(bytes: &[u8], to: S) -> Result<S::Ok, S::Error> {
        to.serialize_bytes(bytes)
    }

    pub(super) fn deserialize<'a, D: Deserializer<'a>>(from: D) -> Result<Vec<u8>, D::Error> {
        <&[u8]>::deserialize(from).map(<[u8]>::to_vec)
    }
}
