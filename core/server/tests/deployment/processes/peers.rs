//! Three processes with the same command line lose their volumes in turn, while each of them writes.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::time::Instant;
use std::{env, fs, io, process};

use raftbare_kit::process::{child_settings, stdin_lines, this_test};
use raftbare_kit::{Processes, wait};
use raftbare_server::Service;

use super::Numbers;

const TEST: &str = "processes::peers::each_node_loses_its_volume_in_turn";
/// All nodes are on one machine, so this variable tells each node its address.
const ADDRESS: &str = "OWN_ADDRESS";

/// Writes numbers, and prints each acknowledged number with the voters, until a line comes in. Then prints the state.
#[tokio::main]
async fn run_node(peers: String) -> Result<(), Box<dyn Error>> {
    tracing_subscriber::fmt().with_writer(io::stderr).init();
    let mut builder = Service::<Numbers>::with_peers("data", [peers]);
    if let Ok(address) = env::var(ADDRESS) {
        builder = builder.address(address);
    }
    let mut input = stdin_lines();
    let node = tokio::select! {
        node = builder.timeout(wait::TIMEOUT).start() => node?,
        _ = input.recv() => return Ok(()),
    };
    let numbers = node.status().id * 1_000_000..;
    for number in numbers.take_while(|_| input.is_empty() && !input.is_closed()) {
        node.write(number).await?;
        let members = node.status().members.into_iter();
        let voters = Vec::from_iter(members.filter(|it| it.is_voter).map(|it| it.id));
        println!("{number} {voters:?}");
    }
    if input.recv().await.is_some() {
        println!("state {:?}", node.read(|it| it.0.clone()).await?);
        input.recv().await;
    }
    Ok(node.shutdown().await?)
}

/// Three hosts, and what their nodes have printed.
struct Writers {
    hosts: Processes,
    acknowledged: BTreeSet<u64>,
    /// For each host, its node ID and the voters at its last write.
    views: BTreeMap<u64, (u64, Vec<u64>)>,
    states: Vec<Vec<u64>>,
}

impl Writers {
    fn start(&mut self, host: u64) {
        let peers = Vec::from_iter(self.hosts.addresses.values().cloned()).join(",");
        let root = self.hosts.data_dir(host);
        fs::create_dir(&root).unwrap();
        let mut command = this_test(TEST, &peers);
        command.current_dir(root);
        command.env(ADDRESS, &self.hosts.addresses[&host]);
        self.hosts.start(host, &mut command);
    }

    fn read_output(&mut self, host: u64) {
        while let Some(line) = self.hosts[host].next_line() {
            let (head, list) = line.split_once(' ').unwrap();
            let list = serde_json::from_str(list).unwrap();
            if head == "state" {
                self.states.push(list);
            } else {
                let number = head.parse().unwrap();
                assert!(self.acknowledged.insert(number), "a node ID is used again");
                self.views.insert(host, (number / 1_000_000, list));
            }
        }
    }

    fn until(&mut self, what: &str, holds: impl Fn(&Self) -> bool) {
        wait::blocking(what, || {
            assert_eq!(self.hosts.exited(), None);
            (1..=3).for_each(|host| self.read_output(host));
            holds(self).then_some(())
        });
    }

    /// Returns whether all nodes write, and take exactly the three running nodes for the voters.
    fn has_three_voters(&self) -> bool {
        let ids = BTreeSet::from_iter(self.views.values().map(|it| it.0));
        ids.len() == 3 && self.views.values().all(|it| it.1.iter().eq(&ids))
    }

    fn await_writes(&mut self) {
        let goal = self.acknowledged.len() + 200;
        self.until("the cluster writes", |it| it.acknowledged.len() >= goal);
    }
}

#[test]
fn each_node_loses_its_volume_in_turn() {
    if let Some(peers) = child_settings() {
        let result = run_node(peers).inspect_err(|error| eprintln!("{error}"));
        process::exit(result.is_err().into());
    }
    let mut writers = Writers {
        hosts: Processes::new(3),
        acknowledged: BTreeSet::new(),
        views: BTreeMap::new(),
        states: Vec::new(),
    };
    (1..=3).for_each(|host| writers.start(host));
    writers.until("the cluster bootstraps", Writers::has_three_voters);
    for host in 1..=3 {
        writers.await_writes();
        let lost = Instant::now();
        writers.hosts[host].kill();
        writers.read_output(host);
        writers.views.clear();
        fs::remove_dir_all(writers.hosts.data_dir(host)).unwrap();
        writers.start(host);
        writers.until("there are three voters again", Writers::has_three_voters);
        println!(
            "three voters {:.1?} after the loss of volume {host}",
            lost.elapsed()
        );
    }
    writers.await_writes();
    assert!(writers.views.values().all(|it| it.0 > 3));
    for host in 1..=3 {
        writers.hosts[host].send_line("state");
        writers.until("the node prints its state", |it| {
            it.states.len() as u64 == host
        });
    }
    let last = &writers.states[2];
    let distinct = BTreeSet::from_iter(last.iter().copied());
    assert_eq!(distinct.len(), last.len(), "a write was applied twice");
    assert!(
        distinct.is_superset(&writers.acknowledged),
        "a write is lost"
    );
    assert!(writers.states.iter().all(|state| last.starts_with(state)));
    (1..=3).for_each(|host| writers.hosts[host].shut_down());
}
