//! A service over UDP: each board has an IP stack of its own, on an Ethernet with faults.

mod ethernet;

use std::future::Future;
use std::pin::pin;
use std::task::{Context as TaskContext, Poll, Waker};

use embassy_futures::join::join;
use embassy_net::{Ipv4Address, Ipv4Cidr, Stack, StackResources, StaticConfigV4};
use embassy_time::{Duration, Instant, Timer};
use ethernet::{Ethernet, Port};
use raftbare_embedded::link::{Kind, Network, Udp, UdpBuffers};
use raftbare_embedded::service::{Config, Error, Service};

use crate::seeds::seeds_or;
use crate::service::{Bare, new_service};
use crate::support::boards::Boards;
use crate::support::numbers::Numbers;
use crate::support::random::Random;
use crate::support::task::Task;

const PORT: u16 = 7100;

const NODES: [(u8, Ipv4Address); 3] = [(1, address(11)), (2, address(12)), (3, address(13))];

const fn address(host: u8) -> Ipv4Address {
    Ipv4Address::new(192, 168, 1, host)
}

/// Runs an IP stack at this address, and a program that uses it, in a task each: the stack wakes up whenever a socket
/// is used.
async fn with_stack<F: AsyncFnOnce(Stack<'_>)>(port: Port, host: u8, program: F) {
    let config = embassy_net::Config::ipv4_static(StaticConfigV4 {
        address: Ipv4Cidr::new(address(host), 24),
        gateway: None,
        dns_servers: heapless::Vec::new(),
    });
    let mut resources = StackResources::<{ NODES.len() }>::new();
    let (stack, mut runner) = embassy_net::new(port, config, &mut resources, u64::from(host));
    join(Task::new(runner.run()), Task::new(program(stack))).await;
}

/// Three boards with a service each. A fourth one is a stranger.
struct Cluster {
    boards: Boards,
    ethernet: Ethernet,
    services: [&'static Service<Numbers>; 3],
}

impl Cluster {
    /// Boards without power.
    fn new(seed: u64) -> Self {
        Self {
            boards: Boards::new(4, seed),
            ethernet: Ethernet::default(),
            services: [(); 3].map(|()| new_service()),
        }
    }

    fn started(seed: u64) -> Self {
        let mut cluster = Self::new(seed);
        (1..=3).for_each(|id| cluster.power_on(id));
        assert_eq!(cluster.write(1, 0), Ok(1));
        cluster
    }

    fn power_on(&mut self, id: usize) {
        let node = id as u8;
        self.services[id - 1] = self.power_on_board(id, node, 10 + node);
    }

    /// Switches a board on, as a node with this number and at this address.
    fn power_on_board(&mut self, id: usize, node: u8, host: u8) -> &'static Service<Numbers> {
        let service = new_service();
        let ethernet = &self.ethernet;
        self.boards.power_on(id, |parts| {
            let port = ethernet.plug_in(parts.id);
            let config = Config::new(node, parts.seed).first_nodes(&[1, 2, 3]);
            Box::pin(with_stack(port, host, async move |stack| {
                let mut buffers = UdpBuffers::new();
                let network = Udp::new(stack, &mut buffers, node, PORT, NODES);
                service.run_on(config, &network, parts.store, Bare).await;
            }))
        });
        service
    }

    fn run(&mut self, ms: u64) {
        for _ in 0..ms {
            self.boards.advance();
            self.ethernet.carry(&mut self.boards.random);
            (1..=4).for_each(|id| self.boards.poll(id));
        }
    }

    fn wait<T>(&mut self, future: impl Future<Output = T>) -> T {
        let mut future = pin!(future);
        let mut context = TaskContext::from_waker(Waker::noop());
        loop {
            if let Poll::Ready(value) = future.as_mut().poll(&mut context) {
                return value;
            }
            self.run(1);
        }
    }

    fn write(&mut self, id: usize, number: u32) -> Result<usize, Error> {
        self.wait(self.services[id - 1].write(number))
    }

    fn read(&mut self, id: usize) -> Result<Vec<u32>, Error> {
        self.wait(self.services[id - 1].read(|numbers| numbers.0.clone()))
    }
}

#[test]
fn every_board_writes_and_reads() {
    let mut cluster = Cluster::started(1);
    for id in 1..=3 {
        assert_eq!(cluster.write(id, id as u32), Ok(id + 1));
    }
    for id in 1..=3 {
        assert_eq!(cluster.read(id), Ok(vec![0, 1, 2, 3]));
    }
}

/// Nobody knows the hardware address of that board, and none of the others waits for it.
#[test]
fn two_boards_start_again_without_the_third() {
    for off in 1..=3 {
        let mut cluster = Cluster::started(2);
        (1..=3).for_each(|id| cluster.boards.power_off(id));
        let on: Vec<usize> = (1..=3).filter(|&id| id != off).collect();
        on.iter().for_each(|&id| cluster.power_on(id));
        let start = Instant::now();
        assert_eq!(cluster.write(on[0], 1), Ok(2));
        assert!(start.elapsed().as_millis() < 3_000, "without {off}");
        // After a minute, the stacks have forgotten those that were silent.
        cluster.run(70_000);
        let broadcasts =
            |cluster: &Cluster| [on[0], on[1]].map(|id| cluster.ethernet.broadcasts(id));
        let before = broadcasts(&cluster);
        assert_eq!(cluster.write(on[1], 2), Ok(3));
        cluster.run(5_000);
        assert_eq!(broadcasts(&cluster), before, "these two know each other");
        let start = Instant::now();
        cluster.power_on(off);
        assert_eq!(cluster.read(off), Ok(vec![0, 1, 2]));
        assert!(start.elapsed().as_millis() < 3_000, "with {off} again");
    }
}

#[test]
fn no_write_is_lost_or_repeated_whatever_the_network_does() {
    for seed in seeds_or(0..5) {
        let mut cluster = Cluster::started(seed);
        cluster.ethernet.set_faults(10);
        let mut written = vec![0];
        for number in 1..=60 {
            let cut = 1 + number as usize % 3;
            cluster.ethernet.set_cut(cut as u8, true);
            let id = 1 + cluster.boards.random.below(3);
            if cluster.write(id, number).is_ok() {
                written.push(number);
            }
            cluster.ethernet.set_cut(cut as u8, false);
            if cluster.boards.random.one_in(6) {
                cluster.boards.power_off(id);
                cluster.power_on(id);
            }
        }
        assert!(cluster.ethernet.damaged() > 0);
        // A third of the writes are at the board that is cut off, so 40 succeed on average, with a deviation of 4.
        assert!(written.len() > 24, "seed {seed}: {}", written.len());
        let numbers = cluster.read(1).expect("nothing is cut");
        let mut acknowledged = numbers.iter().filter(|number| written.contains(number));
        assert!(
            written.iter().all(|it| acknowledged.next() == Some(it)),
            "seed {seed}"
        );
        assert_eq!(acknowledged.next(), None, "seed {seed}");
    }
}

#[test]
fn datagrams_of_strangers_are_dropped() {
    let mut cluster = Cluster::new(3);
    cluster.power_on(1);
    cluster.power_on(3);
    // It has the number of node 2, and another address.
    cluster.power_on_board(4, 2, 99);
    assert_eq!(cluster.write(1, 0), Err(Error::TimedOut));
    cluster.power_on(2);
    assert!(cluster.write(1, 1).is_ok());
}

#[test]
fn a_flood_of_invalid_datagrams_does_not_stop_the_cluster() {
    let mut cluster = Cluster::started(4);
    let ethernet = &cluster.ethernet;
    cluster.boards.power_on(4, |parts| {
        Box::pin(with_stack(ethernet.plug_in(parts.id), 99, async |stack| {
            let mut buffers = UdpBuffers::<1>::new();
            // A socket of another program.
            let network = Udp::new(stack, &mut buffers, 9, PORT, [(1, address(11))]);
            let mut random = Random::new(4);
            loop {
                let len = random.below(257);
                let bytes = (0..len).map(|_| random.next() as u8).collect();
                network.send(1, Kind::Raft, bytes);
                Timer::after(Duration::from_millis(5)).await;
            }
        }))
    });
    for number in 1..100 {
        let id = 1 + number as usize % 3;
        assert_eq!(cluster.write(id, number), Ok(number as usize + 1));
    }
}

#[test]
fn a_used_spare_is_refused_and_a_blank_one_replaces_it() {
    let mut bench = Cluster::started(0xbe_0000);
    bench.write(2, 999).unwrap();
    bench.run(2_000);
    let spare = bench.boards.image(2);
    drop(bench);
    let mut cluster = Cluster::started(7);
    cluster.run(2_000);
    cluster.boards.power_off(2);
    cluster.boards.write_image(2, spare);
    cluster.power_on(2);
    assert_eq!(cluster.read(2), Err(Error::TimedOut));
    assert!(cluster.services[0].status().members.refused.contains(2));
    cluster.boards.power_off(2);
    cluster.boards.replace_flash(2);
    cluster.power_on(2);
    assert_eq!(cluster.wait(cluster.services[2].replace_node(2)), Ok(()));
    assert_eq!(cluster.read(2), Ok(vec![0]));
}
