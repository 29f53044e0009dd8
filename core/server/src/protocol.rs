//! The questions of clients, and the answers. Both are frames, and take turns.

pub(crate) mod encoding;
pub(crate) mod failed_command;
pub(crate) mod format;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftbare_service::engine;
use serde::{Deserialize, Serialize};

/// How long a client waits for a new state before it must ask again.
pub(crate) const WATCH: Duration = Duration::from_secs(20);

/// A watched query runs at most this often.
pub(crate) const WATCH_PAUSE: Duration = Duration::from_millis(10);

/// The longest frame between a client and a node, and the longest command, answer or state in it.
pub(crate) const MAX_FRAME: usize = 64 << 20;
pub(crate) const MAX_CONTENT: usize = MAX_FRAME - 64;

/// A question of a client. Nodes before version 0.1.4 know the first three.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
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
    Query {
        when: When,
        #[serde(with = "at_once")]
        query: Arc<Vec<u8>>,
    },
    /// The client ends, and no longer needs the answers to commands below this number.
    End { session: u64, open_from: u64 },
    /// See [`transfer`](crate::backend::state_transfer).
    Transfer,
}

/// The state from which a query is answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum When {
    Fresh,
    Old,
    /// The first one whose answer has another digest than this. That can take a while.
    Changed(u64),
}

impl Request {
    /// Returns whether the node waits for a change before it replies.
    pub(crate) fn is_watch(&self) -> bool {
        matches!(
            self,
            Self::Watch { .. }
                | Self::Query {
                    when: When::Changed(_),
                    ..
                }
        )
    }
}

/// The answer to a question.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Response {
    Written(#[serde(with = "at_once")] Vec<u8>),
    /// The client has the state already.
    Known,
    State {
        index: u64,
        #[serde(with = "at_once")]
        bytes: Arc<Vec<u8>>,
    },
    /// Asking again is useless, for this reason.
    Invalid(String),
    /// This node cannot answer now. Another one may.
    Failed,
    /// The session has expired, or is newer than the state with which the cluster was restored or recovered.
    UnknownSession,
    /// This node is kept out of its cluster, for this reason. Another one may answer.
    Excluded(String),
    Found {
        digest: u64,
        #[serde(with = "at_once")]
        bytes: Arc<Vec<u8>>,
    },
    /// The command was applied, but its answer cannot be sent, for this reason.
    Applied(String),
}

impl Response {
    /// Returns the bytes with which the reply ends.
    pub(crate) fn content(&self) -> &[u8] {
        match self {
            Self::Written(bytes) => bytes,
            Self::State { bytes, .. } | Self::Found { bytes, .. } => bytes,
            _ => &[],
        }
    }

    /// Returns the bytes before the [content](Self::content), if that is too long to copy it at once.
    pub(crate) fn head_if_long(&self) -> Option<Vec<u8>> {
        let len = Some(self.content().len()).filter(|len| *len > 1 << 16)?;
        let empty = match *self {
            Self::State { index, .. } => Self::State {
                index,
                bytes: Arc::default(),
            },
            Self::Found { digest, .. } => Self::Found {
                digest,
                bytes: Arc::default(),
            },
            _ => Self::Written(Vec::new()),
        };
        let mut head = postcard::to_allocvec(&empty).ok()?;
        head.pop();
        postcard::to_extend(&len, head).ok()
    }

    /// Returns the reply as clients before version 0.1.4 can read it.
    pub(crate) fn for_old_client(self) -> Self {
        match self {
            Self::UnknownSession | Self::Excluded(_) | Self::Applied(_) => Self::Failed,
            reply => reply,
        }
    }
}

impl From<engine::Error> for Response {
    fn from(error: engine::Error) -> Self {
        match error {
            engine::Error::Busy | engine::Error::TimedOut => Self::Failed,
            engine::Error::UnknownSession => Self::UnknownSession,
            engine::Error::Outdated => Self::Excluded(error.to_string()),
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

    pub(super) fn deserialize<'a, D: Deserializer<'a>, T: From<Vec<u8>>>(
        from: D,
    ) -> Result<T, D::Error> {
        <&[u8]>::deserialize(from).map(|it| it.to_vec().into())
    }
}
