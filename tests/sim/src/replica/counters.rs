//! The coverage counters of a replica's server.

/// Coverage counters: how often each event has occurred at a server, across all restarts.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Seen {
    /// Proposals that were reported as committed.
    pub committed: u64,
    /// Proposals that were reported as rejected.
    pub rejected: u64,
    /// Proposals whose outcome is unknown, because a snapshot has replaced their entries.
    pub unknown: u64,
    /// Proposals that were refused because too many entries were uncommitted, or too many proposals were pending.
    pub refused: u64,
    /// Calls of the maximum length.
    pub full_calls: u64,
    /// Calls with entries from before the snapshot.
    pub kept_calls: u64,
    /// Chunks of snapshots that were sent.
    pub chunks: u64,
    /// Chunks that were sent while others were in flight to the same follower.
    pub chunks_together: u64,
    /// Chunks that arrived one by one and were stored together.
    pub chunks_joined: u64,
    /// Snapshots that were begun while another one was being sent.
    pub begun_while_sending: u64,
    /// Replies that showed again that a follower had not taken the entries of the last call, before the leader repeated
    /// them.
    pub withheld: u64,
    /// Snapshots that were loaded.
    pub loaded: u64,
    /// Steps of the disk that took time.
    pub slow_steps: u64,
    /// Outputs that were returned while a batch was being written.
    pub meanwhile: u64,
    /// Batches that were interrupted by a crash.
    pub interrupted: u64,
    /// Batches that failed.
    pub failed: u64,
}
