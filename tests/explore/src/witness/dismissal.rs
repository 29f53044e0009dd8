//! [`Dismissal`]: the first step of `recover`, run with the real frames, `Engine` and record format of a witness.

use raftbare::codec::encode_message;
use raftbare::{Message, NodeId, witness};
use raftbare_service::witness::{Engine, Frame, Reader, Record, Sealed, Seat, Step};
use raftbare_sim::checker::Verdict;

use super::{WITNESS, WitnessFlaw};
use crate::properties::violation;

const SEAT: Seat = Seat {
    cluster: 7,
    id: WITNESS.get(),
    store: 8,
};

/// The history of a dismissed witness. An `Engine` cannot be cloned or hashed, so each use replays this history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Dismissal {
    /// The record before the dismissal.
    pub(super) record: witness::Record,
    /// The recovering server.
    pub(super) server: NodeId,
    pub(super) has_restarted: bool,
    pub(super) flaw: Option<WitnessFlaw>,
}

impl Dismissal {
    /// Returns whether the witness still responds to this request.
    pub(super) fn answers(&self, call: &Message) -> bool {
        let mut bytes = Vec::new();
        encode_message(call, &mut bytes).expect("a request without entries");
        let frame = Frame::Call(bytes).encode(SEAT.store, call.from().get());
        !receive(&mut self.engine(), &frame).reply.is_empty()
    }

    /// Checks that `recover` now fails on another server, and that the recovering server can still repeat it after that.
    pub(super) fn check_exclusive(&self) -> Verdict {
        let (first, mut engine) = (self.server, self.engine());
        let other = NodeId::new(if first.get() == 1 { 2 } else { 1 });
        for server in [other, first] {
            let reply = receive(&mut engine, &self.frame(server)).reply;
            let Some(Frame::Card(card)) = read(&reply).open(0, 0) else {
                panic!("the witness does not respond to a dismissal");
            };
            // The rule of `Builder::recover`.
            let named = card.record.and_then(|it| it.dismissed_by());
            if named.is_none_or(|it| it == server.get()) != (server == first) {
                let detail =
                    format!("{first} was recovered, and the witness tells {server} of {named:?}");
                return violation("Only one server is recovered", detail);
            }
        }
        Ok(())
    }

    fn engine(&self) -> Engine {
        let position = self.record.last_position;
        let before = Record {
            term: self.record.current_term.get(),
            vote: self.record.voted_for.map(NodeId::get),
            last: (position.term.get(), position.index.get()),
            alone: self.record.alone.map(NodeId::get),
            ..Record::new(SEAT)
        };
        let mut engine = Engine::restart(Some(before));
        let written = receive(&mut engine, &self.frame(self.server)).record;
        if !self.has_restarted {
            return engine;
        }
        let stored = match (self.flaw, written) {
            (Some(WitnessFlaw::ForgetsDismissal), _) | (_, None) => before,
            (_, Some(record)) => record,
        };
        Engine::restart(Some(
            Record::decode(&stored.encode()).expect("its own format"),
        ))
    }

    fn frame(&self, server: NodeId) -> Vec<u8> {
        match self.flaw {
            Some(WitnessFlaw::DismissalNamesNoServer) => Frame::Leave.encode(SEAT.store, 0),
            _ => Frame::dismissal(SEAT.store, server.get()),
        }
    }
}

fn read(bytes: &[u8]) -> Sealed {
    let mut reader = Reader::default();
    let frame = bytes.iter().find_map(|&byte| reader.push(byte));
    frame.expect("a whole frame")
}

fn receive(engine: &mut Engine, frame: &[u8]) -> Step {
    engine.receive(read(frame), 0)
}
