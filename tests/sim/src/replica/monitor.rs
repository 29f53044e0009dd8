//! Checks that the outgoing messages of a replica respect its limits.

use alloc::collections::BTreeMap;
use alloc::format;

use raftbare::codec::decode_envelope;
use raftbare::replica::ReplicaOptions;
use raftbare::{LogIndex, LogPosition, Message, MessageSeqNo, NodeId, Term};

use super::clients::RawViolation;
use super::transfers::Transfers;

/// What the checks remember about a replica since its last restart.
#[derive(Debug, Default)]
pub(super) struct Monitor {
    calls: BTreeMap<NodeId, Calls>,
    pub(super) transfers: Transfers,
    /// Whether the last batch has omitted a pending append.
    pub(super) has_deferred_append: bool,
    /// The commands that were applied and may still be kept.
    pub(super) applied: BTreeMap<LogPosition, u64>,
    /// A counter for the checks that run only periodically.
    pub(super) log_checks: u64,
    /// The start of the log and the position of the snapshot at the last check of all payloads.
    pub(super) starts: Option<[LogPosition; 2]>,
}

/// The calls with entries to one follower, in one term.
#[derive(Debug, Clone, Copy)]
struct Calls {
    term: Term,
    /// The number of calls since the follower's last reply.
    unanswered: usize,
    /// The sequence number of the last call, and the index before its entries.
    last: Option<(MessageSeqNo, LogIndex)>,
    /// The highest index that was sent.
    end: LogIndex,
    /// Whether the follower has replied to the last call, and has accepted none of its entries.
    is_rejected: bool,
}

impl Calls {
    fn new(term: Term) -> Self {
        Self {
            term,
            unanswered: 0,
            last: None,
            end: LogIndex::ZERO,
            is_rejected: false,
        }
    }
}

impl Monitor {
    /// An envelope has arrived. Returns whether it shows, not for the first time, that a follower has not taken the
    /// entries of the last call, and they were not sent again meanwhile.
    pub(super) fn record_arrival(&mut self, message: &Message) -> bool {
        let Message::AppendEntriesReply {
            header,
            last_position,
        } = message
        else {
            return false;
        };
        let calls = self.calls_of(header.from, header.term);
        calls.unanswered = 0;
        let is_rejected = calls
            .last
            .is_some_and(|(seqno, start)| header.seqno >= seqno && last_position.index == start);
        let is_repeated = calls.is_rejected && is_rejected;
        calls.is_rejected = is_rejected;
        is_repeated
    }

    /// Forgets the nodes that are not members. A node that returns is a new follower.
    pub(super) fn retain(&mut self, is_member: impl Fn(NodeId) -> bool) {
        self.calls.retain(|&id, _| is_member(id));
    }

    fn calls_of(&mut self, id: NodeId, term: Term) -> &mut Calls {
        let calls = self.calls.entry(id).or_insert(Calls::new(term));
        if calls.term != term {
            *calls = Calls::new(term);
        }
        calls
    }

    /// Returns whether the first entry of this message was sent to this node before.
    pub(super) fn has_sent(&mut self, to: NodeId, message: &Message) -> bool {
        let end = self.calls_of(to, message.term()).end;
        matches!(message, Message::AppendEntriesCall { entries, .. }
            if !entries.is_empty() && entries.prev_position().index < end)
    }

    /// Checks an outgoing envelope.
    pub(super) fn check_sent(
        &mut self,
        options: &ReplicaOptions,
        to: NodeId,
        bytes: &[u8],
        message: &Message,
    ) -> Result<(), RawViolation> {
        let decoded = decode_envelope(bytes, &options.limits);
        let Some((_, payloads)) = decoded.ok().filter(|(found, _)| found == message) else {
            return Err(("An envelope can be read", format!("{message} is not")));
        };
        let Message::AppendEntriesCall {
            header, entries, ..
        } = message
        else {
            return Ok(());
        };
        let size: usize = payloads.map(<[u8]>::len).sum();
        if entries.len() > options.max_call_entries || size > options.max_call_bytes {
            let len = entries.len();
            let detail = format!("{len} entries with {size} bytes in {message}");
            return Err(("Calls keep within their bounds", detail));
        }
        if entries.is_empty() {
            return Ok(());
        }
        let calls = self.calls_of(to, header.term);
        calls.unanswered += 1;
        calls.last = Some((header.seqno, entries.prev_position().index));
        calls.end = calls.end.max(entries.last_position().index);
        calls.is_rejected = false;
        // One call beyond the limit is allowed: the response to a reply.
        if calls.unanswered > options.max_calls_in_flight + 1 {
            let detail = format!(
                "{} calls with entries, the last {message}",
                calls.unanswered
            );
            return Err(("A silent follower gets no entries", detail));
        }
        Ok(())
    }
}
