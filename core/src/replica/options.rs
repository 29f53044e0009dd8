//! [`ReplicaOptions`]: limits on memory and traffic.

use crate::codec::Limits;
use crate::{NodeOptions, StableLeadership};

/// The limits of a [`Replica`](super::Replica) on memory and traffic. They hold whatever other nodes send, and for each replica on
/// its own: with many groups on one host, they add up. A replica does not check that its options fit together.
///
/// To replicate longer commands, raise [`max_call_bytes`](Self::max_call_bytes); no other option must change. All nodes
/// of a cluster should have the same limits, because a node rejects envelopes that are longer than its own
/// [`max_envelope_bytes`](Self::max_envelope_bytes). To change a running cluster, first restart every node with a
/// [`Limits::bytes`] that fits the longer envelopes. Only then raise `max_call_bytes`, because a leader fills its calls with short
/// commands too. Lower a limit only when no log contains a longer command.
///
/// Each command stays in memory until a snapshot replaces it. Up to [`max_uncommitted`](Self::max_uncommitted) commands can
/// wait for their commit, so lower that number if you cannot afford so many of your longest commands.
///
/// ```
/// use raftbare::replica::ReplicaOptions;
///
/// let mut options = ReplicaOptions::default();
/// options.max_call_bytes = 1 << 20; // commands of up to 1 MiB
/// assert!(options.max_envelope_bytes() > 1 << 20);
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct ReplicaOptions {
    /// Maximum number of entries in a call. A longer call is shortened, and the rest follows after the reply. Default
    /// 1,024.
    pub max_call_entries: usize,
    /// Maximum number of payload bytes in a call, and so the length of the longest command:
    /// [`propose`](super::Replica::propose) rejects longer ones. Default 32,768.
    pub max_call_bytes: usize,
    /// Maximum number of calls with entries in flight to one follower, at most 16. A follower that answers none of them
    /// gets no more entries until it does. Default 8.
    pub max_calls_in_flight: usize,
    /// Maximum number of uncommitted entries in the log: further proposals are rejected. Default 4,096.
    pub max_uncommitted: u64,
    /// Maximum number of entries in the log after the snapshot. Further commands are rejected until there is a new
    /// snapshot, and a follower accepts no more commands than this. Must be higher than
    /// [`max_uncommitted`](Self::max_uncommitted). By default there is no limit.
    ///
    /// After you lower it, a log that is already longer can grow until the node knows of a commit, and so can take a snapshot.
    /// The cluster can still stop if the logs of a majority are within the new limit, and the leader has uncommitted entries
    /// beyond it. So lower it one node at a time, and keep it above the old `max_uncommitted`.
    pub max_log: u64,
    /// Maximum number of proposals, and of reads, that wait for their answers. Default 1,024 each.
    pub max_waiting: usize,
    /// Number of applied entries after which [`wants_snapshot`](super::Replica::wants_snapshot) returns `true`. It also
    /// does when the log is as long as [`max_log`](Self::max_log) allows. Default 10,000.
    pub snapshot_after: u64,
    /// Number of bytes in applied commands after which [`wants_snapshot`](super::Replica::wants_snapshot) returns `true`,
    /// however few the entries are. Commands stay in memory until a snapshot replaces them.
    ///
    /// While a follower receives the previous snapshot, the next one waits for up to twice this number, or twice
    /// [`snapshot_after`](Self::snapshot_after). For a much larger state, set [`catch_up_bytes`](Self::catch_up_bytes).
    /// Default 64 MiB. `usize::MAX` turns this limit off, as [`small`](Self::small) does.
    pub snapshot_after_bytes: usize,
    /// Number of bytes of log entries that stay in memory after a snapshot was stored. Followers that lack only these
    /// entries are sent the entries, not the snapshot. Each entry counts with its payload and a few bytes more.
    ///
    /// Should be at least your write rate multiplied by the longest downtime after which a follower still gets entries:
    /// 16 MiB last for 16 seconds at 1 MB/s. 0 keeps nothing. The entries are not stored, so they are lost in a
    /// restart. Each node holds them at all times; [`catch_up_bytes`](Self::catch_up_bytes) takes memory only at the leader, and
    /// only when needed. Default 16 MiB.
    pub keep_bytes: usize,
    /// Number of bytes of log that a leader may hold in memory so that followers can catch up under steady writes. Within this
    /// budget, the leader keeps the entries that a follower lacks, even if the follower is down. Compaction also waits for a
    /// follower that receives the snapshot, even through a short outage. The leader gives up a follower's entries once they exceed
    /// the budget.
    ///
    /// The log grows by at most this number, however many followers are behind, **except while you take a snapshot**: nothing is
    /// compacted until you finish or abandon it. So abandon a copy when the leader reports
    /// [`Problem::MemberOutpaced`](super::Problem::MemberOutpaced).
    ///
    /// Set it to more than your write rate multiplied by the time to take, send and load a snapshot, plus
    /// [`snapshot_after_bytes`](Self::snapshot_after_bytes) and [`keep_bytes`](Self::keep_bytes).
    /// [`max_log`](Self::max_log) must allow as many entries. Otherwise the follower needs one snapshot after another, and the
    /// leader reports [`Problem::MemberOutpaced`](super::Problem::MemberOutpaced). Default 0.
    pub catch_up_bytes: usize,
    /// Maximum number of bytes in a chunk of a snapshot. Chunks are shorter if the envelope would be too long. Default
    /// 16,384.
    pub chunk_bytes: usize,
    /// Most bytes of a snapshot that are in flight to one follower, or that wait there to be stored together. The
    /// leader starts with one chunk and sends more at once as long as the follower keeps up, so a slow link carries
    /// heartbeats in between. With less than two chunks, each one waits for the answer to the one before. Default 1
    /// MiB.
    pub max_snapshot_bytes_in_flight: usize,
    /// Number of heartbeats without an answer after which a leader stops sending a snapshot. It starts again when the
    /// follower answers a heartbeat. Also the time after which [`add_member`](super::Replica::add_member) gives up on a
    /// silent node. Transfers of leadership have their own limit, [`NodeOptions::transfer_timeouts`]. Default 100.
    ///
    /// With [`catch_up_bytes`](Self::catch_up_bytes), a transfer to a silent follower, and `add_member` during that transfer, wait
    /// ten times as long. The transfer ends earlier if the budget is used up, or if the log has half of [`max_log`](Self::max_log).
    pub transfer_timeouts: u32,
    /// Options of the node. By default stable leadership is on, so a flapping node cannot force elections, and a leader
    /// that loses contact with the majority steps down. Also by default, a follower that has lost acknowledged entries
    /// is excluded.
    pub node: NodeOptions,
    /// Limits on the contents of an envelope. Calls are cut to these limits before they are sent, and longer ones are
    /// rejected when they arrive. [`Limits::bytes`] only matters where it is higher than
    /// [`max_call_bytes`](Self::max_call_bytes) requires: see [`max_envelope_bytes`](Self::max_envelope_bytes).
    pub limits: Limits,
}

impl ReplicaOptions {
    /// Maximum overhead of an envelope with one command: a tag, and ten varints of up to ten bytes each.
    const CALL_OVERHEAD: usize = 128;

    /// Limits for a microcontroller whose links carry 256 bytes at once: a log of 96 entries, commands of up to 128
    /// bytes, clusters of up to 7 voters. Needs a few kilobytes of memory in addition to the payloads in the log.
    ///
    /// ```
    /// use raftbare::replica::ReplicaOptions;
    ///
    /// const OPTIONS: ReplicaOptions = ReplicaOptions::small();
    /// assert!(OPTIONS.max_log >= OPTIONS.snapshot_after + OPTIONS.max_uncommitted);
    /// assert!(OPTIONS.limits.bytes <= 256);
    /// ```
    #[must_use]
    pub const fn small() -> Self {
        Self {
            // A header of at most 30 bytes, six entries of which five may be configurations of 18 bytes, and the payloads.
            max_call_entries: 6,
            max_call_bytes: 128,
            max_calls_in_flight: 4,
            max_uncommitted: 16,
            max_log: 96,
            max_waiting: 16,
            snapshot_after: 48,
            snapshot_after_bytes: usize::MAX,
            keep_bytes: 512,
            catch_up_bytes: 0,
            // Leaves space in the envelope for the snapshot's position, configuration, length and checksum.
            chunk_bytes: 160,
            max_snapshot_bytes_in_flight: 160,
            transfer_timeouts: 50,
            node: NodeOptions {
                stable_leadership: Some(StableLeadership { silent_timeouts: 8 }),
                refuses_lost_tail: true,
                ..NodeOptions::DEFAULT
            },
            limits: Limits {
                bytes: 256,
                entries: 128,
                terms_and_configs: 16,
                members: 8,
            },
        }
    }

    /// The longest envelope that a replica with these options sends and accepts: [`Limits::bytes`], or 128 bytes more
    /// than [`max_call_bytes`](Self::max_call_bytes) if that is longer. By default 65,536.
    ///
    /// The link must be able to carry it. A single log entry is never cut: it is longer only if the entry was proposed
    /// under higher limits, or is a configuration with very many members.
    ///
    /// ```
    /// use raftbare::replica::ReplicaOptions;
    ///
    /// let mut options = ReplicaOptions::default();
    /// assert_eq!(options.max_envelope_bytes(), 65_536);
    /// options.max_call_bytes = 65_536;
    /// assert_eq!(options.max_envelope_bytes(), 65_536 + 128);
    /// ```
    #[must_use]
    pub const fn max_envelope_bytes(&self) -> usize {
        let longest_call = self.max_call_bytes.saturating_add(Self::CALL_OVERHEAD);
        match longest_call > self.limits.bytes {
            true => longest_call,
            false => self.limits.bytes,
        }
    }

    /// Number of a leader's timeouts after which a member without an answer counts as silent.
    pub(super) fn silent_timeouts(&self) -> u32 {
        let stable = self.node.stable_leadership.unwrap_or_default();
        u32::from(stable.most_silent_timeouts())
    }

    /// The limits on a whole envelope.
    pub(super) const fn envelope_limits(&self) -> Limits {
        Limits {
            bytes: self.max_envelope_bytes(),
            ..self.limits
        }
    }
}

impl Default for ReplicaOptions {
    fn default() -> Self {
        Self {
            max_call_entries: 1_024,
            max_call_bytes: 1 << 15,
            max_calls_in_flight: 8,
            max_uncommitted: 4_096,
            max_log: u64::MAX,
            max_waiting: 1_024,
            snapshot_after: 10_000,
            snapshot_after_bytes: 64 << 20,
            keep_bytes: 16 << 20,
            catch_up_bytes: 0,
            chunk_bytes: 1 << 14,
            max_snapshot_bytes_in_flight: 1 << 20,
            transfer_timeouts: 100,
            node: NodeOptions {
                stable_leadership: Some(StableLeadership::default()),
                refuses_lost_tail: true,
                ..NodeOptions::DEFAULT
            },
            limits: Limits::default(),
        }
    }
}
