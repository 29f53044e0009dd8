//! [`Site`]: servers on a network, each with a serial line to one board. Every millisecond is checked.

use std::collections::{BTreeMap, BTreeSet};

use raftbare::codec::{Limits, decode_message};
use raftbare::replica::{Problem, ReplicaOptions};
use raftbare::{LogPosition, Message, NodeId, StableLeadership, Term};
use raftbare_service::engine::{Engine, RequestId};
use raftbare_service::witness::Frame;
use raftbare_sim::random::Random;

use super::board::{Board, SEAT, WITNESS};
use super::clients::Clients;
use super::line::Line;
use super::server::{Server, Tally};

pub(super) struct Site {
    pub(super) now_ms: u64,
    pub(super) random: Random,
    pub(super) servers: BTreeMap<u64, Server>,
    pub(super) board: Board,
    pub(super) clients: Clients,
    /// The server that was recovered, with its clients. Its history forks from that of the old cluster.
    pub(super) recovered: Option<(u64, Clients)>,
    /// The options of servers that start from now on.
    pub(super) options: ReplicaOptions,
    /// The links by sender and receiver.
    pub(super) lines: BTreeMap<(u64, u64), Line>,
    pub(super) cuts: BTreeSet<(u64, u64)>,
    /// The share of packets that are lost. On a serial line, a byte of them is damaged.
    pub(super) loss_per_mille: u64,
    /// Longer packets are lost.
    pub(super) max_packet: usize,
    pub(super) leaders: BTreeMap<Term, u64>,
    /// The ends of requests that are not the clients': whether each has succeeded.
    pub(super) ends: BTreeMap<(u64, RequestId), bool>,
}

impl Site {
    /// Starts a cluster of these voters, and lets it work for a second. Node 1 leads.
    pub(super) fn new(seed: u64, voters: &[u64], tune: impl FnOnce(&mut Self)) -> Self {
        let mut site = Self {
            now_ms: 0,
            random: Random::new(seed),
            servers: BTreeMap::new(),
            board: Board::new(),
            clients: Clients::default(),
            recovered: None,
            options: ReplicaOptions::default(),
            lines: BTreeMap::new(),
            cuts: BTreeSet::new(),
            loss_per_mille: 0,
            max_packet: usize::MAX,
            leaders: BTreeMap::new(),
            ends: BTreeMap::new(),
        };
        // As on servers: a leader waits for slow disks.
        let silent_timeouts = 60;
        site.options.node.stable_leadership = Some(StableLeadership { silent_timeouts });
        site.clients.every_ms = 20;
        tune(&mut site);
        voters.iter().for_each(|&id| site.start(id));
        let voters: Vec<_> = voters.iter().copied().map(NodeId::new).collect();
        assert!(site.engine(1).found(&voters));
        site.pass(1_000);
        site
    }

    /// Two servers and the witness, under a light load.
    pub(super) fn pair(seed: u64) -> Self {
        Self::new(seed, &[1, 2, WITNESS], |_| {})
    }

    pub(super) fn server(&mut self, id: u64) -> &mut Server {
        self.servers.entry(id).or_insert_with(Server::new)
    }

    pub(super) fn engine(&mut self, id: u64) -> &mut Engine<Tally, Vec<u8>> {
        self.server(id).has_input = true;
        self.server(id).engine.as_mut().expect("it runs")
    }

    /// Starts a server or the board, unless it runs.
    pub(super) fn start(&mut self, id: u64) {
        let (seed, options, now_ms) = (self.random.next_u64(), self.options.clone(), self.now_ms);
        if id == WITNESS {
            self.board.start(now_ms);
        } else if self.server(id).engine.is_none() {
            self.server(id).start(id, seed, &options, now_ms);
        }
    }

    /// Takes the power from a server or the board.
    pub(super) fn stop(&mut self, id: u64) {
        let completes_write = self.random.chance(500);
        match id {
            WITNESS => self.board.stop(completes_write),
            _ => self.server(id).stop(completes_write),
        }
        self.clients.disconnect(id);
    }

    /// Runs `recover` at one of two servers, which stay partitioned. Returns `false` if the witness was dismissed by the other.
    pub(super) fn recover(&mut self, id: u64) -> bool {
        self.stop(id);
        for _ in 0..100 {
            self.send(id, WITNESS, Frame::dismissal(SEAT.store, id));
            self.pass(50);
            if self.board.record().has_left {
                break;
            }
        }
        if self.board.record().dismissed_by().expect("it has left") != id {
            return false;
        }
        self.cuts.extend([(1, 2), (2, 1)]);
        self.server(id).recover(id, &[3 - id, WITNESS]);
        let mut clients = Clients::default();
        clients.every_ms = self.clients.every_ms;
        self.recovered = Some((id, clients));
        self.start(id);
        true
    }

    /// The running leader of the newest term.
    pub(super) fn leader(&self) -> Option<u64> {
        let engines = self.servers.values().filter_map(|it| it.engine.as_ref());
        let nodes = engines.map(|it| it.replica().node());
        let leaders = nodes.filter(|it| it.role().is_leader());
        Some(leaders.max_by_key(|it| it.current_term())?.id().get())
    }

    pub(super) fn problems(&mut self, id: u64) -> Vec<Problem> {
        self.engine(id).replica().problems().collect()
    }

    /// Lets time pass. Returns the longest part of it in which no write was acknowledged.
    pub(super) fn pass(&mut self, ms: u64) -> u64 {
        let (began_ms, mut pause_ms) = (self.now_ms, 0);
        for _ in 0..ms {
            self.now_ms += 1;
            self.deliver();
            while let Some((to, reply)) = self.board.next_reply(self.now_ms) {
                self.send(WITNESS, to, reply);
            }
            if self.board.has_left {
                self.clients.fenced_ms.get_or_insert(self.now_ms);
            }
            let ids: Vec<_> = self.servers.keys().copied().collect();
            ids.into_iter().for_each(|id| self.turn(id));
            pause_ms = pause_ms.max(self.now_ms - self.clients.written_ms.max(began_ms));
        }
        pause_ms
    }

    fn deliver(&mut self) {
        for (&(from, to), line) in &mut self.lines {
            while let Some(bytes) = line.receive(self.now_ms) {
                match self.servers.get_mut(&to) {
                    Some(server) => server.receive(from, &bytes, self.now_ms),
                    None if to == WITNESS => self.board.receive(from, &bytes),
                    None => {}
                }
            }
        }
    }

    fn turn(&mut self, id: u64) {
        let (server, now_ms) = (self.servers.get_mut(&id).expect("a server"), self.now_ms);
        let Some(engine) = &mut server.engine else {
            return;
        };
        let recovered = self.recovered.as_mut().filter(|it| it.0 == id);
        let is_recovered = recovered.is_some();
        let clients = recovered.map_or(&mut self.clients, |it| &mut it.1);
        server.has_input |= clients.ask(engine, &mut self.random, now_ms);
        let turn = server.turn(now_ms);
        let engine = server.engine.as_ref().expect("it runs");
        let (node, state) = (engine.replica().node(), engine.machine());
        if node.role().is_leader() && !is_recovered {
            let first = *self.leaders.entry(node.current_term()).or_insert(id);
            assert_eq!(first, id, "two leaders of term {}", node.current_term());
        }
        clients.compare(state);
        for (request, answer) in turn.answers {
            if !clients.end((id, request), answer.as_deref(), state, now_ms) {
                self.ends.insert((id, request), answer.is_some());
            }
        }
        let stored_end = server.stored_end;
        for (to, mut bytes) in turn.packets {
            if to == WITNESS {
                check_call(&bytes, stored_end);
                bytes = Frame::Call(bytes).encode(SEAT.store, id);
            }
            self.send(id, to, bytes);
        }
    }

    fn send(&mut self, from: u64, to: u64, mut bytes: Vec<u8>) {
        let (is_serial, is_lost) = (
            from == WITNESS || to == WITNESS,
            self.random.chance(self.loss_per_mille),
        );
        let fits = (1..=self.max_packet).contains(&bytes.len());
        if self.cuts.contains(&(from, to)) || !fits || (is_lost && !is_serial) {
            return;
        }
        if is_lost {
            let place = self.random.below(bytes.len() as u64) as usize;
            bytes[place] = self.random.next_u64() as u8;
        }
        let speed = if is_serial { Line::SERIAL } else { 100_000_000 };
        let line = self.lines.entry((from, to));
        line.or_insert(Line::new(speed)).send(bytes, self.now_ms);
    }
}

/// Checks that the witness gets only plain messages without entries, and only positions that their sender has stored.
fn check_call(bytes: &[u8], stored_end: LogPosition) {
    let call = decode_message(bytes, &Limits::default()).expect("a plain message");
    if let Message::AppendEntriesCall { entries, .. } = &call {
        assert!(entries.is_empty(), "{call}");
        assert!(entries.prev_position() <= stored_end, "{call} {stored_end}");
    }
}
