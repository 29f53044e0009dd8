//! A witness with two links and a console, in simulated time. The test plays the servers.

use std::cell::Cell;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Waker};

use embedded_io_async::{ErrorKind, ErrorType, Read};
use embedded_storage_async::nor_flash::NorFlash;
use raftbare::codec::{Limits, decode_message, encode_message};
use raftbare::{
    LogEntries, LogIndex, LogPosition, Message, MessageHeader, MessageSeqNo, NodeId, Term,
};
use raftbare_embedded::store::{Layout, Store};
use raftbare_embedded::{Board, witness};
use raftbare_service::witness::{Card, Frame, Reader, Sealed, Seat};

use crate::support::boards::{Boards, RATE, Slow};
use crate::support::nor::Nor;
use crate::support::random::Random;
use crate::support::task::Task;
use crate::support::wire::Wire;

pub(crate) const SEAT: Seat = Seat {
    cluster: 0xc1a5_7e20_0000_0001,
    id: 3,
    store: 0x9707_e000_0000_0002,
};

/// The port with the console. Server 1 is at port 0, and server 2 at any other one.
pub(crate) const CONSOLE: usize = 2;

/// The things that the board shows.
#[derive(Default)]
pub(crate) struct Outside {
    pub(crate) is_lit: Cell<bool>,
    pub(crate) feeds: Cell<u32>,
}

struct Lent(Rc<Outside>);

impl Board for Lent {
    fn lamp(&self, is_on: bool) {
        self.0.is_lit.set(is_on);
    }

    fn feed(&self) {
        self.0.feeds.update(|it| it + 1);
    }
}

/// The input of a port. While it has a fault, each read returns noise or an error at once.
#[derive(Clone, Default)]
pub(crate) struct Input {
    pub(crate) wire: Wire,
    pub(crate) fault: Rc<Cell<Option<u64>>>,
}

impl ErrorType for Input {
    type Error = ErrorKind;
}

impl Read for Input {
    async fn read(&mut self, bytes: &mut [u8]) -> Result<usize, ErrorKind> {
        match self.fault.get() {
            None => Ok(self.wire.read(bytes).await.unwrap()),
            Some(0) => Err(ErrorKind::Other),
            Some(seed) => {
                let mut random = Random::new(seed);
                bytes.fill_with(|| random.next() as u8);
                self.fault.set(Some(random.next()));
                Ok(bytes.len())
            }
        }
    }
}

pub(crate) struct Bench {
    pub(crate) flash: Nor<4, 4096>,
    pub(crate) ports: [(Input, Wire); 3],
    pub(crate) outside: Rc<Outside>,
    program: Option<Task<'static, ()>>,
    clock: Boards,
}

/// A store in all of a flash.
pub(crate) fn whole<F: NorFlash>(flash: F) -> Store<F> {
    let (sector_len, len) = (F::ERASE_SIZE as u32, flash.capacity() as u32);
    let layout = Layout {
        start: 0,
        sector_len,
        log_sectors: 2,
        snapshot_sectors: 1,
    };
    Store::new(flash, layout).spread_over(0..len)
}

impl Bench {
    pub(crate) fn new() -> Self {
        let mut bench = Self {
            flash: Nor::erased(11),
            ports: Default::default(),
            outside: Rc::default(),
            program: None,
            clock: Boards::new(0, 0),
        };
        bench.restart();
        bench
    }

    pub(crate) fn seated() -> Self {
        let mut bench = Self::new();
        bench.card(0, &Frame::Offer(SEAT)).unwrap();
        bench
    }

    /// Cuts the power, and brings it back.
    pub(crate) fn restart(&mut self) {
        self.ports = Default::default();
        let [one, two, console] = self.ports.clone();
        let store = whole(Slow(self.flash.clone())).for_witness(100_000);
        let board = Lent(self.outside.clone());
        self.program = Some(Task::new(witness::run([one, two], console, store, board)));
    }

    /// Lets milliseconds pass. The processor takes a limited number of turns in each.
    pub(crate) fn run(&mut self, ms: u64) {
        for _ in 0..ms {
            self.clock.advance();
            for _ in 0..8 {
                let program = Pin::new(self.program.as_mut().unwrap());
                let _ = program.poll(&mut Context::from_waker(Waker::noop()));
            }
        }
    }

    pub(crate) fn send(&self, port: usize, frame: &Frame) {
        self.ports[port].0.wire.feed(&frame.encode(SEAT.store, 0));
    }

    /// Waits for at most this time for the next frame from a port.
    pub(crate) fn receive(&mut self, port: usize, ms: u64) -> Option<Frame> {
        self.receive_sealed(port, ms)?
            .open(SEAT.store, server(port))
    }

    /// Like [`receive`](Self::receive), with the frame's trailer.
    pub(crate) fn receive_sealed(&mut self, port: usize, ms: u64) -> Option<Sealed> {
        let is_valid = |it: &Sealed| it.clone().open(SEAT.store, server(port)).is_some();
        let mut reader = Reader::default();
        (0..ms).find_map(|_| {
            self.run(1);
            let mut bytes = (0..RATE).flat_map(|_| self.ports[port].1.take(1));
            bytes.find_map(|byte| reader.push(byte).filter(is_valid))
        })
    }

    pub(crate) fn card(&mut self, port: usize, frame: &Frame) -> Option<Card> {
        self.send(port, frame);
        match self.receive(port, 1000)? {
            Frame::Card(card) => Some(card),
            other => panic!("{other:?} is not a card"),
        }
    }

    /// Dismisses the witness in the name of the server at this port. Returns the server that the card then names.
    pub(crate) fn dismiss(&mut self, port: usize) -> Option<u64> {
        let bytes = Frame::dismissal(SEAT.store, server(port));
        self.ports[port].0.wire.feed(&bytes);
        match self.receive(port, 1000)? {
            Frame::Card(card) => card.record?.dismissed_by(),
            other => panic!("{other:?} is not a card"),
        }
    }

    pub(crate) fn ping(&mut self, port: usize) -> Option<Card> {
        let (server, store) = (server(port), SEAT.store);
        self.card(port, &Frame::Ping { server, store })
    }

    /// Sends a message, and waits for at most this time for the reply.
    pub(crate) fn call(&mut self, port: usize, message: &Message, ms: u64) -> Option<Message> {
        self.send(port, &call(message));
        match self.receive(port, ms)? {
            Frame::Reply(bytes) => Some(decode_message(&bytes, &Limits::default()).unwrap()),
            other => panic!("{other:?} is not a reply"),
        }
    }

    /// Types a line, and returns all that the console sends in two seconds.
    pub(crate) fn ask(&mut self, line: &str) -> String {
        self.ports[CONSOLE]
            .0
            .wire
            .feed(format!("{line}\r").as_bytes());
        let bytes = (0..2000).flat_map(|_| {
            self.run(1);
            self.ports[CONSOLE].1.take(RATE)
        });
        String::from_utf8(bytes.collect()).unwrap()
    }
}

fn server(port: usize) -> u64 {
    if port == 0 { 1 } else { 2 }
}

pub(crate) fn call(message: &Message) -> Frame {
    let mut bytes = Vec::new();
    encode_message(message, &mut bytes).unwrap();
    Frame::Call(bytes)
}

fn parts(port: usize, term: u64, index: u64) -> (MessageHeader, LogPosition) {
    let (from, seqno) = (NodeId::new(server(port)), MessageSeqNo::new(index + 1));
    let (term, index) = (Term::new(term), LogIndex::new(index));
    (
        MessageHeader { from, term, seqno },
        LogPosition { term, index },
    )
}

/// The leader at this port has reached an index.
pub(crate) fn position(port: usize, term: u64, index: u64) -> Message {
    let (header, last) = parts(port, term, index);
    Message::AppendEntriesCall {
        header,
        commit_index: LogIndex::ZERO,
        entries: LogEntries::new(last),
    }
}

/// The server at this port asks for a vote. Its log is of the term before.
pub(crate) fn request(port: usize, term: u64, index: u64) -> Message {
    let (header, last_position) = (parts(port, term, index).0, parts(port, term - 1, index).1);
    Message::RequestVoteCall {
        header,
        last_position,
    }
}
