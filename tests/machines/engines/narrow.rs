//! Long commands over narrow links.

use raftbare::Term;
use raftbare_service::engine::{ClientWrite, RequestId, encode_command};

use crate::diary::{Cluster, Command, Diary, three_nodes_with};

/// Three nodes, led by node 1, whose links have a limited bandwidth.
struct Narrow {
    cluster: Cluster,
    started_ms: u64,
}

impl Narrow {
    fn new(bytes_per_ms: u64) -> Self {
        let mut cluster = three_nodes_with(|_, it| it.options.set_max_command(1 << 20));
        (1..=3).for_each(|id| cluster.host(id).config.disk_ms = 5);
        cluster.network.links.clear();
        cluster.network.bytes_per_second = Some(1_000 * bytes_per_ms);
        cluster.network.reports_progress = true;
        let started_ms = cluster.now_ms;
        Self {
            cluster,
            started_ms,
        }
    }

    fn write(&mut self, node: u64, len: usize) -> (u64, RequestId) {
        let id = self
            .cluster
            .call(node, |it, now_ms| it.write(command(len), now_ms));
        (node, id.expect("there is room"))
    }

    #[track_caller]
    fn wait(&mut self, request: (u64, RequestId)) {
        while !self.cluster.answers.contains_key(&request) {
            self.cluster.pass(1);
        }
        assert_eq!(self.cluster.answers[&request].as_ref().err(), None);
    }

    /// Checks the time, the term, and that no link has carried much more than the bytes of the commands.
    #[track_caller]
    fn check(&mut self, most_ms: u64, bytes: usize) {
        let ms = self.cluster.now_ms - self.started_ms;
        self.cluster.pass(1_000);
        let links = self.cluster.network.links.values();
        let sent = links.map(|it| it.sent_bytes).max().expect("links");
        println!("{ms} ms, {sent} B for {bytes} B");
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
    narrow.cluster.pass(7_000);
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
    narrow.cluster.pass(7_000);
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
    narrow.cluster.pass(50);
    let network = &mut narrow.cluster.network;
    network.links.remove(&(2, 1));
    network.packets.retain(|it| (it.from, it.to) != (2, 1));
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
        narrow.cluster.pass(100);
        let id = narrow
            .cluster
            .call(1, |it, now_ms| it.write_for_client(write.clone(), now_ms));
        (1, id.expect("there is room"))
    });
    requests.into_iter().for_each(|it| narrow.wait(it));
    narrow.check(1_000, 100_000);
}
