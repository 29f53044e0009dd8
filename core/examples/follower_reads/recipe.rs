//! Linearizable reads at any member (thesis §6.4).
//!
//! 1. The member queues the query, and asks the leader for a read index.
//! 2. The leader confirms its leadership with [`Replica::read`], and responds with [`ReadTicket::index`].
//! 3. The member answers the query once it has applied the log up to that index.
//!
//! The two messages travel beside Raft's envelopes, and may be lost, duplicated and reordered. A leader sends them to itself.
//! The clock only times the retries.

use std::collections::{BTreeMap, VecDeque};

use raftbare::replica::{Payload, ReadTicket, Replica};
use raftbare::{LogIndex, NodeId};

const RETRY_MS: u64 = 100;
const MAX_QUEUED: usize = 4_096;

/// Identifies the newest read that a request is for. An ID never names another read, not even after a restart: a delayed
/// response would confirm a read that began after the leader's check.
#[derive(Clone, Copy)]
pub(crate) struct RequestId {
    boot: u64,
    sequence: u64,
}

#[derive(Clone, Copy)]
pub(crate) enum ReadMessage {
    Request { id: RequestId },
    Response { id: RequestId, index: LogIndex },
}

/// A message that you must send.
pub(crate) struct Outgoing {
    pub(crate) to: NodeId,
    pub(crate) message: ReadMessage,
}

/// Both sides of the protocol, for one replica. `Q` is your query, with the means to answer its client.
pub(crate) struct FollowerReads<Q> {
    newest: RequestId,
    /// Oldest first. The reads with an index precede those without.
    queue: VecDeque<Read<Q>>,
    request_at: u64,
    /// The requests for which this node is confirming its leadership.
    requests: BTreeMap<ReadTicket, Request>,
}

struct Read<Q> {
    query: Q,
    sequence: u64,
    index: Option<LogIndex>,
}

struct Request {
    from: NodeId,
    id: RequestId,
}

impl<Q> FollowerReads<Q> {
    /// `boot` must differ at each start of this node. Increment a counter on disk, and sync it before this call.
    pub(crate) fn new(boot: u64) -> Self {
        Self {
            newest: RequestId { boot, sequence: 0 },
            queue: VecDeque::new(),
            request_at: 0,
            requests: BTreeMap::new(),
        }
    }

    /// Begins a read, or returns the query if the queue is full. Reads wait while no leader is reachable, so give your
    /// clients a timeout.
    pub(crate) fn read(&mut self, query: Q) -> Result<(), Q> {
        if self.queue.len() >= MAX_QUEUED {
            return Err(query);
        }
        self.newest.sequence += 1;
        self.queue.push_back(Read {
            query,
            sequence: self.newest.sequence,
            index: None,
        });
        self.request_at = 0;
        Ok(())
    }

    /// Call this once per turn. Returns one request for all reads that lack an index, if one is new or a retry is due.
    pub(crate) fn next_request(
        &mut self,
        replica: &Replica<impl Payload>,
        now: u64,
    ) -> Option<Outgoing> {
        let to = replica.node().leader_id()?;
        if self.queue.back()?.index.is_some() || now < self.request_at {
            return None;
        }
        self.request_at = now + RETRY_MS;
        let message = ReadMessage::Request { id: self.newest };
        Some(Outgoing { to, message })
    }

    /// Call this with each message that arrives.
    pub(crate) fn receive(
        &mut self,
        replica: &mut Replica<impl Payload>,
        from: NodeId,
        message: ReadMessage,
    ) {
        match message {
            // A refusal needs no response, because the sender retries.
            ReadMessage::Request { id } => {
                if let Ok(ticket) = replica.read() {
                    self.requests.insert(ticket, Request { from, id });
                }
            }
            ReadMessage::Response { id, .. } if id.boot != self.newest.boot => {}
            ReadMessage::Response { id, index } => {
                // A read that began after the request was sent may need a higher index.
                let reads = self.queue.iter_mut();
                for read in reads.take_while(|read| read.sequence <= id.sequence) {
                    read.index.get_or_insert(index);
                }
            }
        }
    }

    /// Call this for `Output::ReadReady`. Returns the response, if the ticket belongs to a request.
    pub(crate) fn on_read_ready(&mut self, ticket: ReadTicket) -> Option<Outgoing> {
        let Request { from, id } = self.requests.remove(&ticket)?;
        // The commit index at the request would not do: at a new leader, it can lag behind acknowledged writes.
        let index = ticket.index();
        let message = ReadMessage::Response { id, index };
        Some(Outgoing { to: from, message })
    }

    /// Call this for `Output::ReadLost`.
    pub(crate) fn on_read_lost(&mut self, ticket: ReadTicket) {
        self.requests.remove(&ticket);
    }

    /// Takes the next query that you can answer from your state. Once you have executed all outputs, `applied` is
    /// [`Replica::state_index`]. The index of the last command is too low, because a read index can name an entry of Raft's own.
    pub(crate) fn next_ready(&mut self, applied: LogIndex) -> Option<Q> {
        if self.queue.front()?.index? > applied {
            return None;
        }
        self.queue.pop_front().map(|read| read.query)
    }
}
