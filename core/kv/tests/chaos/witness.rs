//! Two key-value servers and a witness, which all fail one after the other, in every order.

use std::collections::BTreeMap;
use std::process::Command;
use std::time::{Duration, Instant};

use raftbare_kit::kv::{self, Client, Workload, must_wait, until_witness_is_idle};
use raftbare_kit::process::Signal;
use raftbare_kit::wait::TIMEOUT;
use raftbare_kv::pairs::{Outcome, Write};
use raftbare_sim::random::Random;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::nodes::Nodes;

const BINARY: &str = env!("CARGO_BIN_EXE_raftbare-kv");
const WITNESS: u64 = 3;
/// The places of leader, follower and witness in an order.
const ORDERS: [[usize; 3]; 6] = [
    [0, 1, 2],
    [0, 2, 1],
    [1, 0, 2],
    [1, 2, 0],
    [2, 0, 1],
    [2, 1, 0],
];
/// Enough for an election.
const ELECTION: Duration = Duration::from_millis(1_200);

#[derive(Debug, Clone, Copy)]
pub(crate) enum Fault {
    Kill,
    Pause,
}

/// Runs each order with this fault, then random orders with both faults until `length` is over.
pub(crate) async fn run(fault: Fault, seed: u64, length: Duration) {
    println!("witness, {fault:?}: seed {seed}");
    let mut trio = Trio {
        nodes: Nodes::new(WITNESS),
        probes: 0,
        acknowledged: 0,
    };
    (1..=WITNESS).for_each(|id| trio.start(id));
    until_witness_is_idle(&trio.servers()).await;
    let (mut random, begun) = (Random::new(seed), Instant::now());
    // They have the address of the witness, too.
    let clients = Workload::start(&trio.nodes.addresses(), &mut random);
    let mut rounds = ORDERS.len();
    for order in ORDERS {
        // If the follower falls behind just before its leader fails, it must not take over. Such a round has all checks
        // and is counted, but each order also needs a round with a takeover.
        while !trio.round(order, [fault; 3], [0, 1, 2]).await {
            assert!(
                begun.elapsed() < 2 * TIMEOUT,
                "the other server never takes over"
            );
            rounds += 1;
        }
    }
    while begun.elapsed() < length {
        let mut choose = |end| usize::try_from(random.below(end)).unwrap();
        let faults = [(); 3].map(|()| [Fault::Kill, Fault::Pause][choose(2)]);
        trio.round(ORDERS[choose(6)], faults, ORDERS[choose(6)])
            .await;
        rounds += 1;
    }
    until_witness_is_idle(&trio.servers()).await;
    trio.expect_probe(trio.client(&[1, 2]).get("probe").await.unwrap());
    let seen = clients
        .end(&mut Client::new(trio.nodes.addresses(), TIMEOUT))
        .await;
    println!(
        "witness, {fault:?}, {} s: {rounds} rounds; {seen}",
        begun.elapsed().as_secs()
    );
}

struct Trio {
    nodes: Nodes,
    /// The last value that was sent for the key `probe`, and the last one that was acknowledged.
    probes: u64,
    acknowledged: u64,
}

impl Trio {
    /// Lets all nodes fail, and brings them back: `back` has their places in the order of failures.
    ///
    /// Returns whether the cluster has taken a write after the first failure.
    async fn round(&mut self, order: [usize; 3], faults: [Fault; 3], back: [usize; 3]) -> bool {
        let (leader, follower) = until_witness_is_idle(&self.servers()).await;
        let ids = order.map(|place| [leader, follower, WITNESS][place]);
        self.fail(ids[0], faults[0]).await;
        let has_written = self.probe(&ids[1..]).await;
        self.fail(ids[1], faults[1]).await;
        // The last node runs alone for this time.
        sleep(Duration::from_millis(100)).await;
        self.fail(ids[2], faults[2]).await;
        back[..2]
            .iter()
            .for_each(|&it| self.bring_back(ids[it], faults[it]));
        // A server that has missed the probe must not be elected with the vote of the witness.
        let mut client = self.client(&[ids[back[0]], ids[back[1]]]);
        if let Ok(value) = timeout(ELECTION, client.get("probe")).await {
            self.expect_probe(value.unwrap());
        }
        self.bring_back(ids[back[2]], faults[back[2]]);
        assert_eq!(self.nodes.exited(), None, "a node has ended on its own");
        has_written
    }

    /// Writes through these two nodes. Returns `false` if a server says that it must wait for the other one.
    async fn probe(&mut self, ids: &[u64]) -> bool {
        self.probes += 1;
        let (key, value) = ("probe".into(), self.probes.to_string());
        let mut client = self.client(ids);
        let server = self.nodes.address(ids[0].min(ids[1]));
        let waits = async {
            while !must_wait(&server).await {
                sleep(Duration::from_millis(200)).await;
            }
        };
        tokio::select! {
            outcome = client.write(Write::Put { key, value }) => {
                assert_eq!(outcome.expect("two of three nodes take writes"), Outcome::Done);
                self.acknowledged = self.probes;
                true
            }
            () = waits => false,
        }
    }

    fn expect_probe(&self, value: Option<String>) {
        let value = value.map_or(0, |it| it.parse().unwrap());
        assert!(
            value >= self.acknowledged,
            "probe {} is lost",
            self.acknowledged
        );
    }

    async fn fail(&mut self, id: u64, fault: Fault) {
        match fault {
            Fault::Kill => assert_eq!(self.nodes.kill(&[id]).await, [id]),
            Fault::Pause => self.nodes.processes[id].signal(Signal::STOP),
        }
    }

    fn bring_back(&mut self, id: u64, fault: Fault) {
        match fault {
            Fault::Kill => self.start(id),
            Fault::Pause => self.nodes.processes[id].signal(Signal::CONT),
        }
    }

    fn start(&mut self, id: u64) {
        let (witness, dir) = (self.nodes.address(WITNESS), self.nodes.processes.dir());
        let mut command = Command::new(BINARY);
        if id == WITNESS {
            command.args([
                "witness",
                "--address",
                &witness,
                "--stop-with-stdin",
                "--dir",
            ]);
            command.arg(kv::data_dir(dir, id));
        } else {
            command = kv::serve(BINARY, id, &self.servers(), dir);
            command.args([
                "--snapshot-after=300",
                &format!("--witness={WITNESS}={witness}"),
            ]);
        }
        self.nodes.processes.start(id, &mut command);
    }

    fn servers(&self) -> BTreeMap<u64, String> {
        [1, 2].map(|id| (id, self.nodes.address(id))).into()
    }

    /// Returns a client that begins with the servers among these nodes.
    fn client(&self, ids: &[u64]) -> Client {
        let mut servers = self.servers();
        servers.retain(|id, _| ids.contains(id));
        Client::new(watch::channel(servers).1, TIMEOUT)
    }
}
