//! The nodes of a cluster, each a process of the key-value server in one of the versions.
//!
//! The nodes of 0.1.13 share one directory. Today's node N has `node-N` inside it, and adopts its store from there.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};

use raftbare::NodeId;
use raftbare::replica::{Replica, ReplicaOptions};
use raftbare_kit::kv::{self, Status};
use raftbare_kit::wait::{TIMEOUT, until, until_ok, until_some};
use raftbare_kit::{Processes, http};
use raftbare_kv::pairs::Pairs;
use raftbare_kv::v1::{Machine, store};
use raftbare_server::Client;
use raftbare_service::driver::ReplicatedState as _;
use raftbare_service::engine::Replicated;
use serde_json::Value;

use crate::versions::Version::{self, Released, Today};

/// The exit code of a node that refuses its store.
const UNUSABLE_STORE: i32 = 3;

#[derive(Debug, Clone, Copy)]
pub(crate) enum End {
    /// A graceful shutdown.
    Stopped,
    /// A crash.
    Killed,
}

pub(crate) struct Nodes {
    pub(crate) processes: Processes,
    /// Further flags for today's `serve`.
    pub(crate) flags: Vec<String>,
}

impl Nodes {
    /// Gives addresses to nodes 1 to `count`. Starts no process.
    pub(crate) fn stopped(count: u64) -> Self {
        Self {
            processes: Processes::new(count),
            flags: Vec::new(),
        }
    }

    /// Creates a cluster of the nodes 1 to `count` with 0.1.13.
    pub(crate) async fn released(count: u64) -> Self {
        let mut nodes = Self::stopped(count);
        let mut init = nodes.command(Released, "init --id 1");
        expect_success(init.arg("--dir").arg(nodes.processes.dir()));
        (1..=count).for_each(|id| nodes.start_node(id, Released));
        for id in 1..=count {
            nodes.until_released_leader_has_registered(id).await;
        }
        nodes
    }

    async fn until_released_leader_has_registered(&self, id: u64) {
        let line = format!("registering a member's store ID id={id}");
        let has_logged = |node: &u64| self.processes.log(*node).contains(&line);
        let is_registered = || self.processes.addresses.keys().any(has_logged);
        until("a leader registers the node", is_registered).await;
    }

    pub(crate) fn addresses(&self) -> Vec<String> {
        self.processes.addresses.values().cloned().collect()
    }

    pub(crate) fn data_dir(&self, id: u64) -> PathBuf {
        kv::data_dir(self.processes.dir(), id)
    }

    /// A command line that ends with `--peers` in the form of this version.
    pub(crate) fn command(&self, version: Version, line: &str) -> Command {
        let peers = self.processes.addresses.iter();
        let peers = peers.map(|(id, address)| match version {
            Released => format!("{id}={address}"),
            Today => address.clone(),
        });
        let mut command = program(version, line);
        command.args(["--peers", &Vec::from_iter(peers).join(",")]);
        command
    }

    /// Today's admin command, for the data directory of this node.
    pub(crate) fn admin(&self, id: u64, line: &str) -> Command {
        let mut command = program(Today, line);
        command.arg("--data-dir").arg(self.data_dir(id));
        command
    }

    /// Repeats an admin command until it succeeds, because a node may still be starting, or have no leader.
    pub(crate) async fn administer(&self, id: u64, line: &str) {
        until_ok(&format!("`{line}` succeeds"), async || {
            let output = output_of(&mut self.admin(id, line));
            let error = format!("{output:?}");
            output.status.success().then_some(()).ok_or(error)
        })
        .await;
    }

    pub(crate) async fn client(&self) -> Client<Pairs> {
        let client = kv::connect(&self.processes.addresses, TIMEOUT).await;
        client.unwrap()
    }

    pub(crate) fn start_node(&mut self, id: u64, version: Version) {
        let (addresses, dir) = (&self.processes.addresses, self.processes.dir());
        let mut serve = match version {
            Released => self.command(version, &format!("serve --stop-with-stdin --id {id}")),
            Today => kv::serve_without_bootstrap(version.program("KV"), id, addresses, dir),
        };
        match version {
            Released => serve.arg("--dir").arg(dir),
            Today => serve.args(&self.flags),
        };
        serve.args(["--snapshot-after", "100"]);
        self.processes.start(id, &mut serve);
    }

    /// Starts today's binary for these nodes.
    pub(crate) fn start(&mut self, ids: &[u64]) {
        ids.iter().for_each(|id| self.start_node(*id, Today));
    }

    /// Starts a node, and expects it to refuse its store, or to be refused, for this reason.
    pub(crate) fn expect_refusal(&mut self, id: u64, version: Version, reason: &str) {
        self.start_node(id, version);
        let node = &mut self.processes[id];
        assert_eq!(node.wait().code(), Some(UNUSABLE_STORE), "{}", node.log());
        assert!(node.log().contains(reason), "{}", node.log());
    }

    pub(crate) fn end(&mut self, id: u64, end: End) {
        match end {
            End::Stopped => self.processes[id].shut_down(),
            End::Killed => self.processes[id].kill(),
        }
    }

    pub(crate) fn end_all(&mut self, end: End) {
        for id in self.processes.running() {
            self.end(id, end);
        }
    }

    /// Returns `None` unless today's binary runs as this node, and has a store.
    pub(crate) async fn status(&self, id: u64) -> Option<Status> {
        let status = kv::status(&self.processes.addresses[&id]).await;
        status.filter(|status| status.id != 0)
    }

    /// Returns the version of the state machine at a node. It is 1 once the upgrade is finalized.
    pub(crate) async fn version(&self, id: u64) -> u64 {
        self.until_status(id, "the node runs", |_| true).await;
        let address = kv::http_address(&self.processes.addresses[&id]);
        let status = http::get(&address, "/status").await.ok();
        let status: Value = serde_json::from_str(&status).unwrap();
        status["version"].as_u64().unwrap()
    }

    pub(crate) async fn until_finalized(&self, id: u64) {
        let is_finalized = async || (self.version(id).await == 1).then_some(());
        until_some("the upgrade is finalized", is_finalized).await;
    }

    pub(crate) async fn until_status(&self, id: u64, what: &str, holds: impl Fn(&Status) -> bool) {
        until_ok(what, async || match self.status(id).await {
            Some(status) if holds(&status) => Ok(()),
            status => Err(format!("node {id}: {status:?}")),
        })
        .await;
    }

    async fn leader(&self) -> Status {
        until_some("a node leads", async || {
            let mut leaders = Vec::new();
            for &id in self.processes.addresses.keys() {
                leaders.extend(self.status(id).await);
            }
            leaders.retain(|status| status.role == "leader");
            leaders.into_iter().max_by_key(|status| status.term)
        })
        .await
    }

    /// Waits until a node has applied all that the leader has applied by now.
    pub(crate) async fn expect_applied(&self, id: u64) {
        let goal = self.leader().await.applied;
        self.until_status(id, "the node has applied the log", |it| it.applied >= goal)
            .await;
    }

    /// Waits until these are the voters, and there are no other members.
    pub(crate) async fn expect_voters(&self, ids: &[u64]) {
        until_ok("the cluster has these voters", async || {
            let members = self.leader().await.members;
            let voters = members.iter().map(|it| it.is_voter.then_some(it.id));
            let are_equal = voters.eq(ids.iter().copied().map(Some));
            are_equal.then_some(()).ok_or(format!("{members:?}"))
        })
        .await;
    }

    /// Makes this process the leader. If it has started without a store, the cluster has chosen its node ID.
    pub(crate) async fn hand_over_to(&self, id: u64) {
        let status = until_some("the node has a store", async || self.status(id).await).await;
        self.expect_applied(id).await;
        self.administer(id, &format!("transfer {}", status.id))
            .await;
    }

    /// Stops all nodes when they have applied the same commands, and compares their states.
    pub(crate) async fn expect_equal_states(mut self) {
        let ids = self.processes.running();
        for &id in &ids {
            self.until_finalized(id).await;
        }
        for &id in &ids {
            self.expect_applied(id).await;
        }
        self.end_all(End::Stopped);
        let states = ids.into_iter().map(|id| self.stored_state(id));
        let states: Vec<_> = states.collect();
        assert!(states[0].len() > 100);
        assert!(states.iter().all(|state| *state == states[0]), "{states:?}");
    }

    /// Returns the cluster ID in the store of a stopped node.
    pub(crate) fn stored_cluster_id(&self, id: u64) -> Option<u64> {
        let membership = serde_json::to_value(self.replayed(id).membership());
        membership.unwrap()["cluster"].as_u64()
    }

    fn stored_state(&self, id: u64) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.replayed(id).save(&mut bytes).unwrap();
        bytes
    }

    /// Returns the state after replaying a node's whole store, which moves back to where 0.1.13 has it.
    fn replayed(&self, id: u64) -> Replicated<Machine> {
        let dir = self.data_dir(id);
        fs::rename(dir.join("store"), dir.with_extension("store")).unwrap();
        let file = dir.with_extension("redb");
        let id = NodeId::new(id);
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
        state
    }
}

/// The key-value server's binary, with the words of this line as its arguments.
pub(crate) fn program(version: Version, line: &str) -> Command {
    let mut command = Command::new(version.program("KV"));
    command.args(line.split(' '));
    command
}

pub(crate) fn output_of(command: &mut Command) -> Output {
    let output = command.stdin(Stdio::null()).output();
    output.expect("the program starts")
}

#[track_caller]
pub(crate) fn expect_success(command: &mut Command) {
    let output = output_of(command);
    assert!(output.status.success(), "{command:?}: {output:?}");
}
