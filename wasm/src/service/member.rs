//! [`Member`]: an engine with its store, its cluster and its requests.

use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::vec::Vec;

use raftbare::replica::{Batch, NewSnapshot};
use raftbare::{NodeId, StableLeadership};
use raftbare_service::driver::Leaving;
use raftbare_service::engine::{
    About, Engine, Error, Options, Output, RequestId, Roster, roster_in_log,
};

use super::bootstrap::Founding;
use super::disk::{Disk, Payload};
use super::items::{Items, Kind, Outcome, Reason};
use super::machine::Machine;
use super::packet::{Content, Hello, Packet};
use super::single_voter::{begin, recover};
use super::start::{Beginning, Rows, StartError};

/// A running node.
#[derive(Debug)]
pub(super) struct Member {
    pub(super) id: u64,
    /// The identity of its store.
    pub(super) store: u64,
    pub(super) engine: Engine<Machine, Payload>,
    pub(super) disk: Disk,
    /// The batch that JavaScript is storing.
    pub(super) batch: Option<Batch<Payload>>,
    /// The snapshot for which JavaScript must return its state.
    pub(super) saving: Option<(NewSnapshot, Vec<u8>)>,
    /// The store does not say yet whose it is.
    pub(super) is_new_store: bool,
    /// The index up to which the store knows the log to be committed, and when it must learn more.
    pub(super) noted: u64,
    pub(super) note_ms: Option<u64>,
    /// The members, as the log named them at the start, and its last index then.
    first_roster: Roster,
    first_last: u64,
    pub(super) founding: Option<Founding>,
    /// Its members come and go.
    pub(super) is_open: bool,
    leaving: Option<Leaving>,
    /// Packets that leave in the next turn, each with its receiver.
    packets: Vec<(u64, Vec<u8>)>,
    /// The numbers of the requests, as JavaScript knows them.
    requests: VecDeque<(RequestId, u64)>,
    next_request: u64,
    is_refused: bool,
    /// Another cluster uses the same transport.
    pub(super) has_strangers: bool,
    /// See [`Rows::newer`]. The engine finds this version only when a leader says what is committed.
    pub(super) newer: Option<u32>,
}

/// Most bytes of a command.
const MAX_COMMAND: usize = 1 << 20;

/// A node that stops looks this often whether it is free.
const LEAVING_MS: u64 = 20;
/// An election takes less time than this if a majority is up.
const ELECTION_MS: u64 = 1_500;

fn options(seed: u64, store: u64, is_open: bool) -> Options {
    let mut options = Options::new(seed);
    options.set_max_command(MAX_COMMAND);
    options.max_requests = 4_096;
    // The members of an open cluster draw their numbers, so it needs no roster, which would grow with each visitor.
    options.retires_numbers = !is_open;
    options.about = (!is_open).then_some(About {
        address: String::new(),
        store,
    });
    // A page can be busy for a while, and a message to a tab in the background takes some milliseconds.
    options.driver.heartbeat_ms = 100;
    options.driver.election_ms = 500;
    let replica = &mut options.driver.replica;
    replica.snapshot_after = 1_000;
    replica.keep_bytes = 1 << 20;
    // A store that takes up to two seconds keeps its leader.
    let silent_timeouts = 20;
    replica.node.stable_leadership = Some(StableLeadership { silent_timeouts });
    options
}

impl Member {
    /// Starts a node. If its store is empty, it gets the identity `new_store`.
    pub(super) fn start(
        id: u64,
        mut rows: Rows,
        (seed, new_store): (u64, u64),
        beginning: Beginning,
        version: u32,
    ) -> Result<Self, StartError> {
        let is_open = !matches!(beginning, Beginning::FirstNodes(_));
        let id = rows.owner().filter(|_| is_open).unwrap_or(id);
        let identity = rows.identity(id)?;
        let store = identity.unwrap_or(new_store);
        let options = options(seed, store, is_open);
        let (replica, state) = rows.restore(id, &options.driver.replica, version)?;
        let log = replica.node().log();
        let is_new = log.latest_config().unique_nodes().next().is_none();
        let applied = rows.stored.applied.get().max(rows.applied);
        let recovers = (beginning == Beginning::Alone && !is_new).then(|| rows.stored.clone());
        let engine = Engine::restart_with(NodeId::new(id), state, options, rows.stored, 0);
        let mut engine = engine.map_err(|_| StartError::Damaged)?;
        if let Some(stored) = recovers {
            recover(engine.replica_mut(), stored).map_err(|_| StartError::Damaged)?;
        } else if is_open {
            begin(engine.replica_mut(), beginning == Beginning::Alone);
        }
        let founding = match beginning {
            Beginning::FirstNodes(nodes) if is_new => Some(Founding::new(id, nodes)),
            _ => None,
        };
        if rows.is_upgraded {
            // The last process has ended before its snapshot, which a higher `oldestVersion` will need.
            engine.save_soon();
        }
        Ok(Self {
            id,
            store,
            engine,
            first_roster: roster_in_log(&replica, &rows.snapshot),
            first_last: log.last_position().index.get(),
            disk: Disk::new(rows.log, rows.snapshot),
            batch: None,
            saving: None,
            is_new_store: identity.is_none(),
            noted: applied,
            note_ms: None,
            founding,
            is_open,
            leaving: None,
            packets: Vec::new(),
            requests: VecDeque::new(),
            next_request: 0,
            is_refused: false,
            has_strangers: false,
            newer: rows.newer,
        })
    }

    /// Takes a packet from the transport. Those for other nodes are ignored.
    pub(super) fn receive(&mut self, bytes: &[u8], now_ms: u64) {
        let Some(packet) = Packet::decode(bytes) else {
            return;
        };
        let from = packet.from;
        if packet.to != self.id || from == self.id {
            return;
        }
        if let Content::Refused { store, cluster } = packet.content {
            if store == self.store {
                let own = self.roster().cluster();
                let is_same = own.is_none_or(|it| it == cluster);
                self.is_refused |= is_same;
                self.has_strangers |= !is_same;
            }
            return;
        }
        let roster = self.roster();
        if let Some(cluster) = roster.cluster()
            && roster.get(from).is_some_and(|it| it.store != packet.store)
        {
            // It has lost its data, and with it its votes, or belongs to another cluster.
            let store = packet.store;
            return self.send(from, Content::Refused { store, cluster });
        }
        match packet.content {
            Content::Frame(frame) => self.engine.receive(NodeId::new(from), frame, now_ms),
            Content::Hello(hello) => {
                if let Some(founding) = &mut self.founding {
                    founding.note(from, &hello, now_ms);
                }
                if hello.is_question {
                    self.greet(from, false);
                }
            }
            Content::Refused { .. } => {}
        }
    }

    /// Returns who is who. Until the state has all that was in the log at the start, the log says more than the state.
    fn roster(&self) -> &Roster {
        match self.engine.applied() < self.first_last {
            true => &self.first_roster,
            false => self.engine.replicated().roster(),
        }
    }

    pub(super) fn send(&mut self, to: u64, content: Content<'_>) {
        let packet = Packet {
            to,
            from: self.id,
            store: self.store,
            content,
        };
        self.packets.push((to, packet.encode()));
    }

    fn greet(&mut self, to: u64, is_question: bool) {
        let founding = self.founding.as_ref();
        let hello = Hello {
            is_question,
            is_new: founding.is_some(),
            list: founding.map_or_else(Vec::new, |it| it.list().to_vec()),
        };
        self.send(to, Content::Hello(hello));
    }

    /// Looks for the other first nodes, or creates the cluster.
    fn found(&mut self, now_ms: u64) {
        let node = self.engine.replica().node();
        let is_member = node.config().unique_nodes().next().is_some();
        let Some(founding) = self.founding.as_mut().filter(|_| !is_member) else {
            self.founding = None;
            return;
        };
        if founding.is_complete(now_ms) {
            let voters: Vec<_> = founding.list().iter().copied().map(NodeId::new).collect();
            self.engine.found(&voters);
            self.founding = None;
        } else if founding.must_ask(now_ms) {
            let others: Vec<_> = founding.others().collect();
            others.into_iter().for_each(|id| self.greet(id, true));
        }
    }

    /// Does all that is due, and writes what JavaScript must do.
    pub(super) fn turn(&mut self, now_ms: u64, items: &mut Vec<u8>) {
        if self.is_refused {
            return stop(items, Reason::OtherStore, 0);
        }
        self.found(now_ms);
        let replica = self.engine.replica_mut();
        let leaving = self.leaving.as_mut();
        let is_free = leaving.is_some_and(|it| it.hand_over(replica, now_ms));
        let (from, store) = (self.id, self.store);
        let (packets, mut ends) = (&mut self.packets, Vec::new());
        let outputs = self.engine.outputs(now_ms, |output| match output {
            Output::Send(to, packet) => {
                let mut frame = Vec::new();
                let _ = packet.encode(&mut frame); // A vector has room.
                let packet = Packet {
                    to: to.get(),
                    from,
                    store,
                    content: Content::Frame(&frame),
                };
                packets.push((packet.to, packet.encode()));
            }
            Output::Answer(id, answer) => ends.push((id, answer)),
        });
        for (id, answer) in ends {
            let index = self.answer(id, &answer, items);
            if index > self.engine.applied() {
                // The leader has answered. To learn what is committed, do not wait for its next heartbeat: a read brings it.
                let _ = self.engine.read(now_ms);
            }
        }
        items.append(&mut self.engine.machine().take_items());
        if outputs.is_err() {
            return stop(items, Reason::Unreadable, 0);
        }
        if let Some((reason, version)) = self.must_stop() {
            return stop(items, reason, version);
        }
        self.note_version(items);
        self.begin_jobs(items);
        self.note_applied(now_ms, items);
        for (to, packet) in self.packets.drain(..) {
            items.kind(Kind::Send);
            items.number(to);
            items.bytes(&packet);
        }
        items.kind(Kind::Applied);
        items.number(self.engine.applied());
        if is_free && self.requests.is_empty() {
            items.kind(Kind::Free);
        }
        items.kind(Kind::End);
    }

    /// Ends a request. Returns the index that the state must have reached for it.
    fn answer(
        &mut self,
        id: RequestId,
        answer: &Result<Vec<u8>, Error>,
        items: &mut Vec<u8>,
    ) -> u64 {
        let Some(place) = self.requests.iter().position(|it| it.0 == id) else {
            return 0;
        };
        let number = self.requests.remove(place).map_or(0, |it| it.1);
        let (outcome, index) = match answer {
            Ok(bytes) => {
                let index = bytes.as_slice().try_into().map(u64::from_le_bytes);
                // A read has no answer: the state is as new as it must be.
                (Outcome::Done, index.unwrap_or(self.engine.applied()))
            }
            Err(error) => (outcome(error), 0),
        };
        items.kind(Kind::Answer);
        items.number(number);
        items.number(outcome as u64);
        items.number(index);
        index
    }

    /// Begins a request. Returns its number.
    pub(super) fn request(
        &mut self,
        begin: impl FnOnce(&mut Engine<Machine, Payload>) -> Result<RequestId, Error>,
    ) -> Result<u64, Error> {
        let id = match self.fault() {
            Some(_) => Err(Error::Outdated),
            None => begin(&mut self.engine),
        };
        self.next_request = self.next_request.saturating_add(1);
        self.requests.push_back((id?, self.next_request));
        Ok(self.next_request)
    }

    /// Begins to stop: the other nodes get the leadership.
    pub(super) fn leave(&mut self, now_ms: u64) {
        self.leaving
            .get_or_insert_with(|| Leaving::new(now_ms, ELECTION_MS));
    }

    /// When the next turn must begin, if nothing happens before.
    pub(super) fn deadline(&self, now_ms: u64) -> u64 {
        let founding = self.founding.as_ref().map(Founding::deadline);
        let leaving = self.leaving.as_ref();
        let leaving = leaving.map(|_| now_ms.saturating_add(LEAVING_MS));
        let others = [founding, leaving, self.note_ms].into_iter().flatten();
        others.fold(self.engine.deadline(now_ms), u64::min)
    }
}

/// Returns the word of an error, for JavaScript.
pub(super) fn outcome(error: &Error) -> Outcome {
    match error {
        Error::TooLong(_) => Outcome::TooLong,
        Error::Busy => Outcome::Busy,
        Error::NeedsVersion(_) => Outcome::NeedsVersion,
        Error::Outdated => Outcome::Outdated,
        Error::UnknownSession => Outcome::UnknownSession,
        _ => Outcome::TimedOut,
    }
}

fn stop(items: &mut Vec<u8>, reason: Reason, version: u32) {
    items.kind(Kind::Stop);
    items.number(reason as u64);
    items.number(version.into());
    items.kind(Kind::End);
}
