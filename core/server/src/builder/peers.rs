//! [`Service::with_peers`]: starts a node that has a peer list and no node ID.

use std::path::PathBuf;

use raftbare_service::StateMachine;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tracing::info;

use super::Builder;
use super::settings::Settings;
use crate::admin;
use crate::cluster::join::request_join;
use crate::cluster::peer_list::empty_node::{Assignment, EmptyNode};
use crate::cluster::peer_list::rule::{self, StoredStep};
use crate::cluster::peer_list::waiting::{Wait, WaitLog, advise};
use crate::cluster::problem_table::{JOINING, NO_ADDRESS};
use crate::error::release::ReleaseWait;
use crate::inbox::Input;
use crate::net::handshake::survey::LogState;
use crate::net::listen::{self, listen};
use crate::net::peer_list::{self, Unknown};
use crate::net::surveyor::Surveyor;
use crate::node::launch::launch;
use crate::rpc::connection::Connections;
use crate::service::handle::NodeHandle;
use crate::storage::open::{STORE, stored_id};
use crate::storage::{blank, markers};
use crate::util::tasks::job;
use crate::{Service, Status, Stop, StopKind};

impl<M: StateMachine + Send> Service<M> {
    /// Returns a builder for a node that needs no node ID: all nodes get the same `peers`, at every start.
    ///
    /// `peers` has the `HOST:PORT` of each node, including this one. An element can be a list, separated by commas or white
    /// space. This node is the peer whose address resolves to this machine, unless you set [`address`](Builder::address).
    ///
    /// | Data directory | Peers | [`start`](Builder::start) |
    /// |---|---|---|
    /// | has data | any | resumes. The only server of a cluster serves no client until it has asked its peers, nor while one has another cluster |
    /// | is empty | have a leader | joins under a new node ID, and replaces the member that had this address |
    /// | is empty | all respond, are empty, and have the same list | bootstraps a cluster, during `raftbare-ctl init` or if all [allow that](Builder::allow_bootstrap) |
    /// | is empty | anything else | waits without a timeout, and logs why |
    ///
    /// Order, case and an `http://` prefix do not matter. A missing port or a repeated address fails the start with exit code 2.
    /// Without `address`, the node waits until the names tell which peer it is, or until the IP address of its last start is
    /// back. If several peers are on its machine, it takes the address of its last start, or else fails.
    ///
    /// `start` returns once this node is a voter. Drop its future to stop waiting.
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
    /// let peers = ["alpha:7100", "beta:7100", "gamma:7100"];
    /// let counter = Service::<Counter>::with_peers("counter-data", peers)
    ///     .trusted_network(true)
    ///     .start()
    ///     .await?;
    /// # Ok(())
    /// # }
    /// ```
    #[doc(alias("bootstrap_expect", "retry_join", "seeds"))]
    pub fn with_peers(
        data_dir: impl Into<PathBuf>,
        peers: impl IntoIterator<Item = impl Into<String>>,
    ) -> Builder<M> {
        let mut builder = Builder::new(0, data_dir.into());
        builder.settings.peers = Some(peers.into_iter().map(Into::into).collect());
        builder
    }
}

impl Settings {
    pub(super) async fn start_with_peers(mut self) -> Result<NodeHandle, Stop> {
        let surveyor = self.surveyor()?;
        let address = self
            .with_admin_socket(&surveyor, "", self.own_address(&surveyor.peers))
            .await?;
        if self.listen.is_none() {
            listen::warn_if_loopback_only(&address, &surveyor.peers).await;
        }
        (self.address, self.peers) = (Some(address.clone()), Some(surveyor.peers.clone()));
        self.monitor.set_awaits_peers(surveyor.peers.len() > 1);
        let mut wait = ReleaseWait::default();
        loop {
            let result = self.attempt(&address, &surveyor).await;
            self.monitor.set_wait(None);
            match result {
                Ok(Some(handle)) => {
                    self.monitor.set_awaits_peers(false);
                    return Ok(handle);
                }
                Ok(None) => wait = ReleaseWait::default(),
                Err(stop) => wait.for_lock(advise(self.id, stop)).await?,
            }
        }
    }

    /// Starts the node from its store. Returns `None` after it has instead created or discarded a store.
    async fn attempt(
        &mut self,
        address: &str,
        surveyor: &Surveyor,
    ) -> Result<Option<NodeHandle>, Stop> {
        self.id = 0;
        self.status.send_replace(Status::new());
        let data_dir = self.data_dir.clone();
        let Some(id) = blocking(move || stored_id(&data_dir)).await? else {
            return self.create_store(address, surveyor).await.map(|()| None);
        };
        self.id = id;
        let config = self.clone().into_config(self.opener())?;
        let (handle, node) = launch(config).await?;
        markers::remember_address(&self.data_dir.join(STORE), address);
        let mut status = handle.status.clone();
        let is_working = async {
            status
                .wait_for(|it| it.has_vote && it.applied > 0)
                .await
                .is_ok()
        };
        let is_started = async {
            let is_voter = tokio::select! {
                true = is_working => true,
                is_voter = self.become_voter(&node, surveyor) => is_voter?,
            };
            Ok(is_voter && self.await_one_cluster(&node, surveyor).await)
        };
        let failure = tokio::select! {
            is_started = is_started => match is_started {
                Ok(true) => return Ok(Some(handle)),
                other => other.err(),
            },
            stop = handle.stopped() => Some(stop),
        };
        // Release the data directory and the port.
        let _ = handle.inbox.send(Input::Abort);
        let stop = handle.stopped().await;
        let failure = failure.or((stop.kind() != StopKind::ShutDown).then_some(stop));
        let is_refusal = |it: &Stop| matches!(it.kind(), StopKind::Refused | StopKind::Removed);
        let data_dir = self.data_dir.clone();
        if failure.as_ref().is_none_or(is_refusal)
            && blocking(move || blank::discard(&data_dir, id)).await?
        {
            info!(
                id,
                "discarded a store that has no data and that no cluster can use"
            );
            return Ok(None);
        }
        failure.map_or(Ok(None), Err)
    }

    /// Validates the settings, so that a mistake fails before the node waits or replaces a member.
    fn surveyor(&self) -> Result<Surveyor, Stop> {
        if self.join.is_some() || !self.first_nodes.is_empty() {
            let text = "`with_peers` replaces `first_nodes` and `join`: leave them out";
            return Err(Stop::usage(text));
        }
        let peers = peer_list::parse(self.peers.as_deref().unwrap_or_default());
        let peers = peers.map_err(Stop::usage)?;
        self.witness_endpoints(&self.initial_cluster()?)?;
        self.check_tls()?;
        Ok(Surveyor {
            service: self.machine.service_name,
            peers,
            tls: self.tls.clone(),
            init: watch::Sender::default(),
        })
    }

    /// Returns the listed address of this node. Waits while the names do not tell.
    async fn own_address(&self, peers: &[String]) -> Result<String, Stop> {
        if let Some(address) = &self.address {
            let address = peer_list::normalize(address).map_err(Stop::usage)?;
            return match peers.contains(&address) {
                true => Ok(address),
                false => Err(Stop::usage(format!(
                    "the address `{address}` is not among the peers ({}): add it to the list, or spell it as the list does",
                    peers.join(", ")
                ))),
            };
        }
        let (store_dir, mut log) = (self.data_dir.join(STORE), WaitLog::new());
        loop {
            let remembered = markers::remembered_address(&store_dir);
            let wait = match peer_list::find_own(peers, remembered.as_deref()).await {
                Ok(address) => return Ok(address),
                Err(Unknown::Ambiguous(text)) => return Err(Stop::usage(text)),
                Err(Unknown::NotYet(detail)) => Wait::new(NO_ADDRESS, detail),
            };
            wait.publish(&self.status);
            log.log(0, &wait);
            sleep(log.pause()).await;
        }
    }

    /// Waits until the data directory has a store: until this node gets a node ID, or somebody puts a store there.
    async fn create_store(&self, address: &str, surveyor: &Surveyor) -> Result<(), Stop> {
        let data_dir = self.data_dir.clone();
        blank::check_vacant(&data_dir)?;
        let settings = listen::Settings {
            id: "`address`",
            listen: "`listen`",
            loopback_only: listen::unless_protected(self.tls.is_some(), self.is_network_trusted),
        };
        let listeners = listen(address, self.listen.as_deref(), settings).await?;
        info!(address, data_dir = %data_dir.display(), "this node has no data, and looks for its peers");
        let witnesses = Vec::from_iter(self.witnesses.iter().map(|it| it.0));
        let node = EmptyNode::new(
            address.to_owned(),
            surveyor.clone(),
            self.allows_bootstrap(),
        );
        let store_dir = data_dir.join(STORE);
        let assignment = node.run(
            listeners,
            &store_dir,
            &witnesses,
            &self.status,
            self.timing()?,
        );
        let Some(Assignment {
            id,
            store,
            initial_cluster,
        }) = self.with_admin_socket(surveyor, address, assignment).await
        else {
            return Ok(());
        };
        match initial_cluster.is_empty() {
            true => info!(id, "the cluster has given this node a node ID"),
            false => info!(
                id,
                "bootstrapping a new, empty cluster, because no listed peer has data"
            ),
        }
        blocking(move || blank::create(&data_dir, (id, store), &initial_cluster)).await
    }

    /// Tells admin tools why this node waits, until `wait` completes.
    async fn with_admin_socket<T>(
        &self,
        surveyor: &Surveyor,
        address: &str,
        wait: impl Future<Output = T>,
    ) -> T {
        let status = self.status.subscribe();
        tokio::select! {
            biased;
            result = wait => result,
            never = admin::waiting::serve(&self.data_dir, surveyor.clone(), address, status) => match never {},
        }
    }

    /// Waits while this node is a cluster of its own beside another one, as after a mistaken `restore`. Returns `false` if the
    /// node has stopped.
    ///
    /// Each node listens before it asks, so of two such nodes that reach each other, at least one waits.
    async fn await_one_cluster(&self, node: &Connections, surveyor: &Surveyor) -> bool {
        let mut log = WaitLog::new();
        while surveyor.peers.len() > 1 && node.status.borrow().is_only_server() {
            let Some(state) = node.store_state().await else {
                return false;
            };
            let own = (node.identity.info(), state);
            let Err(wait) = rule::check_one_cluster(own, surveyor.round().await) else {
                break;
            };
            self.monitor.set_wait(Some(wait.problem(self.id)));
            log.log(self.id, &wait);
            // Discovery then reports the problem, which tells clients why they are turned away.
            node.peers.changed.notify_one();
            sleep(log.pause()).await;
        }
        true
    }

    /// Waits until a running node is a voter and has data. Returns `false` if its store is useless, or the node has stopped.
    async fn become_voter(&self, node: &Connections, surveyor: &Surveyor) -> Result<bool, Stop> {
        let (store_dir, mut log) = (self.data_dir.join(STORE), WaitLog::new());
        while let Some(state) = node.store_state().await {
            if state.log == LogState::Written && node.status.borrow().has_vote {
                return Ok(true);
            }
            let findings = surveyor.round().await;
            let wait = match rule::with_store((&node.identity.info(), &state), findings) {
                Ok(StoredStep::Discard) => break,
                Ok(StoredStep::Join(leader)) => {
                    let to = (leader.as_str(), &surveyor.details());
                    let result = request_join(&node.peers, &node.status, &store_dir, to, || {});
                    let detail = match result.await {
                        Ok(Ok(())) => "the leader has made this node a voter".to_owned(),
                        Ok(Err(stop)) if stop.kind() == StopKind::Removed => return Err(stop),
                        Ok(Err(stop)) => format!("{leader}: {}", advise(self.id, stop)),
                        Err(error) => format!("{leader}: {error}"),
                    };
                    Wait::new(JOINING, detail)
                }
                Err(wait) => wait,
            };
            self.monitor.set_wait(Some(wait.problem(self.id)));
            log.log(self.id, &wait);
            sleep(log.pause()).await;
        }
        Ok(false)
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Stop> + Send + 'static,
) -> Result<T, Stop> {
    let result = spawn_blocking(job(work)).await;
    result
        .map_err(|error| Stop::failed(StopKind::Panic, format!("cannot use the store: {error}")))?
}

#[cfg(test)]
mod tests {
    use raftbare_kit::ports;
    use raftbare_kit::wait::until;
    use raftbare_service::Context;
    use serde::{Deserialize, Serialize};

    use super::*;

    #[derive(Default, Serialize, Deserialize)]
    struct Nothing;

    impl StateMachine for Nothing {
        type Command = ();
        type Answer = ();

        fn apply(&mut self, (): (), _: &Context) {}
    }

    #[tokio::test]
    async fn a_waiting_node_publishes_why_and_leaves_nothing_behind() {
        let (dir, port) = (tempfile::tempdir().unwrap(), ports::port());
        let peers = [format!("127.0.0.1:{port}"), ports::address()];
        let builder = Service::<Nothing>::with_peers(dir.path(), &peers).address(&peers[0]);
        let status = builder.settings.status.subscribe();
        let says_why = || {
            let problems = &status.borrow().problems;
            matches!(problems[..], [it] if it.to_string().contains("waits for all listed peers"))
        };
        tokio::select! {
            started = builder.start() => panic!("{started:?}"),
            () = until("the status has the reason", says_why) => {}
        }
        until("the port is closed", || ports::is_free(port)).await;
        assert_eq!(dir.path().read_dir().unwrap().count(), 0);
    }
}
