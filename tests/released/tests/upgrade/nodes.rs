//! The nodes of a cluster, each a process of the key-value server in one of the versions.

use raftbare::NodeId;
use raftbare::replica::{Replica, ReplicaOptions};
use raftbare_kit::wait::{TIMEOUT, until_some};
use raftbare_kit::{Processes, kv, ports};
use raftbare_kv::client::{Client, status};
use raftbare_kv::pairs::Pairs;
use raftbare_kv::protocol::Status;
use raftbare_kv::v1::{Machine, store};
use raftbare_service::driver::ReplicatedState as _;
use raftbare_service::engine::Replicated;

use crate::versions::Version;

#[derive(Debug, Clone, Copy)]
pub(crate) enum End {
    /// A graceful shutdown.
    Stopped,
    /// A crash.
    Killed,
}

pub(crate) struct Nodes {
    pub(crate) processes: Processes,
}

impl Nodes {
    /// Gives addresses to nodes 1 to `count`. Starts no process.
    pub(crate) fn stopped(count: u64) -> Self {
        Self {
            processes: Processes::new(count),
        }
    }

    /// Bootstraps a cluster with one node per version. Node IDs start at 1.
    pub(crate) fn start(versions: &[Version]) -> Self {
        let mut nodes = Self::stopped(versions.len() as u64);
        for (id, &version) in (1..).zip(versions) {
            nodes.start_node(id, version);
        }
        nodes
    }

    /// Starts a node of which the others know nothing, and returns its address.
    pub(crate) fn start_another(&mut self, id: u64, version: Version) -> String {
        self.processes.addresses.insert(id, ports::address());
        self.start_node(id, version);
        self.processes.addresses[&id].clone()
    }

    /// Waits until a `raftbare_server::Client` can connect, which requires the new format.
    pub(crate) async fn expect_new_format(&self) {
        let connect = async || {
            raftbare_server::Client::<Pairs>::open(self.processes.addresses.values())
                .await
                .ok()
        };
        until_some("the cluster has the new format", connect).await;
    }

    pub(crate) fn client(&self) -> Client {
        Client::new(self.processes.addresses.clone(), TIMEOUT)
    }

    pub(crate) fn start_node(&mut self, id: u64, version: Version) {
        let addresses = &self.processes.addresses;
        let mut command = kv::serve(version.program("KV"), id, addresses, self.processes.dir());
        command.args(["--snapshot-after", "100"]);
        if id == 1 {
            kv::init(version.program("KV"), id, addresses, self.processes.dir());
        }
        self.processes.start(id, &mut command);
    }

    /// Stops a node, and starts this version on its store. The others compact their logs in between, so the node also needs
    /// a snapshot of the leader.
    pub(crate) async fn replace(&mut self, id: u64, end: End, version: Version) {
        match end {
            End::Stopped => self.processes[id].shut_down(),
            End::Killed => self.processes[id].kill(),
        }
        let last = self.leader_status().await.last;
        until_some("the leader has cut its log", async || {
            (self.leader().await?.snapshot > last).then_some(())
        })
        .await;
        self.start_node(id, version);
        self.expect_applied(id).await;
    }

    /// Waits until a node has applied all that is in the leader's log now.
    pub(crate) async fn expect_applied(&self, id: u64) {
        let last = self.leader_status().await.last;
        until_some("the node has applied the log", async || {
            let status = status(&self.processes.addresses[&id]).await.ok()?;
            (status.applied >= last).then_some(())
        })
        .await;
    }

    pub(crate) async fn leader(&self) -> Option<Status> {
        let mut leaders = Vec::new();
        for address in self.processes.addresses.values() {
            leaders.extend(status(address).await);
        }
        leaders.retain(|status| status.role == "leader");
        leaders.into_iter().max_by_key(|status| status.term)
    }

    async fn leader_status(&self) -> Status {
        until_some("a node leads", async || self.leader().await).await
    }

    pub(crate) async fn hand_over_to(&self, id: u64) {
        let mut client = self.client();
        until_some("the node leads", async || {
            client.transfer_leadership(id).await.ok()
        })
        .await;
    }

    /// Stops all nodes when they have applied the same commands, and compares their states.
    pub(crate) async fn expect_equal_states(mut self) {
        let ids: Vec<_> = self.processes.addresses.keys().copied().collect();
        for &id in &ids {
            self.expect_applied(id).await;
        }
        for &id in &ids {
            self.processes[id].shut_down();
        }
        let states = ids.into_iter().map(|id| self.stored_state(id));
        let states: Vec<_> = states.collect();
        assert!(states[0].len() > 100);
        assert!(states.iter().all(|state| *state == states[0]), "{states:?}");
    }

    /// Returns a snapshot of the state after replaying a node's whole store.
    fn stored_state(&self, id: u64) -> Vec<u8> {
        let id = NodeId::new(id);
        let file = self.processes.dir().join(format!("node-{}.redb", id.get()));
        let (store, stored) = store::open(&file, id, true).unwrap();
        let mut state = Replicated::<Machine>::default();
        let start = stored.fitting_start();
        let replica = Replica::restart(id, ReplicaOptions::default(), stored, start).unwrap();
        if let Some(snapshot) = replica.snapshot() {
            let len = usize::try_from(snapshot.len()).unwrap();
            let bytes = store.snapshot().unwrap().read(0, len).unwrap();
            state.load(&bytes).unwrap();
        }
        let entries = replica.node().log().entries();
        for (position, _) in entries.iter_with_positions() {
            if let Some(payload) = replica.payload(position) {
                state.apply(position.index.get(), payload).unwrap();
            }
        }
        let mut bytes = Vec::new();
        state.save(&mut bytes).unwrap();
        bytes
    }
}
