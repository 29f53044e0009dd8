//! A node joins 1 GB under 5 MB/s of writes, with a thread for each node, real files and the real clock.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::{Duration, Instant};

use fastrand::Rng;
use raftbare::replica::Start;
use raftbare::{NodeId, Term};
use redb::Database;

use super::demo::{NEW_NODE, ROW_BYTES};
use super::log::Log;
use super::recipe::{self, Server};
use super::state::{State, append};
use crate::simulation::Result;
use crate::simulation::cluster::VOTERS;
use crate::simulation::io::{Io, Packet, Process};

const ROWS: u64 = 1_000_000_000 / ROW_BYTES as u64;
/// Four nodes store each write twice on one disk. If that disk syncs 125 MB/s, they can take about twice this rate.
const WRITES_PER_S: u64 = 5_000_000 / ROW_BYTES as u64;
const LIMIT: Duration = Duration::from_secs(300);

/// What the threads share.
struct Site<'a> {
    directory: &'a Path,
    inboxes: Vec<Sender<Packet<Vec<u8>>>>,
    is_over: AtomicBool,
}

/// The writes of the leader, and what it has observed.
struct Client {
    term: Term,
    start: Instant,
    writes: u64,
    copies: Vec<u64>,
}

impl Client {
    /// Proposes the writes that are due. Returns whether the new node is a voter.
    fn step(&mut self, server: &mut Server) -> bool {
        let replica = &mut server.replica;
        assert_eq!(replica.node().current_term(), self.term, "an election");
        let due = WRITES_PER_S * self.start.elapsed().as_millis() as u64 / 1_000;
        while self.writes < due
            && replica
                .propose(append(ROWS + self.writes, &[1; ROW_BYTES]))
                .is_ok()
        {
            self.writes += 1;
        }
        let copy = replica.snapshot().filter(|snapshot| !snapshot.is_marker());
        self.copies
            .extend(copy.map(|copy| copy.position().index.get()));
        self.copies.dedup();
        let has_joined = replica.node().config().voters.contains(&NEW_NODE);
        if has_joined {
            println!(
                "joined after {:?}, with {} of {due} writes",
                self.start.elapsed(),
                self.writes
            );
            assert_eq!(self.copies.len(), 1);
        } else {
            let _ = replica.add_member(NEW_NODE);
        }
        has_joined
    }
}

impl Site<'_> {
    fn file(&self, name: &str, id: NodeId) -> Result<Database> {
        let path = self.directory.join(format!("{name}-{id}.redb"));
        Ok(Database::builder().set_cache_size(64 << 20).create(path)?)
    }

    fn run_node(&self, id: NodeId, inbox: &Receiver<Packet<Vec<u8>>>) -> Result<()> {
        let log = Log::open(self.file("log", id)?)?;
        let state = State::new(self.file("state", id)?)?;
        let mut server = Server::open(id, recipe::options(), &VOTERS, log, state, Start::First)?;
        let mut random = Rng::with_seed(id.get());
        let mut client = None;
        let mut longest_turn = Duration::ZERO;
        let start = Instant::now();
        while !self.is_over.load(Relaxed) {
            let now = start.elapsed();
            assert!(now < LIMIT, "the node has not joined");
            let mut io = Io::new(
                now.as_millis() as u64,
                id,
                random.fork(),
                inbox.try_iter().collect(),
            );
            server.turn(&mut io)?;
            longest_turn = longest_turn.max(start.elapsed() - now);
            for packet in io.finish() {
                let _ = self.inboxes[packet.to.get() as usize - 1].send(packet);
            }
            let node = server.replica.node();
            if client.is_none() && node.role().is_leader() {
                client = Some(Client {
                    term: node.current_term(),
                    start: Instant::now(),
                    writes: 0,
                    copies: Vec::new(),
                });
            }
            if client
                .as_mut()
                .is_some_and(|client| client.step(&mut server))
            {
                self.is_over.store(true, Relaxed);
            }
            if !server.is_busy() {
                thread::sleep(Duration::from_millis(2));
            }
            if start.elapsed().as_secs() / 10 > now.as_secs() / 10 {
                println!(
                    "{now:.0?}: node {id} has applied {}, and sent {:?} bytes of a copy",
                    server.state.applied()?,
                    server.replica.snapshot_progress(NEW_NODE)
                );
            }
        }
        println!("the longest turn of node {id} took {longest_turn:?}");
        Ok(())
    }
}

#[test]
#[ignore = "needs an idle machine and 20 GB: cargo test --release -p raftbare --test recipes -- --ignored --nocapture"]
fn a_node_joins_a_gigabyte_with_one_copy_and_no_election() -> Result<()> {
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let (inboxes, receivers): (Vec<_>, Vec<_>) = (0..4).map(|_| channel()).unzip();
    let site = &Site {
        directory: directory.path(),
        inboxes,
        is_over: AtomicBool::new(false),
    };
    for id in VOTERS {
        println!("node {id} imports {ROWS} rows");
        let rows = (0..ROWS).map(|key| append(key, &[1; ROW_BYTES]));
        State::new(site.file("state", id)?)?.import(rows)?;
    }
    thread::scope(|scope| {
        for (id, inbox) in (1..).map(NodeId::new).zip(receivers) {
            scope.spawn(move || site.run_node(id, &inbox).unwrap());
        }
    });
    Ok(())
}
