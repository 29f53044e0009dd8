//! [`Token`]: lets a caller retry one write at any node.
//!
//! The node opens a session, which deduplicates the write, and only then gives the caller a token with that session's ID. A
//! write with a token never opens a session itself, so a token that has expired, was made up, or comes from another cluster
//! applies nothing.

use std::fmt;
use std::hash::{BuildHasher as _, RandomState};
use std::time::Duration;

use raftbare_service::engine::ClientWrite;
use tokio::time::sleep;

use super::failure::{Failure, UNKNOWABLE};
use crate::Status;
use crate::inbox::visit;
use crate::rpc::connection::Connections;

/// Only an entry with this first unacknowledged sequence number opens a session.
const OPENING_SEQ: u64 = 1;
/// The sequence number of a token's write, which is also its first unacknowledged one.
const WRITE_SEQ: u64 = OPENING_SEQ + 1;
/// The time after which the entry that opens a session may be lost. It doubles with each attempt, which adds to the work of a
/// cluster that may only be slow.
const FIRST_RETRY: Duration = Duration::from_millis(500);

/// Its text is a wire format, because one node issues a token and another reads it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Token {
    session: u64,
    /// The CRC of the command's JSON. A session compares no commands, and would give the first answer to a second command.
    /// The encoded command would not do, because the order of a `HashMap` differs between attempts.
    checksum: u32,
}

impl Token {
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (session, checksum) = text.split_at_checked(16).filter(|_| text.len() == 24)?;
        Some(Self {
            session: u64::from_str_radix(session, 16).ok()?,
            checksum: u32::from_str_radix(checksum, 16).ok()?,
        })
    }

    /// Opens a session, without a timeout. Returns `None` if the node has stopped or is excluded.
    pub(super) async fn issue(node: &Connections, checksum: u32) -> Option<Self> {
        let mut sessions = Vec::new();
        let mut status = node.status.clone();
        let mut patience = FIRST_RETRY;
        loop {
            let asked = leadership(&status.borrow());
            // Each attempt has its own session. Otherwise a delayed attempt could open the session again after its expiry.
            let session = RandomState::new().hash_one(());
            sessions.push(session);
            visit(&node.inbox, move |context| {
                context
                    .engine
                    .acknowledge(session, OPENING_SEQ, context.now_ms);
            })
            .await?;
            let has_new_leader =
                |status: &Status| leadership(status).is_some_and(|new| Some(new) != asked);
            tokio::select! {
                biased;
                opened = first_open(node, &sessions) => return opened.map(|session| Self { session, checksum }),
                _ = status.wait_for(has_new_leader) => patience = FIRST_RETRY,
                () = sleep(patience) => patience = patience.saturating_mul(2),
            }
        }
    }

    /// Returns the write for an encoded command, whose JSON has this checksum.
    pub(super) async fn redeem(
        self,
        node: &Connections,
        command: Vec<u8>,
        checksum: u32,
    ) -> Result<ClientWrite, Failure> {
        if checksum != self.checksum {
            let reason = "the token was not issued for this command: send the same bytes as to /token, and get a new token for \
                          each write";
            return Err(Failure::new(UNKNOWABLE, reason));
        }
        // The leader acknowledges old answers when they take too much memory. A retry would then get no response.
        let is_dropped = visit(&node.inbox, move |context| {
            context.engine.is_overtaken(self.session, WRITE_SEQ)
        });
        match is_dropped.await {
            None => Err(Failure::unavailable()),
            Some(true) if node.machine.backend.has_database => Err(Failure::new(
                UNKNOWABLE,
                "the command has run, but the cluster no longer knows whether its SQL has failed: find out with a query",
            )),
            Some(true) => Err(Failure::applied("the cluster no longer has its answer")),
            Some(false) => Ok(ClientWrite {
                session: self.session,
                number: WRITE_SEQ,
                open_from: WRITE_SEQ,
                command,
            }),
        }
    }
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}{:08x}", self.session, self.checksum)
    }
}

/// Returns the term and its leader, if one is known.
fn leadership(status: &Status) -> Option<(u64, u64)> {
    Some((status.term, status.leader?))
}

/// Waits until this node's state has one of these sessions.
async fn first_open(node: &Connections, sessions: &[u64]) -> Option<u64> {
    loop {
        let applied = node.status.borrow().applied;
        let sessions = sessions.to_vec();
        let open = visit(&node.inbox, move |context| {
            let is_open = |session: &u64| context.engine.is_overtaken(*session, OPENING_SEQ - 1);
            sessions.into_iter().find(is_open)
        });
        if let Some(session) = open.await? {
            return Some(session);
        }
        node.index_after(applied).await?;
    }
}
