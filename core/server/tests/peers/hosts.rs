//! [`Hosts`]: machines that each have an address and a volume, and run a node with a peer list.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::ops::Index;
use std::path::PathBuf;

use raftbare_kit::wait::{TIMEOUT, until, until_ok};
use raftbare_kit::{log, ports};
use raftbare_server::{Builder, Context, Service, StateMachine, Status, Stop};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// All numbers that were written.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Numbers(pub(crate) Vec<u64>);

impl StateMachine for Numbers {
    type Command = u64;
    type Answer = ();
    const SERVICE_NAME: &str = "numbers";

    fn apply(&mut self, number: u64, _: &Context) {
        self.0.push(number);
    }
}

type Configure<M> = dyn Fn(Builder<M>) -> Builder<M>;

/// Hosts 0 to 5, in the order of their addresses. So host 0 bootstraps, and host `n` first gets the node ID `n + 1`.
pub(crate) struct Hosts<M: StateMachine + Send = Numbers> {
    pub(crate) addresses: Vec<String>,
    /// The number of hosts in the peer list.
    pub(crate) listed: usize,
    pub(crate) configure: Box<Configure<M>>,
    starting: BTreeMap<usize, JoinHandle<Result<Service<M>, Stop>>>,
    running: BTreeMap<usize, Service<M>>,
    directory: TempDir,
}

impl<M: StateMachine + Send> Hosts<M> {
    pub(crate) fn new(listed: usize) -> Self {
        log::capture();
        let mut addresses = Vec::from_iter(ports::addresses(6).into_values());
        addresses.sort();
        Self {
            addresses,
            listed,
            configure: Box::new(|it| it),
            starting: BTreeMap::new(),
            running: BTreeMap::new(),
            directory: TempDir::new().unwrap(),
        }
    }

    pub(crate) fn path(&self, name: impl std::fmt::Display) -> PathBuf {
        self.directory.path().join(name.to_string())
    }

    pub(crate) fn port(&self, host: usize) -> u16 {
        self.addresses[host].parse::<SocketAddr>().unwrap().port()
    }

    pub(crate) fn has_store(&self, host: usize) -> bool {
        self.path(host).join("store").exists()
    }

    pub(crate) fn is_waiting(&self, host: usize) -> bool {
        !self.starting[&host].is_finished()
    }

    /// Each host spells the list in another order.
    pub(crate) fn builder(&self, host: usize) -> Builder<M> {
        let mut peers = self.addresses[..self.listed].to_vec();
        peers.rotate_left(host % self.listed);
        let builder = Service::with_peers(self.path(host), [peers.join(", ") + ",\n"]);
        (self.configure)(builder.address(&self.addresses[host]).timeout(TIMEOUT))
    }

    /// Begins the start of a node, and does not wait for it.
    pub(crate) fn begin(&mut self, host: usize) {
        self.begin_with(host, self.builder(host));
    }

    pub(crate) fn begin_with(&mut self, host: usize, builder: Builder<M>) {
        self.starting.insert(host, tokio::spawn(builder.start()));
    }

    /// Starts these nodes, and waits for all starts that have begun.
    pub(crate) async fn start(&mut self, hosts: impl IntoIterator<Item = usize>) {
        hosts.into_iter().for_each(|host| self.begin(host));
        while let Some((host, start)) = self.starting.pop_first() {
            let started = timeout(TIMEOUT, start).await;
            let started = started.unwrap_or_else(|_| panic!("host {host} does not start"));
            self.running.insert(host, started.unwrap().unwrap());
        }
    }

    /// Starts a node that must stop by itself, and returns the reason.
    pub(crate) async fn refusal(&self, host: usize) -> Stop {
        let stop = async {
            match self.builder(host).start().await {
                Ok(node) => node.stopped().await,
                Err(stop) => stop,
            }
        };
        timeout(TIMEOUT, stop).await.expect("the node stops")
    }

    /// Drops a node or its start, and waits until its port and its store are free.
    pub(crate) async fn kill(&mut self, host: usize) {
        self.running.remove(&host);
        if let Some(start) = self.starting.remove(&host) {
            start.abort();
            drop(start.await);
        }
        until("the port is closed", || ports::is_free(self.port(host))).await;
        let lock = self.path(host).join("store/lock");
        let is_closed = || {
            // Under Wine, `unlock` reports an error although it works.
            fs::File::open(&lock).map_or(true, |it| it.try_lock().map(|()| it.unlock()).is_ok())
        };
        until("the store is closed", is_closed).await;
    }

    /// Kills a node, and moves its volume to `path(name)`.
    pub(crate) async fn unmount(&mut self, host: usize, name: impl std::fmt::Display) {
        self.kill(host).await;
        fs::rename(self.path(host), self.path(name)).unwrap();
    }

    pub(crate) async fn lose_volume(&mut self, host: usize) {
        self.kill(host).await;
        fs::remove_dir_all(self.path(host)).unwrap();
    }

    pub(crate) fn id(&self, host: usize) -> u64 {
        self[host].status().id
    }

    /// Waits until each running node has exactly these members, all of them voters.
    pub(crate) async fn await_voters(&self, ids: &[u64]) {
        for node in self.running.values() {
            let check = async || {
                let Status { members, .. } = node.status();
                let found = members.iter().map(|it| (it.id, it.is_voter));
                match found.eq(ids.iter().map(|id| (*id, true))) {
                    true => Ok(()),
                    false => Err(format!("{:?}", node.status())),
                }
            };
            until_ok(&format!("the voters are {ids:?}"), check).await;
        }
    }
}

impl Hosts {
    /// Bootstraps a cluster, and writes the number 7.
    pub(crate) async fn running(size: usize) -> Self {
        let mut hosts = Self::new(size);
        hosts.start(0..size).await;
        hosts[0].write(7).await.unwrap();
        hosts.assert_numbers(&[7]).await;
        hosts
    }

    pub(crate) async fn assert_numbers(&self, numbers: &[u64]) {
        for node in self.running.values() {
            assert_eq!(node.read(|it| it.0.clone()).await.unwrap(), numbers);
        }
    }
}

impl<M: StateMachine + Send> Index<usize> for Hosts<M> {
    type Output = Service<M>;

    fn index(&self, host: usize) -> &Service<M> {
        &self.running[&host]
    }
}
