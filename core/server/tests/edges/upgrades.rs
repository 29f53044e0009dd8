//! The job queue of the examples goes through three upgrades under load.

use std::any::Any;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::process::ExitCode;

use clap::Parser;
use raftbare_kit::log::logged;
use raftbare_kit::wait::{TIMEOUT, until, until_ok};
use raftbare_server::{
    Client, Context, Error, Problem, Service, StateMachine, Status, StopKind, ctl, decode, encode,
    restore,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::numbers::{Cluster, assert_invalid, prepared, running};
use crate::queue::{self, Jobs};

/// Version 1 limits leases, version 2 counts the finished jobs in `F`, and version 3 can clear the queue.
#[derive(Default, Serialize, Deserialize)]
struct Later<const V: u32, F>(Jobs, F);

type Fixed = Later<1, [u64; 0]>;
type Counting = Later<2, [u64; 1]>;
type Clearing = Later<3, [u64; 1]>;

#[derive(Serialize, Deserialize)]
enum Command {
    Add(String),
    Take { lease_ms: u64 },
    Finish(u64),
    Clear,
}

impl<const V: u32, F: AsMut<[u64]> + Default + Serialize + DeserializeOwned + 'static> StateMachine
    for Later<V, F>
{
    type Command = Command;
    type Answer = Option<u64>;
    const SERVICE_NAME: &str = "jobs";
    const VERSION: u32 = V;
    const OLDEST_VERSION: u32 = if V == 3 { 1 } else { 0 };

    fn apply(&mut self, command: Command, context: &Context) -> Option<u64> {
        let max = if context.version >= 1 {
            3_600_000
        } else {
            u64::MAX
        };
        let command = match command {
            Command::Add(text)
                if text == "lost at 1" && std::thread::current().name()?.ends_with('1') =>
            {
                return None;
            }
            Command::Add(text) => queue::Command::Add(text),
            Command::Take { lease_ms } => queue::Command::Take {
                lease_ms: lease_ms.min(max),
            },
            Command::Finish(id) => {
                if context.version >= 2 {
                    self.1.as_mut()[0] += 1;
                }
                queue::Command::Finish(id)
            }
            Command::Clear => return Some(std::mem::take(&mut self.0).jobs.len() as u64),
        };
        self.0.apply(command, context)
    }

    fn needs_version(command: &Command) -> u32 {
        if matches!(command, Command::Clear) {
            3
        } else {
            0
        }
    }

    /// Version 3 has lost the first branch by mistake.
    fn upgrade(version: u32, state: &[u8]) -> Option<Self> {
        match version {
            0 | 1 if V < 3 => decode(state).map(|jobs| Self(jobs, F::default())),
            _ => decode(state),
        }
    }

    /// Only version 2 has this method. Two texts of a job trigger its bugs.
    fn downgrade(&self, _: u32) -> Option<Vec<u8>> {
        let bytes = encode(&self.0).filter(|_| V == 2)?;
        let has = |text: &[u8; 5]| bytes.windows(5).take(1_000).any(|it| it == text);
        assert!(!has(b"panic"));
        if has(b"lossy") {
            encode(&Jobs::default())
        } else {
            Some(bytes)
        }
    }
}

/// Nodes with any of the programs.
struct Nodes(Cluster, BTreeMap<u64, Box<dyn Any>>);

impl Nodes {
    fn get<M: StateMachine + Send>(&self, id: u64) -> &Service<M> {
        self.1[&id].downcast_ref().unwrap()
    }

    async fn start<M: StateMachine + Send>(&mut self, id: u64) -> &Service<M> {
        self.start_with::<M>(id, false).await
    }

    async fn start_with<M: StateMachine + Send>(&mut self, id: u64, holds: bool) -> &Service<M> {
        if self.1.remove(&id).is_some() {
            self.0.kill(id).await;
        }
        let service = self
            .0
            .builder_for::<M>(id)
            .hold_upgrades(holds)
            .start()
            .await;
        self.1.insert(id, Box::new(service.unwrap()));
        self.get(id)
    }

    /// Upgrades these nodes, of which the last completes the version. Then all must find the same checksum.
    async fn upgrade<M: StateMachine + Send>(&mut self, ids: &[u64]) {
        for &id in ids {
            self.start::<M>(id).await.read(|_| ()).await.unwrap();
        }
        let first = self.get::<M>(1);
        first.read(|_| ()).await.unwrap();
        until("the version is agreed", || {
            first.status().version == M::VERSION
        })
        .await;
        let index = first.status().applied;
        let is_equal = |status: Status| {
            status.members[1..]
                .iter()
                .all(|it| it.equal_at > index + 10)
        };
        until("the states are equal", || is_equal(first.status())).await;
        first
            .backup(self.0.path(format!("backup-{}", M::VERSION)))
            .await
            .unwrap();
    }

    /// Starts a cluster of version 0 with one job.
    async fn with_job(size: u64) -> Self {
        let mut nodes = Self(prepared(size), BTreeMap::new());
        for id in 1..=size {
            nodes.start::<Jobs>(id).await;
        }
        nodes
            .get::<Jobs>(1)
            .write(queue::Command::Add("job".into()))
            .await
            .unwrap();
        nodes
    }

    /// Backs up node 1, and returns the exit code of `restore` in the binary of version 0.
    async fn restore_with_old_binary<M: StateMachine + Send>(&self, name: &str) -> ExitCode {
        #[derive(Parser)]
        struct Cli {
            #[command(subcommand)]
            command: ctl::Command,
        }
        let [file, directory] = ["backup", name].map(|it| self.0.path(it).display().to_string());
        self.get::<M>(1).backup(&file).await.unwrap();
        let cli = Cli::parse_from([
            "jobs",
            "restore",
            &file,
            "--data-dir",
            &directory,
            "--accept-data-loss",
        ]);
        std::thread::spawn(|| cli.command.run_for::<Jobs>())
            .join()
            .unwrap()
    }

    /// Returns why the newest program does not work with the backup of this version.
    async fn refusal(&self, version: u32) -> String {
        let directory = self.0.path(format!("restored-{version}"));
        restore(self.0.path(format!("backup-{version}")), 1, &directory).unwrap();
        let node = Service::<Clearing>::builder(1, directory)
            .timeout(TIMEOUT)
            .start()
            .await
            .unwrap();
        let error = node.read(|_| ()).await.unwrap_err();
        let Error::Stopped(stop) = &error else {
            panic!("the node has not stopped: {error}")
        };
        assert_eq!(stop.kind(), StopKind::UnreadableData);
        assert!(stop.is_unreadable_data());
        error.to_string()
    }
}

#[tokio::test]
async fn a_fix_a_new_field_and_a_new_command_leave_equal_states() {
    let mut nodes = Nodes(prepared(3), BTreeMap::new());
    for id in 1..=3 {
        nodes.start::<Jobs>(id).await;
    }
    let client = Client::<Jobs>::open((1..=3).map(|id| nodes.0.address(id))).await;
    let (client, is_done) = (client.unwrap().with_timeout(TIMEOUT), Cell::new(false));
    // Every second job stays, with its lease.
    let work = async {
        let mut rounds = 0_u64;
        while !is_done.get() {
            client
                .write(queue::Command::Add("x".repeat(500)))
                .await
                .unwrap();
            let id = client
                .write(queue::Command::Take { lease_ms: u64::MAX })
                .await
                .unwrap();
            rounds += 1;
            if rounds % 2 == 1 {
                client
                    .write(queue::Command::Finish(id.unwrap()))
                    .await
                    .unwrap();
            }
        }
        rounds / 2
    };
    let upgrade = async {
        nodes.upgrade::<Jobs>(&[]).await;
        nodes.upgrade::<Fixed>(&[1, 2, 3]).await;
        nodes.upgrade::<Counting>(&[3, 1, 2]).await;
        assert_invalid(
            nodes.start::<Clearing>(2).await.write(Command::Clear).await,
            "needs version 3, which is not finalized",
        );
        nodes.upgrade::<Clearing>(&[3, 1]).await;
        is_done.set(true);
    };
    let (left, ()) = tokio::join!(work, upgrade);

    // An old program is put back, and the majority needs it.
    let old = nodes.start::<Counting>(3).await;
    until("it says why", || {
        old.status()
            .problems
            .contains(&Problem::Outdated { version: 3 })
    })
    .await;
    assert!(matches!(old.peek(|_| ()).await, Err(Error::Excluded(_))));
    nodes.get::<Clearing>(2).shutdown().await.unwrap();
    let first = nodes.get::<Clearing>(1);
    let ends =
        first.read(|it| [it.0.due.first(), it.0.due.last()].map(|end| end.unwrap().0 == u64::MAX));
    assert_eq!(ends.await, Ok([false, true]));
    assert_eq!(first.write(Command::Clear).await, Ok(Some(left)));

    assert!(nodes.refusal(0).await.contains("still supports version 0"));
    assert!(
        nodes
            .refusal(1)
            .await
            .contains("version 3 cannot read the state of version 1")
    );
}

#[tokio::test]
async fn the_leadership_moves_on_request() {
    let cluster = running(3).await;
    let id = cluster.leader().await;
    let leader = &cluster[id];
    assert_invalid(leader.transfer_leadership(9).await, "node 9");
    leader.transfer_leadership(id % 3 + 1).await.unwrap();
    assert_eq!(leader.status().leader, Some(id % 3 + 1));
}

#[tokio::test]
async fn clients_read_the_state_of_other_versions() {
    let mut nodes = Nodes(prepared(2), BTreeMap::new());
    nodes.start::<Jobs>(1).await;
    let node = nodes.start::<Counting>(2).await;
    node.write(Command::Add("job".into())).await.unwrap();
    // The old client begins at the new node.
    let old = Client::<Jobs>::open([2, 1].map(|id| nodes.0.address(id))).await;
    let old = old.unwrap().with_timeout(TIMEOUT);
    assert_eq!(old.read(|it| it.jobs.len()).await, Ok(1));

    nodes.start::<Jobs>(2).await;
    let new = Client::<Counting>::open([nodes.0.address(1)]).await;
    let new = new.unwrap().with_timeout(TIMEOUT);
    assert_eq!(new.read(|it| it.0.jobs.len()).await, Ok(1));
    assert_eq!(new.watch().next().await.unwrap().1, [0]);

    nodes.start::<Counting>(1).await;
    nodes.start::<Counting>(2).await;
    assert_eq!(new.read(|it| it.0.jobs.len()).await, Ok(1));
    assert_invalid(old.read(|_| ()).await, "version 2: upgrade this client");
}

#[tokio::test]
async fn a_held_upgrade_is_rolled_back_after_a_snapshot_and_then_finalized() {
    let mut nodes = Nodes::with_job(2).await;
    let first = nodes.start_with::<Counting>(1, true).await;
    assert_invalid(
        first.finalize_upgrade().await,
        "node 2 runs an older binary: install version 2",
    );
    let second = nodes.start::<Counting>(2).await;
    until("the hold shows", || second.status().is_upgrade_held).await;
    // A snapshot is due after at most 20 MiB.
    for _ in 0..42 {
        let id = second.write(Command::Add("x".repeat(500_000))).await;
        second
            .write(Command::Finish(id.unwrap().unwrap()))
            .await
            .unwrap();
    }
    for node in [1, 2].map(|id| nodes.get::<Counting>(id)) {
        until_ok("there is a snapshot", async || {
            let lacks_it = node.metrics().await.contains("raftbare_snapshot_index 0\n");
            (!lacks_it).then_some(()).ok_or(String::new())
        })
        .await;
    }
    let second = nodes.get::<Counting>(2);
    let status = second.status();
    assert_eq!((status.version, status.binary_version), (0, 2));
    assert!(second.metrics().await.contains("raftbare_upgrade_held 1\n"));
    assert_eq!(
        nodes.restore_with_old_binary::<Counting>("old").await,
        ExitCode::SUCCESS
    );

    nodes.start::<Jobs>(2).await.shutdown().await.unwrap();
    nodes.start::<Jobs>(1).await;
    assert_eq!(
        nodes.start::<Jobs>(2).await.read(|it| it.jobs.len()).await,
        Ok(1)
    );

    nodes.start_with::<Counting>(1, true).await;
    let second = nodes.start::<Counting>(2).await;
    for _ in 0..2 {
        assert_eq!(second.finalize_upgrade().await, Ok(2));
        assert_eq!(second.status().version, 2);
    }
}

#[tokio::test]
async fn without_a_working_downgrade_a_backup_needs_the_new_version() {
    let mut nodes = Nodes::with_job(1).await;
    let node = nodes.start_with::<Fixed>(1, true).await;
    for _ in 0..6 {
        let id = node.write(Command::Add("x".repeat(500_000))).await.unwrap();
        node.write(Command::Finish(id.unwrap())).await.unwrap();
    }
    assert!(
        node.metrics()
            .await
            .contains("raftbare_rollback_window_used_ratio 0.01\n")
    );
    assert_eq!(
        nodes.restore_with_old_binary::<Fixed>("old").await,
        ExitCode::from(3)
    );
    for (text, reason) in [
        ("lossy", "changes the state"),
        ("panic", "or `upgrade` has panicked"),
    ] {
        let node = nodes.start_with::<Counting>(1, true).await;
        node.write(Command::Add(text.into())).await.unwrap();
        assert_eq!(
            nodes.restore_with_old_binary::<Counting>("old").await,
            ExitCode::from(3)
        );
        logged(reason).await;
        let findings = || nodes.get::<Counting>(1).status().findings();
        until("it is reported", || {
            findings().iter().any(|it| it.kind == "downgrade_failed")
        })
        .await;
    }
    assert!(!nodes.0.path("old").exists());
}

#[tokio::test]
async fn a_snapshot_that_would_rule_out_a_rollback_is_removed() {
    let mut nodes = Nodes::with_job(1).await;
    let unfinished = nodes.0.path(1).join("store/own.new");
    let node = nodes.start_with::<Counting>(1, true).await;
    node.write(Command::Add("lossy".into())).await.unwrap();
    for _ in 0..42 {
        let id = node.write(Command::Add("x".repeat(500_000))).await.unwrap();
        node.write(Command::Finish(id.unwrap())).await.unwrap();
    }
    let findings = || node.status().findings();
    until("a snapshot was tried", || {
        findings().iter().any(|it| it.kind == "downgrade_failed")
    })
    .await;
    until("its file is removed", || !unfinished.exists()).await;
    let old = nodes.start::<Jobs>(1).await;
    assert_eq!(old.read(|it| it.jobs.len()).await, Ok(2));
}

#[tokio::test]
async fn a_rolled_back_node_replaces_a_snapshot_that_it_cannot_read() {
    let mut nodes = Nodes::with_job(1).await;
    let backup = nodes.0.path("backup");
    let node = nodes.start_with::<Fixed>(1, true).await;
    node.backup(&backup).await.unwrap();

    // The snapshot of this cluster has version 1, which is not finalized.
    let cluster = prepared(1);
    restore(backup, 1, cluster.path(1)).unwrap();
    let first = cluster
        .builder_for::<Counting>(1)
        .hold_upgrades(true)
        .start()
        .await
        .unwrap();
    until("it is reported", || {
        first
            .status()
            .findings()
            .iter()
            .any(|it| it.kind == "rollback_closed")
    })
    .await;
    let old = cluster.builder_for::<Jobs>(2).start().await.unwrap();
    let applied = first.status().applied;
    until("it has a state", || old.status().applied >= applied).await;
    assert_eq!(old.read(|it| it.jobs.len()).await, Ok(1));
    old.backup(cluster.path("of-the-read-copy")).await.unwrap();
}

#[tokio::test]
async fn a_held_upgrade_is_not_finalized_while_a_node_has_diverged() {
    let mut nodes = Nodes::with_job(3).await;
    for id in 1..=3 {
        nodes.start_with::<Counting>(id, true).await;
    }
    let second = nodes.get::<Counting>(2);
    second
        .write(Command::Add("lost at 1".into()))
        .await
        .unwrap();
    let is_named = || {
        second
            .status()
            .findings()
            .iter()
            .any(|it| it.kind == "diverged")
    };
    until("node 1 is named", || {
        is_named() && second.status().is_upgrade_held
    })
    .await;
    assert_invalid(second.finalize_upgrade().await, "node 1 has diverged");
}
