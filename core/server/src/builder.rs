//! [`Builder`]: the settings of a node, and its start.

use std::fmt;
use std::num::NonZero;
use std::path::PathBuf;
use std::thread::available_parallelism;
use std::time::Duration;

use raftbare_service::{Queries, StateMachine};

use crate::admin::recover::Recovery;
use crate::cluster::bootstrap;
use crate::net::tls::Tls;
use crate::node::start::start;
use crate::protocol::format::{Find, find, find_nothing};
#[cfg(feature = "web")]
use crate::rpc::web::Web;
use crate::storage::log::LogStore;
use crate::storage::markers;
use crate::storage::open::{STORE, deferred, open};
use crate::{Service, Stop};

mod plan;

/// The settings of a node. [`Service::builder`] makes it.
#[must_use = "nothing happens until you call `start`"]
pub struct Builder<M> {
    id: u64,
    folder: PathBuf,
    first_nodes: Vec<(u64, String)>,
    allows_bootstrap: bool,
    witnesses: Vec<(u64, String)>,
    address: Option<String>,
    join: Option<String>,
    listen: Option<String>,
    timeout: Duration,
    max_command: usize,
    tls: Option<Tls>,
    record: Option<PathBuf>,
    #[cfg(feature = "web")]
    web: Option<Web>,
    find: Find<M>,
    read_share: u32,
}

impl<M: StateMachine + Send> Service<M> {
    /// Returns the settings of a node, with its number and the folder of its store.
    ///
    /// Each node of a cluster needs a number of its own, and keeps it. **Never start a node with an empty folder under a
    /// number that was used before:** the node has forgotten its votes, and the cluster could lose data.
    pub fn builder(id: u64, folder: impl Into<PathBuf>) -> Builder<M> {
        Builder::new(id, folder.into())
    }
}

impl<M: StateMachine + Send> Builder<M> {
    fn new(id: u64, folder: PathBuf) -> Self {
        Self {
            id,
            folder,
            first_nodes: Vec::new(),
            allows_bootstrap: true,
            witnesses: Vec::new(),
            address: None,
            join: None,
            listen: None,
            timeout: Duration::from_secs(10),
            max_command: 1 << 20,
            tls: None,
            record: None,
            #[cfg(feature = "web")]
            web: None,
            find: find_nothing,
            read_share: 2 * available_parallelism().map_or(1, NonZero::get).min(50) as u32,
        }
    }

    /// Sets the numbers and addresses of the first nodes, this one included. Default: this node alone.
    ///
    /// Give the same list to all of them. The cluster begins when all are up for the first time; after that, a majority is
    /// enough. An address is `HOST:PORT`, as the other nodes reach it.
    pub fn first_nodes<A: Into<String>>(
        mut self,
        nodes: impl IntoIterator<Item = (u64, A)>,
    ) -> Self {
        let nodes = nodes.into_iter().map(|(id, address)| (id, address.into()));
        self.first_nodes = nodes.collect();
        self
    }

    /// Sets whether this node may take part in creating a new cluster if its data directory is empty. Default: `true`.
    ///
    /// Turn it off once the cluster exists. A node whose volume is missing then fails in [`start`](Self::start) with exit
    /// code 3, and cannot start a second cluster. [`join`](Self::join), [`restore`](crate::restore) and
    /// [`recover`](crate::recover) still work.
    pub fn allow_bootstrap(mut self, is_allowed: bool) -> Self {
        self.allows_bootstrap = is_allowed;
        self
    }

    /// Names a witness: a third voter without the data, so that two servers survive the loss of either one.
    ///
    /// `place` is the serial port of a board with the witness firmware, such as `/dev/ttyACM0` or `COM3`, or the `HOST:PORT`
    /// of a [`Witness`](crate::Witness). Name it at both servers, with a number that no other node has ever had, and not in
    /// `first_nodes`. The cluster adds it as soon as it answers and all servers are up.
    ///
    /// **While one server is down, new writes are on one disk.** The other server cannot take over until it has them.
    pub fn witness(mut self, id: u64, place: impl Into<String>) -> Self {
        self.witnesses.push((id, place.into()));
        self
    }

    /// Sets the address at which the other nodes reach this one, as `HOST:PORT`. Default: its address in `first_nodes`,
    /// or else the one that it had before.
    ///
    /// If the address has changed, start the node with the new one, and the others find it. If all nodes have moved,
    /// give them the new addresses in `first_nodes`.
    pub fn address(mut self, address: impl Into<String>) -> Self {
        self.address = Some(address.into());
        self
    }

    /// Adds this node to an existing cluster, of which `member` is the address of any running node.
    ///
    /// Use it in place of [`first_nodes`](Self::first_nodes), together with [`address`](Self::address), and with a number
    /// that no node of the cluster has ever had. [`start`](Self::start) then returns when this node has all data and is a
    /// member. At later starts, the node continues from its folder, and `member` is ignored. If a start was interrupted
    /// before the node was a member, the next one continues, also at another address.
    ///
    /// ```no_run
    /// # use raftbare_server::{Context, Service, StateMachine, Stop};
    /// # #[derive(Default, serde::Serialize, serde::Deserialize)]
    /// # struct Counter(i64);
    /// # impl StateMachine for Counter {
    /// #     type Command = i64;
    /// #     type Answer = i64;
    /// #     fn apply(&mut self, add: i64, _: &Context) -> i64 { self.0 += add; self.0 }
    /// # }
    /// # async fn run() -> Result<(), Stop> {
    /// let fourth = Service::<Counter>::builder(4, "counter-data")
    ///     .address("delta:7100")
    ///     .join("alpha:7100")
    ///     .start()
    ///     .await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn join(mut self, member: impl Into<String>) -> Self {
        self.join = Some(member.into());
        self
    }

    /// Sets the address at which this node listens, as `HOST:PORT`.
    ///
    /// By default, it follows from the address at which the others reach this node:
    ///
    /// | Address for the others | The node listens at |
    /// |---|---|
    /// | an IP address of its machine | this address |
    /// | `localhost` | loopback: other machines cannot reach it |
    /// | any other name or IP address | its port on all interfaces |
    pub fn listen(mut self, address: impl Into<String>) -> Self {
        self.listen = Some(address.into());
        self
    }

    /// Sets the longest time that a call waits for its answer. Default: 10 seconds.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Sets the number of bytes of the longest command. Default: 1 MiB.
    ///
    /// The limit of the leader counts. To change it, restart the nodes one after the other. (Above 64 MiB, send no longer
    /// commands until all nodes have the new limit, and do not lower it.)
    pub fn max_command(mut self, bytes: usize) -> Self {
        self.max_command = bytes;
        self
    }

    /// Lets this node answer the queries of clients. [`Service::query`] works without this.
    pub fn queries(mut self) -> Self
    where
        M: Queries,
    {
        self.find = find::<M>;
        self
    }

    /// Sets the percentage of one core that the queries of clients may take while the cluster applies more than 2,000 writes
    /// per second. Whole reads get as much again, from 100 writes per second on. Default: 2 for each core.
    ///
    /// Beyond that, reads wait for up to a second, and watches longer. With 100, nobody waits.
    pub fn read_share(mut self, percent: u32) -> Self {
        self.read_share = percent;
        self
    }

    /// Records the messages, timeouts and roles of this node in a file, for the visualizer. Default: off.
    ///
    /// Give each node a file of its own. A recording contains no commands. It continues after a restart, and ends when the
    /// visualizer could not open a longer one. Until then, it slows the node down.
    pub fn record(mut self, file: impl Into<PathBuf>) -> Self {
        self.record = Some(file.into());
        self
    }

    /// Encrypts all connections, and refuses programs without a certificate of the authority `tls.ca`. Default: off.
    ///
    /// Use it for all nodes and clients of a cluster, or for none. It needs the feature `tls`.
    ///
    /// ```no_run
    /// # use raftbare_server::{Context, Service, StateMachine, Stop, Tls};
    /// # #[derive(Default, serde::Serialize, serde::Deserialize)]
    /// # struct Counter(i64);
    /// # impl StateMachine for Counter {
    /// #     type Command = i64;
    /// #     type Answer = i64;
    /// #     fn apply(&mut self, add: i64, _: &Context) -> i64 { self.0 += add; self.0 }
    /// # }
    /// # async fn run() -> Result<(), Stop> {
    /// let counter = Service::<Counter>::builder(1, "counter-data")
    ///     .first_nodes([(1, "alpha:7100"), (2, "beta:7100"), (3, "gamma:7100")])
    ///     .tls(Tls {
    ///         ca: "ca.pem".into(),
    ///         certificate: "alpha.pem".into(),
    ///         key: "alpha.key".into(),
    ///     })
    ///     .start()
    ///     .await?;
    /// # Ok(())
    /// # }
    /// ```
    #[cfg(feature = "tls")]
    pub fn tls(mut self, tls: Tls) -> Self {
        self.tls = Some(tls);
        self
    }

    /// Also listens at this address, as `HOST:PORT`, for clients in browsers. Default: off.
    ///
    /// They use the entry `raftbare/client` of the npm package, and can read and write all of the state. Commands, answers and
    /// the state are JSON there: numbers above 2^53 lose digits, and the keys of a map must be texts or numbers.
    ///
    /// `origins` are the websites whose pages may connect, such as `https://example.org`. Connections are not encrypted: let
    /// a proxy do that, and check who the users are. It needs the feature `web`.
    #[cfg(feature = "web")]
    pub fn web<A: Into<String>>(
        mut self,
        listen: impl Into<String>,
        origins: impl IntoIterator<Item = A>,
    ) -> Self {
        self.web = Some(Web {
            listen: listen.into(),
            origins: origins.into_iter().map(Into::into).collect(),
        });
        self
    }

    /// Starts the node. It continues from the store in its folder, or makes a new one.
    ///
    /// Returns when the node runs. The other nodes need not be up yet: calls wait for them.
    ///
    /// A node that has an address and bootstraps alone first listens for a second. If a member of an existing cluster
    /// connects to it, its volume is probably missing, and it stops. That is best effort:
    /// [`allow_bootstrap`](Self::allow_bootstrap) is the guarantee.
    pub async fn start(self) -> Result<Service<M>, Stop> {
        let (id, folder) = (self.id, self.folder.clone());
        let needs_data = !self.allows_bootstrap && self.join.is_none();
        let open = move || {
            // Before `open`, which would make a store in the mount point.
            if needs_data && matches!(LogStore::exists(&folder.join(STORE)), Ok(false)) {
                return Err(bootstrap::forbidden(id, &folder));
            }
            let (opened, store) = (open(id, &folder)?, folder.join(STORE));
            let is_empty = opened.1.last_position().index.get() == 0;
            markers::check_kind(&store, M::EXTERNAL.is_some(), is_empty)?;
            markers::claim(&store, M::SERVICE_NAME).map(|()| opened)
        };
        start(self.plan(deferred(open))?).await
    }

    /// As [`recover`](crate::recover), for a cluster with a witness. Call it in place of [`start`](Self::start).
    ///
    /// The witness must answer, and first stores that this node has dismissed it. That fences the other server, even if it is
    /// only partitioned or frozen: it acknowledges no later write, and cannot be recovered, too. Both guarantees need version
    /// 0.1.5 on the servers, and the second one on the witness. Afterwards, you can add the witness again with a new node ID.
    pub async fn recover(self, others: &[u64]) -> Result<(), Stop> {
        let places = self.places(&self.nodes()?)?;
        let recovery = Recovery::prepare(self.id, &self.folder, others)?;
        recovery.check_membership(self.tls.as_ref()).await?;
        let remedy = "call `recover_without_witness`";
        recovery
            .dismiss_witnesses(&places, self.tls.as_ref(), remedy)
            .await?;
        recovery.finish()
    }
}

impl<M> fmt::Debug for Builder<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Builder")
            .field("id", &self.id)
            .field("folder", &self.folder)
            .finish_non_exhaustive()
    }
}
