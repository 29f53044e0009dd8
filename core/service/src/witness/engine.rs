//! [`Engine`]: the protocol logic of a witness.

use alloc::vec::Vec;

use raftbare::codec::{Limits, decode_message, encode_message};
use raftbare::witness::Witness;
use raftbare::{Node, NodeId};

use super::frame::{Card, Frame, Sealed};
use super::record::{Record, Seat};

/// What the runtime must do after a frame, in this order.
#[derive(Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[must_use = "store the record, then send the reply"]
pub struct Step {
    /// Store two copies of this record. If that fails, send nothing more, and restart from the store.
    pub record: Option<Record>,
    /// Send these bytes, which can be empty, on the link on which the frame arrived.
    pub reply: Vec<u8>,
}

/// A witness. All times are milliseconds since its start. It has no timers, so it needs no call while nothing arrives.
#[derive(Debug)]
pub struct Engine {
    record: Option<Record>,
    /// The Raft part. `None` unless the witness has a seat, that is, belongs to a cluster.
    witness: Option<Witness>,
    /// Until this time, the witness refuses to vote against its leader.
    leader_lease_ms: u64,
    /// The servers of the witness's cluster as (node ID, time at which the server counts as gone). At most
    /// `MAX_SERVERS`.
    servers: Vec<(u64, u64)>,
    /// See [`Card::writes_left`].
    pub writes_left: Option<u64>,
    /// The time for storing a record, as the runtime has last measured it, or [`STORE_FAILED`](Self::STORE_FAILED).
    /// While this is `None`, the servers cannot know whether a failover would succeed.
    pub store_ms: Option<u64>,
}

impl Engine {
    /// Six heartbeats, and less than the election timeout of servers.
    const TIMEOUT_MS: u64 = 300;
    /// A server sends a ping at least this often.
    pub const PING_MS: u64 = 500;
    /// A store with a higher [`store_ms`](Self::store_ms) is slow: most candidates time out before they get the vote.
    pub const SLOW_STORE_MS: u64 = 300;
    /// The [`store_ms`](Self::store_ms) after a failed write.
    pub const STORE_FAILED: u64 = u64::MAX;
    const MAX_SERVERS: usize = 8;

    /// Starts a witness from its stored record.
    #[must_use]
    pub fn restart(record: Option<Record>) -> Self {
        let seated = record.filter(|it| !it.has_left);
        Self {
            record,
            witness: seated.map(|it| Witness::restart(NodeId::new(it.seat.id), it.promises())),
            leader_lease_ms: 0,
            servers: Vec::new(),
            writes_left: None,
            store_ms: None,
        }
    }

    /// Returns the newest record.
    #[must_use]
    pub fn record(&self) -> Option<Record> {
        self.record
    }

    /// Returns the Raft node, if the witness belongs to a cluster.
    #[must_use]
    pub fn node(&self) -> Option<&Node> {
        self.witness.as_ref().map(Witness::node)
    }

    /// Returns the IDs of the cluster's servers that have pinged recently.
    pub fn servers(&self, now_ms: u64) -> impl Iterator<Item = u64> {
        let present = self.servers.iter().filter(move |it| now_ms < it.1);
        present.map(|it| it.0)
    }

    /// Handles a frame from any link.
    pub fn receive(&mut self, frame: Sealed, now_ms: u64) -> Step {
        let before = self.record;
        let store = before.map_or(0, |it| it.seat.store);
        let dismissed_by = frame.trailer(store);
        let reply = match frame.open(store, 0) {
            Some(Frame::Ping {
                server,
                store: expected,
            }) => {
                if expected == store && self.witness.is_some() {
                    self.record_ping(server, now_ms);
                }
                self.card()
            }
            Some(Frame::Offer(seat)) => {
                self.take_seat(seat);
                self.card()
            }
            Some(Frame::Leave) => {
                self.record.iter_mut().for_each(|it| it.leave(dismissed_by));
                (self.witness, self.servers) = (None, Vec::new());
                self.card()
            }
            Some(Frame::Call(bytes)) => self.on_raft_message(&bytes, now_ms).unwrap_or_default(),
            Some(Frame::Card(_) | Frame::Reply(_)) | None => Vec::new(),
        };
        let record = self.record.filter(|_| self.record != before);
        Step { record, reply }
    }

    /// Joins a cluster, unless the witness already belongs to a cluster. It never rejoins with the store ID of its last
    /// seat, because it has forgotten the votes of that seat.
    fn take_seat(&mut self, seat: Seat) {
        let is_free = |it: Record| it.has_left && it.seat.store != seat.store;
        if seat.store != 0 && self.record.is_none_or(is_free) {
            *self = Self {
                writes_left: self.writes_left,
                store_ms: self.store_ms,
                ..Self::restart(Some(Record::new(seat)))
            };
        }
    }

    /// Handles a Raft message, and returns the encoded reply.
    fn on_raft_message(&mut self, bytes: &[u8], now_ms: u64) -> Option<Vec<u8>> {
        let (witness, seat) = (self.witness.as_mut()?, self.record?.seat);
        let message = decode_message(bytes, &Limits::default()).ok()?;
        if now_ms >= self.leader_lease_ms {
            witness.handle_timeout();
        }
        let server = message.from().get();
        let output = witness.handle_message(message);
        if output.resets_timer {
            self.leader_lease_ms = now_ms.saturating_add(Self::TIMEOUT_MS);
        }
        self.record = Some(Record::from_raft(seat, witness.record()));
        let mut reply = Vec::new();
        encode_message(&output.reply?, &mut reply).ok()?;
        Some(Frame::Reply(reply).encode(seat.store, server))
    }

    fn record_ping(&mut self, id: u64, now_ms: u64) {
        self.servers.retain(|it| it.0 != id && now_ms < it.1);
        if self.servers.len() < Self::MAX_SERVERS {
            let gone_ms = now_ms.saturating_add(3 * Self::PING_MS);
            self.servers.push((id, gone_ms));
        }
    }

    fn card(&self) -> Vec<u8> {
        let (record, writes_left) = (self.record, self.writes_left);
        let card = Frame::Card(Card {
            record,
            writes_left,
        });
        match self.store_ms {
            Some(store_ms) => card.encode_with_trailer(0, store_ms),
            None => card.encode(0, 0),
        }
    }
}
