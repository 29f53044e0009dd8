//! A replicated counter: three nodes with UDP and a durable store each. Run it with `--new` the first time, and without that
//! flag to continue counting. The stores are in the working directory.
//!
//! It has no snapshots and no clients. `docs/tutorials/runtime.md` adds snapshots, and the checks that separate processes
//! need: it refuses another node's store, and datagrams for another node or cluster.

use std::hash::{BuildHasher, RandomState};
use std::net::{SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use raftbare::replica::{Batch, Change, Output, Replica, ReplicaOptions, Start, Stored};
use raftbare::{NodeId, Role};
use redb::{Database, ReadableTable, TableDefinition};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;
const TABLE: TableDefinition<u64, Vec<u8>> = TableDefinition::new("log");
const NO_SNAPSHOTS: &str = "this example cannot store, send or load snapshots";

fn main() {
    let start = match std::env::args().any(|argument| argument == "--new") {
        true => Start::First,
        false => Start::Later,
    };
    let sockets = [1, 2, 3].map(|_| UdpSocket::bind("127.0.0.1:0").expect("a free port"));
    let peers = sockets
        .each_ref()
        .map(|socket| socket.local_addr().unwrap());
    let run = |(id, socket)| std::thread::spawn(move || run(id, start, &socket, &peers).unwrap());
    let nodes: Vec<_> = (1..).zip(sockets).map(run).collect();
    nodes.into_iter().for_each(|node| node.join().unwrap());
}

fn run(id: u64, start: Start, socket: &UdpSocket, peers: &[SocketAddr; 3]) -> Result<()> {
    socket.set_read_timeout(Some(Duration::from_millis(1)))?;
    let database = Database::create(format!("counter-{id}.redb"))?;
    let mut options = ReplicaOptions::default();
    options.max_call_entries = 512; // A full call fits into a datagram, which macOS limits to 9,216 bytes.
    let mut replica = Replica::restart(NodeId::new(id), options, load(&database)?, start)
        .map_err(|error| format!("{error}. A first start is one with --new"))?;
    if start == Start::First && id == 1 {
        replica.create_cluster(&[1, 2, 3].map(NodeId::new));
    }
    let began = Instant::now();
    let mut deadline = Instant::now();
    let mut count = 0;
    while began.elapsed() < Duration::from_secs(3) {
        while let Some(batch) = replica.next_batch() {
            if let Err(error) = save(&database, &batch) {
                replica.storage_failed(batch);
                return Err(error);
            }
            for output in replica.persisted(batch) {
                match output {
                    Output::SetTimer(role) => deadline = Instant::now() + timeout(role),
                    Output::Send(to, envelope) => {
                        let mut bytes = Vec::new();
                        envelope.encode(&mut bytes)?;
                        socket.send_to(&bytes, peers[to.get() as usize - 1])?;
                    }
                    Output::Apply { payload, .. } => count += u64::from_le_bytes(*payload),
                    Output::SendChunk(..) | Output::LoadSnapshot(_) => Err(NO_SNAPSHOTS)?,
                    // These answer clients, and nobody waits here.
                    Output::ConfigCommitted { .. } | Output::Rejected(_) | Output::Unknown(_) => {}
                    Output::ReadReady(_) | Output::ReadLost(_) => {}
                }
            }
        }
        // After the outputs, which can restart the timer, and however many datagrams wait.
        if Instant::now() >= deadline {
            replica.handle_timeout();
        }
        let mut datagram = [0; 1 << 16];
        if let Ok(len) = socket.recv(&mut datagram) {
            let _ = replica.receive(&datagram[..len]); // Ignores datagrams that are not envelopes.
        } else if began.elapsed() < Duration::from_secs(2) {
            let _ = replica.propose(1_u64.to_le_bytes()); // Refused where this node does not lead.
        }
    }
    println!("node {id} counts {count}");
    // The replica protects its data by itself, but an operator must learn why a node waits.
    for problem in replica.problems() {
        eprintln!("node {id}: {problem}");
    }
    Ok(())
}

fn timeout(role: Role) -> Duration {
    Duration::from_millis(match role {
        Role::Leader => 50,
        _ => 300 + RandomState::new().hash_one(0) % 300, // Random: no two campaign at once (§5.2).
    })
}

/// Stores a batch, all or nothing. When this returns, it is on the disk.
fn save(database: &Database, batch: &Batch<[u8; 8]>) -> Result<()> {
    if batch.chunk().is_some() {
        return Err(NO_SNAPSHOTS.into());
    }
    let transaction = database.begin_write()?;
    let mut table = transaction.open_table(TABLE)?;
    for change in batch.changes() {
        match change {
            Change::Remove(keys) => table.retain_in(keys, |_, _| false)?,
            Change::Put(key, value) => {
                let mut bytes = Vec::new();
                value.encode(&mut bytes)?;
                table.insert(key, bytes)?;
            }
        }
    }
    drop(table);
    Ok(transaction.commit()?)
}

fn load(database: &Database) -> Result<Stored<[u8; 8]>> {
    let transaction = database.begin_write()?; // It takes a missing table for an empty one.
    let mut stored = Stored::default();
    for row in transaction.open_table(TABLE)?.iter()? {
        let (key, value) = row?;
        stored.load(key.value(), &value.value())?;
    }
    Ok(stored)
}
