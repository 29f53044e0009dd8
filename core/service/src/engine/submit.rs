//! New requests: validates the writes, reads and membership changes of this node's clients, and queues them for the next turn.

use alloc::vec::Vec;

use raftbare::replica::Payload;

use super::Engine;
use super::error::{Error, RequestId};
use super::members::Change;
use super::requests::ClientWrite;
use crate::raw::RawMachine;

impl<M: RawMachine, P: Payload> Engine<M, P> {
    /// Submits an encoded command. The engine forwards the command to the leader and retries, and the cluster applies
    /// it at most once. The response is an [`Output::Answer`](super::Output::Answer).
    #[doc(alias("propose"))]
    pub fn write(&mut self, command: Vec<u8>, now_ms: u64) -> Result<RequestId, Error> {
        self.check_command(&command)?;
        let version = self.version_for(&command);
        self.requests
            .write(command, version, now_ms, &mut self.random)
    }

    /// Like [`write`](Self::write), for a remote client that has its own session, and retries until it has the
    /// response. The engine does not know of the client's earlier attempts, so a refusal says nothing about their outcome.
    pub fn write_for_client(
        &mut self,
        write: ClientWrite,
        now_ms: u64,
    ) -> Result<RequestId, Error> {
        self.check_command(&write.command)?;
        let version = self.version_for(&write.command);
        self.requests.write_for_client(write, version, now_ms)
    }

    /// Validates a command, so that the log gets no command that nodes cannot apply.
    pub(super) fn check_command(&self, command: &[u8]) -> Result<(), Error> {
        self.check_version()?;
        if command.len() > self.max_command {
            return Err(Error::TooLong(self.max_command));
        }
        let checked = self.machine().check_raw(command);
        checked.map_err(|_| Error::Unreadable)
    }

    /// Begins a linearizable read. When its [`Output::Answer`](super::Output::Answer) is `Ok`, [`machine`](Self::machine)
    /// reflects every write that completed before this call.
    #[doc(alias("read_index", "linearizable_read"))]
    pub fn read(&mut self, now_ms: u64) -> Result<RequestId, Error> {
        self.check_version()?;
        self.requests.read(now_ms)
    }

    /// Submits a membership change, on any node. An [`Output::Answer`](super::Output::Answer) follows when the change
    /// is complete or refused, or when no leader has responded for [`Options::timeout_ms`](super::Options::timeout_ms).
    pub fn change_members(&mut self, change: Change, now_ms: u64) -> Result<RequestId, Error> {
        let id = self.requests.next_id()?;
        self.changes.begin(id, change, now_ms, self.timeout_ms);
        Ok(id)
    }

    /// Cancels the oldest request for this change, because its client is gone. The leader completes the steps that it
    /// has begun.
    pub fn cancel_change(&mut self, change: &Change) {
        self.changes.cancel_change(change);
    }

    /// Returns the session ID and the sequence number of a pending write, which identify the write in the log.
    pub fn session_and_seq(&self, id: RequestId) -> Option<(u64, u64)> {
        self.requests.session_and_seq(id)
    }
}
