//! The client protocol. A client sends one [`Request`] frame at a time, and the node sends one [`Response`] frame back.
//!
//! Postcard encodes fields and variants by position, so their order is fixed.
//!
//! May import `erased` and the modules before it in `lib.rs`.

pub(crate) mod client_types;
pub(crate) mod command;
pub(crate) mod encoding;
pub(crate) mod format;
#[cfg(feature = "web")]
pub(crate) mod json;
#[cfg(feature = "http")]
pub(crate) mod json_body;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftbare_service::engine;
use serde::{Deserialize, Serialize};

use crate::error::sqlite_failure;

/// The long-poll timeout: how long a node holds a watch before the client must renew it.
pub(crate) const WATCH_TIMEOUT: Duration = Duration::from_secs(20);

/// During a long poll, a node sends an empty frame this often. Without that, a watch would need up to 22 s to leave a
/// partitioned node.
pub(crate) const WATCH_KEEPALIVE: Duration = Duration::from_millis(500);

/// The maximum length of a frame between a client and a node.
pub(crate) const MAX_FRAME: usize = 64 << 20;
/// The maximum length of a command, an answer or a state in such a frame.
pub(crate) const MAX_CONTENT: usize = MAX_FRAME - 64;

/// The prefix of the error text for a skipped poison command. Do not change it: clients recognize the error only by this text.
const SKIPPED: &str = "`apply` has failed at this command";

/// A client's request.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    /// A command. Retries with the same session and sequence number are deduplicated.
    Write {
        session: u64,
        /// The sequence number within the session.
        seq: u64,
        /// The first unacknowledged sequence number: the client has the answers to all earlier commands.
        first_unacked: u64,
        #[serde(with = "as_bytes")]
        command: Vec<u8>,
    },
    /// A linearizable read of the whole state. The state is omitted if its index is `known`.
    Read { known: u64 },
    /// A long poll for the first state after index `known`.
    Watch { known: u64 },
    /// A query, which the node evaluates. The client's [types](client_types) can follow in the same frame.
    Query {
        when: When,
        #[serde(with = "as_bytes")]
        query: Arc<Vec<u8>>,
    },
    /// The client is closing, and acknowledges all commands below this sequence number.
    End { session: u64, first_unacked: u64 },
    /// A peer asks for a copy of the state. See [`state_transfer`](crate::backend::state_transfer).
    Transfer {
        /// Whether the peer wants the log entries after a copy of a database, too.
        wants_log: bool,
    },
}

/// The consistency of a query. The variant names are part of the JSON protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum When {
    /// A linearizable read.
    Fresh,
    /// A stale read of the node's local state.
    Old,
    /// A long poll for the first result whose digest differs from this digest.
    Changed(u64),
}

impl Request {
    /// Returns whether this is a long poll, for which the node waits for a change before it responds.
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

/// A node's response to a [`Request`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Response {
    /// The answer of the applied command.
    Written(#[serde(with = "as_bytes")] Vec<u8>),
    /// The client already has the state or the query's result.
    NotModified,
    /// The encoded state as of this log index.
    State {
        index: u64,
        #[serde(with = "as_bytes")]
        bytes: Arc<Vec<u8>>,
    },
    /// The request was rejected for this reason, and must not be retried.
    Invalid(String),
    /// This node cannot serve the request now. The client should try another node.
    Failed,
    /// The session has expired, or is newer than the state with which the cluster was restored or recovered.
    UnknownSession,
    /// The cluster excludes this node for this reason. The client should try another node.
    Excluded(String),
    /// The encoded result of a query, with a digest for [`When::Changed`].
    Found {
        digest: u64,
        #[serde(with = "as_bytes")]
        bytes: Arc<Vec<u8>>,
    },
    /// The command was applied, but its answer cannot be sent, for this reason.
    Applied(String),
}

impl Response {
    /// Returns the payload, which is always the end of the encoded response.
    pub(crate) fn content(&self) -> &[u8] {
        match self {
            Self::Written(bytes) => bytes,
            Self::State { bytes, .. } | Self::Found { bytes, .. } => bytes,
            _ => &[],
        }
    }

    /// Encodes the part before the [content](Self::content), if the content is too long to be copied in one step.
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
}

/// Returns whether the reason of a [`Response::Invalid`] is the result of a log entry, and so holds for all attempts of a write.
pub(crate) fn is_from_log(reason: &str) -> bool {
    reason.starts_with(SKIPPED) || sqlite_failure::matches(reason)
}

impl From<engine::Error> for Response {
    fn from(error: engine::Error) -> Self {
        match error {
            engine::Error::Busy | engine::Error::TimedOut => Self::Failed,
            engine::Error::UnknownSession => Self::UnknownSession,
            engine::Error::NeedsVersion(version) => {
                Self::Invalid(crate::error::needs_version(version))
            }
            engine::Error::Outdated | engine::Error::Quarantined => {
                Self::Excluded(error.to_string())
            }
            error => Self::Invalid(error.to_string()),
        }
    }
}

/// The members of a cluster. After a change, the node appends them to the frame of its next response.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Members {
    pub(crate) cluster: Option<u64>,
    pub(crate) nodes: BTreeMap<u64, String>,
}

/// Serializes a byte vector in one copy. The encoding is the same as serde's default, which goes byte by byte.
mod as_bytes {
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
