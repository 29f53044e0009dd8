//! The smallest node of a cluster: one UART, and no store. Two boards with crossed wires are a cluster.
//!
//! For a board, copy [`node`] unchanged, and pass it a `Read` and a `Write` of your HAL.
//!
//! **Without a store, a node must not return with the same ID after a power cut**: it could vote twice. This is good
//! enough to watch an election. The example `durable` adds a store, and still fits a small chip.
//!
//! **A node that restarts applies commands again**, with or without a store: all since the last snapshot. So `Apply`
//! must change the state and nothing else. Update pins, motors and screens from the state, once it is up to date: see
//! `show`.

use embassy_futures::join::join;
use embassy_futures::select::{Either3, select3};
use embassy_time::{Duration, Instant, Timer};
use embedded_io_async::{Read, Write};
use raftbare::codec::NoRoom;
use raftbare::replica::{Output, Replica};
use raftbare::{NodeId, Role};
use raftbare_embedded::link::{Kind, Link};
use raftbare_embedded::node::OPTIONS;

/// The replicated commands: single bytes.
type Payload = heapless::Vec<u8, 1>;

/// Runs a node of a cluster. The leader counts up once a second; `show` gets the number that is committed.
pub(crate) async fn node(
    id: u8,
    voters: &[u8],
    (reader, writer): (impl Read, impl Write),
    mut show: impl FnMut(u8),
) {
    let link = Link::<1>::new(id, u16::from(id));
    let serial = join(link.read_from(0, reader), link.write_to(0, writer));
    let voters: heapless::Vec<_, 7> = voters.iter().map(|&id| node_id(id)).collect();
    let mut replica = Replica::<Payload>::start(node_id(id), OPTIONS);
    if id == 1 {
        replica.create_cluster(&voters);
    }
    let count = async {
        let mut deadline = Instant::now();
        let mut tick = Instant::now();
        // The state, and the last snapshot of it.
        let mut value = 0;
        let mut saved = 0;
        loop {
            while let Some(batch) = replica.next_batch() {
                // Here a store would write the batch. This example only keeps an incoming snapshot.
                if let Some(chunk) = batch.chunk() {
                    saved = chunk.bytes()[0];
                }
                for output in replica.persisted(batch) {
                    match output {
                        Output::SetTimer(role) => deadline = Instant::now() + timeout(role, id),
                        Output::Send(to, message) => send(&link, to, |bytes| message.encode(bytes)),
                        Output::SendChunk(to, chunk) => {
                            send(&link, to, |bytes| chunk.encode(&[saved], bytes));
                        }
                        Output::LoadSnapshot(_) => value = saved,
                        Output::Apply { payload, .. } => value = payload[0],
                        // Nobody waits for the outcome of a proposal, and this node starts no reads.
                        Output::ConfigCommitted { .. }
                        | Output::Rejected(_)
                        | Output::Unknown(_)
                        | Output::ReadReady(_)
                        | Output::ReadLost(_) => {}
                    }
                }
                // Without snapshots the log would be full after 96 commands, and take no more.
                if replica.wants_snapshot()
                    && let Some(mut snapshot) = replica.begin_snapshot()
                {
                    saved = value;
                    snapshot.write(&[saved]);
                    replica.finish_snapshot(snapshot);
                }
            }
            // Outputs to the world belong here: all that is known to be committed is applied.
            show(value);
            // A new `Timer` is never ready at its first poll, so it would not fire while frames are queued.
            if Instant::now() >= deadline {
                replica.handle_timeout();
                continue;
            }
            match select3(Timer::at(deadline), Timer::at(tick), link.receive()).await {
                Either3::First(()) => replica.handle_timeout(),
                Either3::Second(()) => {
                    tick = Instant::now() + Duration::from_secs(1);
                    // Rejected at a follower, and while the other node is away. The next tick tries again.
                    let next = [value.wrapping_add(1)];
                    let _ = replica.propose(next.into_iter().collect());
                }
                Either3::Third(frame) => drop(replica.receive(&frame.payload)),
            }
        }
    };
    join(serial, count).await;
}

fn node_id(id: u8) -> NodeId {
    NodeId::new(u64::from(id))
}

/// Sends what `encode` writes. It may get lost: the replica sends it again.
fn send(link: &Link<1>, to: NodeId, encode: impl FnOnce(&mut &mut [u8]) -> Result<usize, NoRoom>) {
    let mut buffer = [0; 256];
    let len = encode(&mut buffer.as_mut_slice()).unwrap_or(0);
    let bytes = heapless::Vec::from_slice(&buffer[..len]).unwrap_or_default();
    link.send(u8::try_from(to.get()).unwrap_or(0), Kind::Raft, bytes);
}

/// Election timeouts must differ between the nodes. Here they depend on the node ID.
fn timeout(role: Role, id: u8) -> Duration {
    Duration::from_millis(match role {
        Role::Leader => 100,
        Role::Follower | Role::Candidate => 500 + 150 * u64::from(id),
    })
}

#[cfg(not(target_os = "none"))]
#[allow(dead_code, reason = "the tests use the rest")]
#[path = "../tests/host/support/mod.rs"]
mod support;

/// On a host: two nodes and two wires in memory, in simulated time. Returns the values that the nodes show.
#[cfg(not(target_os = "none"))]
pub(crate) fn run(seconds: u64) -> [u8; 2] {
    use std::{cell::Cell, pin::pin, task::Context};
    use support::{random::Random, wire::Wire};
    let [there, back] = [Wire::default(), Wire::default()];
    let shown = [Cell::new(0), Cell::new(0)];
    let one = (back.clone(), there.clone());
    let two = (there.clone(), back.clone());
    let mut one = pin!(node(1, &[1, 2], one, |value| shown[0].set(value)));
    let mut two = pin!(node(2, &[1, 2], two, |value| shown[1].set(value)));
    let mut context = Context::from_waker(std::task::Waker::noop());
    for _ in 0..seconds * 1000 {
        embassy_time::MockDriver::get().advance(Duration::from_millis(1));
        for wire in [&there, &back] {
            wire.carry(11, 0, false, &mut Random::new(0));
        }
        let _ = one.as_mut().poll(&mut context);
        let _ = two.as_mut().poll(&mut context);
    }
    [shown[0].get(), shown[1].get()]
}

#[cfg(not(target_os = "none"))]
fn main() {
    let shown = run(10);
    println!("node 1 shows {}, node 2 shows {}", shown[0], shown[1]);
    assert!(shown[0] >= 5 && shown[0] == shown[1], "the two agree");
}
