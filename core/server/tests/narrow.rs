//! Long commands over narrow links: real sockets, with a throttling proxy in front of each node.
//!
//! To see the times, run this with `-- --nocapture`. Only the simulator asserts them.

use std::time::Instant;

use raftbare_kit::wait::until_some;
use raftbare_kit::{Cluster, Link};
use raftbare_server::{Cause, Context, StateMachine};
use serde::{Deserialize, Serialize};

/// The total length of all commands.
#[derive(Default, Serialize, Deserialize)]
struct Length(usize);

impl StateMachine for Length {
    type Command = String;
    type Answer = ();

    fn apply(&mut self, text: String, _context: &Context) {
        self.0 += text.len();
    }
}

/// Writes two commands at the leader or at a follower. Each needs longer than an election timeout to cross a link.
async fn write_twice(bytes_per_second: u64, len: usize, at_leader: bool) {
    let mut cluster = Cluster::<Length>::new(3).with_proxies();
    (1..=3).for_each(|id| cluster.proxy(id).set(Link::Throttled(bytes_per_second)));
    cluster.start_all().await;
    for node in cluster.nodes.values() {
        node.write(String::new()).await.unwrap();
    }
    let leader = cluster.leader().await;
    let writer = &cluster[if at_leader { leader } else { leader % 3 + 1 }];
    let (first_term, start) = (writer.status().term, Instant::now());
    for _ in 0..2 {
        writer.write("x".repeat(len)).await.unwrap();
    }
    let time = start.elapsed();
    // A read ends only after all bytes that were sent to its node before.
    for node in cluster.nodes.values() {
        assert_eq!(node.read(|it| it.0).await, Ok(2 * len));
    }
    let bytes = (1..=3).map(|id| cluster.proxy(id).bytes_to_target());
    let ratio = bytes.max().unwrap() as f64 / (2 * len) as f64;

    let explained = async || {
        let status = writer.status();
        let mut changes = status.leader_changes;
        let is_complete = changes.last()?.term == status.term;
        changes.retain(|it| it.term > first_term);
        (is_complete && changes.iter().all(|it| it.cause.is_some())).then_some(changes)
    };
    let elections = until_some("each election has its cause", explained).await;
    println!(
        "2 x {len} B at {bytes_per_second} B/s, at the leader: {at_leader}: \
         {time:.2?}, {} elections, {ratio:.2} times the bytes",
        elections.len()
    );
    // A busy machine can stop a leader for an election timeout. The leader measures that, and a link never causes it.
    for election in &elections {
        let causes = [Cause::Starvation, Cause::Pause, Cause::Disk].map(Some);
        assert!(causes.contains(&election.cause), "{election}");
    }
    // Each leader sends a command once.
    let leaders = 1.0 + elections.len() as f64;
    assert!(ratio <= 1.2 * leaders, "{ratio} times the bytes");
}

#[tokio::test]
async fn long_commands_are_sent_once_and_cause_no_election() {
    write_twice(1_000_000, 900_000, true).await;
    write_twice(125_000, 100_000, true).await;
    write_twice(125_000, 100_000, false).await;
}
