//! [`Engine`]: a witness with its seat and its timer.

use alloc::vec::Vec;

use raftbare::codec::{Limits, decode_message, encode_message};
use raftbare::witness::Witness;
use raftbare::{Node, NodeId};

use super::frame::{Card, Frame, Sealed};
use super::record::{Record, Seat};

/// The things to do after a frame, in this order.
#[derive(Debug, Default, PartialEq, Eq)]
#[must_use = "store the record, then send the reply"]
pub struct Step {
    /// Store this in two places. If that fails, send nothing more, and restart from the store.
    pub record: Option<Record>,
    /// Send these bytes on the line of the frame. They can be empty.
    pub reply: Vec<u8>,
}

/// A witness. All times are in milliseconds since its start; it needs no call when nothing arrives.
#[derive(Debug)]
pub struct Engine {
    record: Option<Record>,
    /// `None` without a seat.
    witness: Option<Witness>,
    /// When it stops protecting its leader.
    leader_lease_ms: u64,
    /// The servers of its cluster, each with the time at which it counts as gone.
    servers: Vec<(u64, u64)>,
    /// See [`Card::writes_left`].
    pub writes_left: Option<u64>,
}

impl Engine {
    /// Six heartbeats, and less than the election timeout of servers.
    const TIMEOUT_MS: u64 = 300;
    /// A server sends a ping at least this often.
    pub const PING_MS: u64 = 500;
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
        }
    }

    /// The newest record.
    #[must_use]
    pub fn record(&self) -> Option<Record> {
        self.record
    }

    /// The node that votes, if the witness has a seat.
    #[must_use]
    pub fn node(&self) -> Option<&Node> {
        self.witness.as_ref().map(Witness::node)
    }

    /// The servers of its cluster that were heard lately.
    pub fn servers(&self, now_ms: u64) -> impl Iterator<Item = u64> {
        let present = self.servers.iter().filter(move |it| now_ms < it.1);
        present.map(|it| it.0)
    }

    /// Takes a frame of any line.
    pub fn receive(&mut self, frame: Sealed, now_ms: u64) -> Step {
        let before = self.record;
        let store = before.map_or(0, |it| it.seat.store);
        let dismissed_by = frame.dismissed_by(store);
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

    /// Takes a seat, unless it has one, or has had this one: it has forgotten its votes.
    fn take_seat(&mut self, seat: Seat) {
        let is_free = |it: Record| it.has_left && it.seat.store != seat.store;
        if seat.store != 0 && self.record.is_none_or(is_free) {
            *self = Self {
                writes_left: self.writes_left,
                ..Self::restart(Some(Record::new(seat)))
            };
        }
    }

    /// Handles a message of Raft, and returns the bytes of the reply.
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
        Frame::Card(Card {
            record,
            writes_left,
        })
        .encode(0, 0)
    }
}
