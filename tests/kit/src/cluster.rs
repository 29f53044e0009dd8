//! [`Cluster`]: real nodes in the process of the test.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::ops::Index;
use std::path::PathBuf;

use raftbare_server::{Builder, Client, Service, StateMachine, last_entry};
use tempfile::TempDir;
use tokio::time::timeout;

use crate::wait::{TIMEOUT, until, until_some};
use crate::{Proxy, log, ports};

/// The nodes of a service, with temporary data directories and reserved ports. Calls wait for up to [`TIMEOUT`].
///
/// ```
/// # use raftbare_server::{Context, StateMachine};
/// # #[derive(Default, serde::Serialize, serde::Deserialize)]
/// # struct Counter(i64);
/// # impl StateMachine for Counter {
/// #     type Command = i64;
/// #     type Answer = i64;
/// #     fn apply(&mut self, add: i64, _: &Context) -> i64 { self.0 += add; self.0 }
/// # }
/// # #[tokio::main]
/// # async fn main() {
/// let mut cluster = raftbare_kit::Cluster::<Counter>::running(3).await;
/// assert_eq!(cluster[1].write(5).await, Ok(5));
/// cluster.start(4).await; // Not in the initial cluster, so it joins.
/// cluster.kill(cluster.leader().await).await;
/// assert_eq!(cluster.client(1..=4).await.write(2).await, Ok(7));
/// # }
/// ```
pub struct Cluster<M: StateMachine + Send> {
    /// The running nodes. `cluster[id]` is short for `cluster.nodes[&id]`.
    pub nodes: BTreeMap<u64, Service<M>>,
    /// The node IDs of the initial cluster.
    pub initial: Vec<u64>,
    /// Hosts 1 to 9. Each node is on the host with its ID, unless it is [relocated](Self::relocate).
    pub hosts: BTreeMap<u64, Host>,
    relocated: BTreeMap<u64, u64>,
    configure: Box<Configure<M>>,
    directory: TempDir,
}

type Configure<M> = dyn Fn(u64, Builder<M>) -> Builder<M> + Send + Sync;

/// A simulated machine for one node at a time.
#[derive(Debug)]
pub struct Host {
    /// The address at which others reach the node.
    pub address: String,
    /// The address at which the node listens.
    pub listen: String,
    proxy: Option<Proxy>,
}

impl<M: StateMachine + Send> Cluster<M> {
    /// Prepares an initial cluster of nodes 1 to `size`, and starts none. The [`log`] is captured from now on.
    pub fn new(size: u64) -> Self {
        log::capture();
        let host = |id| {
            let listen = ports::address();
            let address = listen.clone();
            (
                id,
                Host {
                    address,
                    listen,
                    proxy: None,
                },
            )
        };
        Self {
            nodes: BTreeMap::new(),
            initial: (1..=size).collect(),
            hosts: (1..=9).map(host).collect(),
            relocated: BTreeMap::new(),
            configure: Box::new(|_, builder| builder),
            directory: TempDir::with_prefix(crate::TEMP_PREFIX).unwrap(),
        }
    }

    /// Starts an initial cluster of nodes 1 to `size`.
    pub async fn running(size: u64) -> Self {
        let mut this = Self::new(size);
        this.start_all().await;
        this
    }

    /// Sets a function that gets the ID and the builder of each node, and changes its settings.
    pub fn configure(
        mut self,
        configure: impl Fn(u64, Builder<M>) -> Builder<M> + Send + Sync + 'static,
    ) -> Self {
        self.configure = Box::new(configure);
        self
    }

    /// Puts a [`proxy`](Self::proxy) in front of each host. Call this before a node starts.
    pub fn with_proxies(mut self) -> Self {
        for host in self.hosts.values_mut() {
            let proxy = host.proxy.insert(Proxy::new(&host.listen));
            host.address = proxy.address().to_owned();
        }
        self
    }

    /// Returns the proxy through which others connect to a node.
    pub fn proxy(&self, id: u64) -> &Proxy {
        self.host(id).proxy.as_ref().expect("call `with_proxies`")
    }

    /// Returns a path in the temporary directory. `path(id)` is the data directory of a node.
    pub fn path(&self, name: impl fmt::Display) -> PathBuf {
        self.directory.path().join(name.to_string())
    }

    /// Assigns a stopped node to another host.
    pub fn relocate(&mut self, id: u64, host: u64) {
        self.relocated.insert(id, host);
    }

    /// Returns the host of a node.
    pub fn host(&self, id: u64) -> &Host {
        &self.hosts[self.relocated.get(&id).unwrap_or(&id)]
    }

    /// Returns the address at which others reach a node.
    pub fn address(&self, id: u64) -> &str {
        &self.host(id).address
    }

    /// Returns the builder of a node: with `first_nodes` if it is in the initial cluster, and otherwise with `join`.
    pub fn builder(&self, id: u64) -> Builder<M> {
        (self.configure)(id, self.builder_for(id))
    }

    /// As [`builder`](Self::builder), for another state machine, and therefore without [`configure`](Self::configure).
    pub fn builder_for<N: StateMachine + Send>(&self, id: u64) -> Builder<N> {
        let builder = self.base(id);
        if self.initial.contains(&id) {
            return builder.first_nodes(self.initial.iter().map(|&id| (id, self.address(id))));
        }
        let member = self.nodes.keys().next().unwrap_or(&1);
        let builder = builder.address(self.address(id));
        builder.join(self.address(*member))
    }

    /// Returns a builder that has only the node's own address. With an empty data directory, it bootstraps alone.
    pub fn standalone(&self, id: u64) -> Builder<M> {
        (self.configure)(id, self.base(id).address(self.address(id)))
    }

    /// Returns a builder that advertises no address, and names no other node.
    pub fn base<N: StateMachine + Send>(&self, id: u64) -> Builder<N> {
        let builder = Service::builder(id, self.path(id)).timeout(TIMEOUT);
        match &self.host(id).proxy {
            Some(proxy) => builder.listen(proxy.target()),
            None => builder,
        }
    }

    /// Starts or restarts a node with its [`builder`](Self::builder). A node that joins is a member afterwards.
    pub async fn start(&mut self, id: u64) {
        self.start_with(id, self.builder(id)).await;
    }

    /// Starts or restarts all nodes of the initial cluster.
    pub async fn start_all(&mut self) {
        for id in self.initial.clone() {
            self.start(id).await;
        }
    }

    /// Starts a node with its [`standalone`](Self::standalone) builder, so it must find its peers in its data directory.
    pub async fn resume(&mut self, id: u64) {
        self.start_with(id, self.standalone(id)).await;
    }

    /// Starts a node with other settings.
    pub async fn start_with(&mut self, id: u64, builder: Builder<M>) {
        let started = timeout(TIMEOUT, builder.start()).await;
        let started = started.unwrap_or_else(|_| panic!("the start of node {id} does not end"));
        let node = started.unwrap_or_else(|stop| panic!("node {id} cannot start: {stop}"));
        self.nodes.insert(id, node);
    }

    /// Shuts a node down cleanly.
    pub async fn stop(&mut self, id: u64) {
        let node = self.nodes.remove(&id).expect("the node runs");
        node.shutdown().await.unwrap();
    }

    /// Lets a node crash, unless the caller has dropped it already. Waits until its data directory and its port are free.
    pub async fn kill(&mut self, id: u64) {
        self.nodes.remove(&id);
        let is_closed = || last_entry(id, self.path(id)).is_ok();
        until("the store is closed", is_closed).await;
        let listen: SocketAddr = self.host(id).listen.parse().unwrap();
        until("the port is closed", || ports::is_free(listen.port())).await;
    }

    /// Lets all nodes crash at once.
    pub async fn kill_all(&mut self) {
        let ids: Vec<_> = std::mem::take(&mut self.nodes).into_keys().collect();
        for id in ids {
            self.kill(id).await;
        }
    }

    /// Waits until all running nodes follow one of them, and returns its ID. On a busy machine, it can change at any time.
    pub async fn leader(&self) -> u64 {
        let agreed = async || {
            let mut leaders = self.nodes.values().map(|node| node.status().leader);
            let first = leaders.next()??;
            (self.nodes.contains_key(&first) && leaders.all(|it| it == Some(first)))
                .then_some(first)
        };
        until_some("the nodes agree on a leader", agreed).await
    }

    /// Returns a client that knows the addresses of these nodes, and tries them in this order.
    pub async fn client(&self, ids: impl IntoIterator<Item = u64>) -> Client<M> {
        let client = Client::open(ids.into_iter().map(|id| self.address(id))).await;
        client.unwrap().with_timeout(TIMEOUT)
    }
}

impl<M: StateMachine + Send> Index<u64> for Cluster<M> {
    type Output = Service<M>;

    #[track_caller]
    fn index(&self, id: u64) -> &Service<M> {
        self.nodes.get(&id).expect("the node runs")
    }
}

impl<M: StateMachine + Send> fmt::Debug for Cluster<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(&self.nodes).finish()
    }
}

impl<M: StateMachine + Send> Drop for Cluster<M> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("the running nodes: {self:?}");
        }
    }
}
