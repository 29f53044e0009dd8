//! Long commands over narrow links.

use std::collections::{BTreeMap, VecDeque};

use raftbare::{NodeId, Term};
use raftbare_service::engine::{ClientWrite, RequestId, encode_command};

use crate::cluster::Cluster;
use crate::{Command, Diary};

/// The connection from one node to another.
#[derive(Default)]
struct Link {
    packets: VecDeque<Vec<u8>>,
    /// Number of bytes of the first packet that have arrived.
    arrived: usize,
    /// Number of bytes of all packets so far.
    sent: usize,
}

/// Three nodes, led by node 1, whose links have a limited rate.
struct Narrow {
    cluster: Cluster,
    links: BTreeMap<(u64, u64), Link>,
    bytes_per_ms: usize,
    now_ms: u64,
}

impl Narrow {
    fn new(bytes_per_ms: usize) -> Self {
        let mut cluster = Cluster::with_max_command([1_000; 3], 1 << 20);
        cluster.disk_ms = 5;
        Self {
            cluster,
            links: BTreeMap::new(),
            bytes_per_ms,
            now_ms: 0,
        }
    }

    fn pass(&mut self, ms: u64) {
        for _ in 0..ms {
            self.now_ms += 1;
            for (from, to, packet) in self.cluster.wire.drain(..) {
                let link = self.links.entry((from, to)).or_default();
                link.sent += packet.len();
                link.packets.push_back(packet);
            }
            for (&(from, to), link) in &mut self.links {
                link.arrived += self.bytes_per_ms;
                while link
                    .packets
                    .front()
                    .is_some_and(|it| it.len() <= link.arrived)
                {
                    let packet = link.packets.pop_front().expect("it is there");
                    link.arrived -= packet.len();
                    self.cluster.wire.push_back((from, to, packet));
                }
                if link.packets.is_empty() {
                    link.arrived = 0;
                } else if self.now_ms.is_multiple_of(50) {
                    let replica = self.cluster.engine(to).replica_mut();
                    replica.handle_partial_envelope(NodeId::new(from));
                }
            }
            self.cluster.pass(1);
        }
    }

    fn write(&mut self, node: u64, len: usize) -> (u64, RequestId) {
        let now_ms = self.cluster.members[&node].now_ms();
        let id = self.cluster.engine(node).write(command(len), now_ms);
        (node, id.expect("there is room"))
    }

    #[track_caller]
    fn wait(&mut self, request: (u64, RequestId)) {
        while !self.cluster.answers.contains_key(&request) {
            self.pass(1);
        }
        assert_eq!(self.cluster.answers[&request].as_ref().err(), None);
    }

    /// Checks the time, the term, and that no link has carried much more than the bytes of the commands.
    #[track_caller]
    fn check(&mut self, most_ms: u64, bytes: usize) {
        let ms = self.now_ms;
        self.pass(1_000);
        let sent = self.links.values().map(|it| it.sent).max().expect("links");
        println!(
            "{} kB/s: {ms} ms, {sent} B for {bytes} B",
            self.bytes_per_ms
        );
        assert!(ms <= most_ms, "{ms} ms");
        assert!(sent * 10 <= bytes * 12, "{sent} B");
        for node in 1..=3 {
            let replica = self.cluster.engine(node).replica();
            assert_eq!(replica.node().current_term(), Term::new(1));
        }
    }
}

fn command(len: usize) -> Vec<u8> {
    encode_command::<Diary>(&Command::Long("x".repeat(len))).expect("it is text")
}

/// The commands of a follower cross two links, one after the other.
#[test]
fn long_commands_are_sent_once_and_cause_no_election() {
    for (bytes_per_ms, len) in [(1_000, 900_000), (125, 100_000)] {
        for (node, most_ms) in [(1, 2_000), (2, 4_000)] {
            let mut narrow = Narrow::new(bytes_per_ms);
            for _ in 0..2 {
                let request = narrow.write(node, len);
                narrow.wait(request);
            }
            narrow.check(most_ms, 2 * len);
        }
    }
}

#[test]
fn a_command_can_take_longer_than_a_leader_waits_for_answers() {
    let mut narrow = Narrow::new(125);
    let request = narrow.write(1, 900_000);
    narrow.pass(7_000);
    assert_eq!(narrow.cluster.engine(1).replica().problems().next(), None);
    narrow.wait(request);
    narrow.check(7_500, 900_000);
}

#[test]
fn a_leader_stays_while_all_answers_wait_behind_forwarded_commands() {
    let mut narrow = Narrow::new(125);
    for node in [2, 3] {
        narrow.write(node, 900_000);
    }
    narrow.pass(7_000);
    assert_eq!(narrow.cluster.leader(), Some(1));
}

#[test]
fn many_writers_share_the_links() {
    for (bytes_per_ms, writers, len) in [(4_000, 10, 900_000), (125, 300, 1_000)] {
        for nodes in [&[1][..], &[2], &[1, 2, 3]] {
            let mut narrow = Narrow::new(bytes_per_ms);
            let nodes = nodes.iter().cycle().take(writers);
            let requests: Vec<_> = nodes.map(|&node| narrow.write(node, len)).collect();
            requests.into_iter().for_each(|it| narrow.wait(it));
            narrow.check(5_000, writers * len);
        }
    }
}

#[test]
fn a_lost_command_is_forwarded_again() {
    let mut narrow = Narrow::new(1_000);
    let request = narrow.write(2, 100_000);
    narrow.pass(50);
    narrow.links.remove(&(2, 1));
    narrow.wait(request);
    narrow.check(600, 100_000);
}

#[test]
fn a_command_that_a_client_repeats_is_replicated_once() {
    let mut narrow = Narrow::new(125);
    let write = ClientWrite {
        session: 7,
        number: 1,
        open_from: 1,
        command: command(100_000),
    };
    let requests = [(); 3].map(|()| {
        narrow.pass(100);
        let now_ms = narrow.cluster.members[&1].now_ms();
        let id = narrow
            .cluster
            .engine(1)
            .write_for_client(write.clone(), now_ms);
        (1, id.expect("there is room"))
    });
    requests.into_iter().for_each(|it| narrow.wait(it));
    narrow.check(1_000, 100_000);
}
