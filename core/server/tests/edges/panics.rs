//! Mistakes in a state machine: it panics, or does not do the same on all nodes.

use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::Duration;

use raftbare_kit::log::{self, logged};
use raftbare_kit::wait::{TIMEOUT, until, until_some};
use raftbare_server::{Context, Problem, Service, StateMachine};
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use crate::numbers::{Cluster, agree, assert_invalid, push, running};
use crate::queries::Query;

fn stalled_at<M: StateMachine + Send>(node: &Service<M>) -> Option<u64> {
    node.status().problems.into_iter().find_map(|it| match it {
        Problem::CommandPanicked { index } => Some(index),
        _ => None,
    })
}

#[tokio::test]
async fn a_command_that_panics_everywhere_is_named_and_skipped() {
    let mut cluster = running(3).await;
    let client = cluster.client([2]).await;
    // The second time, the nodes have snapshots.
    for number in [1, 2] {
        assert_invalid(client.write((71, "panic at 1 2 3".into())).await, "skipped");
        client.write(push(number)).await.unwrap();
    }
    cluster.kill(2).await;
    cluster.resume(2).await;
    assert_eq!(agree(&cluster).await, [0, 1, 2]);
    assert_eq!(client.read(|it| it.0.clone()).await, Ok(vec![0, 1, 2]));
    let skipped = |id| cluster[id].status().skipped_commands;
    until("each node lists both commands", || {
        (1..=3).all(|id| skipped(id).len() == 2)
    })
    .await;
    assert_eq!([skipped(1), skipped(3)], [skipped(2), skipped(2)]);
}

#[derive(Default, Serialize, Deserialize)]
struct Accounts;

#[derive(Serialize, Deserialize)]
enum AccountCommand {
    Lock,
    SetPassword(String),
}

impl StateMachine for Accounts {
    type Command = AccountCommand;
    type Answer = ();

    fn apply(&mut self, _: AccountCommand, _: &Context) {
        panic!("a planted panic");
    }
}

#[tokio::test]
async fn the_log_has_the_variant_of_a_poison_command_but_not_its_content() {
    let cluster = raftbare_kit::Cluster::<Accounts>::running(1).await;
    let command = AccountCommand::SetPassword("correct horse".into());
    assert!(cluster[1].write(command).await.is_err());
    logged(r#"variant="SetPassword""#).await;
    assert_eq!(log::count("correct horse"), 0);
}

#[tokio::test]
async fn nodes_that_panic_take_the_state_of_one_that_does_not() {
    let cluster = running(3).await;
    // The state needs several frames.
    let text = format!("panic at 1 2{}", " ".repeat(600_000));
    assert_eq!(cluster[3].write((1, text)).await, Ok(1));
    assert_eq!(agree(&cluster).await, [0, 1]);
    assert_eq!(cluster[1].write(push(2)).await, Ok(2));
    assert_eq!(cluster.client([1]).await.read(|it| it.0.len()).await, Ok(3));
}

#[tokio::test]
async fn an_operator_skips_a_command_while_a_member_is_down() {
    let mut cluster = running(3).await;
    cluster.kill(3).await;
    let node = &cluster[2];
    assert_invalid(node.skip_command(1).await, "does not wait");
    let stalled = || stalled_at(node);
    let skip = async {
        until("the node names the command", || stalled().is_some()).await;
        assert_eq!(node.peek(|it| it.0.clone()).await, Ok(vec![0]));
        let client = cluster.client(1..=3).await;
        assert_eq!(client.query_old(Query::Highest).await.unwrap(), "0");
        node.skip_command(stalled().unwrap()).await.unwrap();
    };
    assert_invalid(
        tokio::join!(node.write((1, "panic at 1 2".into())), skip).0,
        "skipped",
    );
    cluster.resume(3).await;
    assert_eq!(agree(&cluster).await, [0]);
}

/// Cancels `skip` at node 2 while the cluster has no quorum, and checks that only the next call skips the command.
async fn assert_request_ends(skip: impl AsyncFn(&Cluster, u64)) {
    let are_halted = |it: &Cluster| it.nodes.values().all(|it| stalled_at(it).is_some());
    let mut cluster = running(3).await;
    cluster.kill(3).await;
    tokio::select! {
        _ = cluster[1].write((1, "panic at 1 2 3".into())) => panic!("apply is halted"),
        () = until("both nodes are halted", || are_halted(&cluster)) => {}
    }
    cluster.kill(1).await;
    until("nobody leads", || cluster[2].status().leader.is_none()).await;
    let index = stalled_at(&cluster[2]).unwrap();
    let call = timeout(Duration::from_millis(300), skip(&cluster, index));
    assert!(call.await.is_err());

    cluster.resume(1).await;
    cluster.resume(3).await;
    let is_skipped = || !cluster[2].status().skipped_commands.is_empty();
    until("all nodes are at the command", || {
        are_halted(&cluster) || is_skipped()
    })
    .await;
    // The nodes report twice in this time.
    sleep(Duration::from_secs(1)).await;
    assert!(!is_skipped());
    cluster[2].skip_command(index).await.unwrap();
}

#[tokio::test]
async fn a_skip_request_ends_with_its_call() {
    assert_request_ends(async |cluster, index| drop(cluster[2].skip_command(index).await)).await;
}

#[cfg(unix)]
#[tokio::test]
async fn a_skip_request_ends_with_the_connection_of_the_admin_tool() {
    use raftbare_server::internal::frames::{read_frame, write_frame};

    assert_request_ends(async |cluster, index| {
        let socket = tokio::net::UnixStream::connect(cluster.path("2/admin.sock"));
        let mut socket = socket.await.unwrap();
        let request = format!(r#"{{"command":"skip","index":{index},"is_confirmed":true}}"#);
        read_frame(&mut socket, 1_000).await.unwrap();
        write_frame(&mut socket, request.as_bytes(), 1_000)
            .await
            .unwrap();
        read_frame(&mut socket, 1_000).await.unwrap();
    })
    .await;
}

/// Whether the binary of [`Fragile`] has the bug.
static IS_BROKEN: AtomicBool = AtomicBool::new(false);

#[derive(Default, Serialize, Deserialize)]
struct Fragile(Vec<u64>);

impl StateMachine for Fragile {
    type Command = u64;
    type Answer = ();

    fn apply(&mut self, number: u64, _context: &Context) {
        assert!(number != 1 || !IS_BROKEN.load(SeqCst), "a planted panic");
        self.0.push(number);
    }
}

#[tokio::test]
async fn acknowledged_writes_survive_a_binary_that_panics_at_the_first_one() {
    let directory = tempfile::tempdir().unwrap();
    let start = async |is_broken| {
        IS_BROKEN.store(is_broken, SeqCst);
        let builder = Service::<Fragile>::builder(1, directory.path());
        builder.timeout(TIMEOUT).start().await.unwrap()
    };
    let node = start(false).await;
    for number in 1..=3 {
        node.write(number).await.unwrap();
    }
    node.shutdown().await.unwrap();

    let node = start(true).await;
    until("the node waits", || {
        node.status()
            .findings()
            .iter()
            .any(|it| it.kind == "skip_blocked")
    })
    .await;
    assert_invalid(
        node.skip_command(stalled_at(&node).unwrap()).await,
        "later writes",
    );
    node.shutdown().await.unwrap();

    let node = start(false).await;
    assert_eq!(node.read(|it| it.0.clone()).await, Ok(vec![1, 2, 3]));
}

#[tokio::test]
async fn a_node_with_another_state_is_found() {
    let cluster = running(3).await;
    let first = &cluster[1];
    let before = first.status().applied;
    first.write((1, "differ at 3".into())).await.unwrap();
    let search = async || {
        first.write(push(2)).await.unwrap();
        match first.status().problems[..] {
            [Problem::StatesDiffer { node, after, at }, ..] => Some((node.get(), after, at)),
            _ => None,
        }
    };
    let (node, after, at) = until_some("the difference is reported", search).await;
    assert!(node == 3 && after < at && before < at);
    assert!(
        first
            .metrics()
            .await
            .contains("raftbare_differing_members 1")
    );
    logged("node 3 and this node diverged").await;
}

static IS_WORN: AtomicBool = AtomicBool::new(false);

/// The command says whether it panics once [`IS_WORN`] is set.
#[derive(Default, Serialize, Deserialize)]
struct Brittle(u8);

impl StateMachine for Brittle {
    type Command = bool;
    type Answer = ();

    fn apply(&mut self, is_brittle: bool, _: &Context) {
        assert!(!(is_brittle && IS_WORN.load(SeqCst)), "a planted panic");
        self.0 += 1;
    }
}

#[tokio::test]
async fn a_skip_of_a_command_that_was_applied_before_waits_for_its_effect() {
    let cluster = raftbare_kit::Cluster::<Brittle>::running(1).await;
    cluster[1].write(false).await.unwrap();
    cluster[1].write(true).await.unwrap();
    // A watch waits for the read copy, which must not panic at this command.
    assert_eq!(cluster[1].watch(|it| it.0).next().await, Ok(&2));
    IS_WORN.store(true, SeqCst);
    let applied = cluster[1].status().applied;
    let replays = || stalled_at(&cluster[1]).is_some_and(|it| it <= applied);
    tokio::select! {
        _ = cluster[1].write(true) => panic!("apply is halted"),
        () = until("the rebuild has panicked", replays) => {}
    }
    let index = stalled_at(&cluster[1]).unwrap();
    cluster[1].skip_command(index).await.unwrap();
    assert_ne!(stalled_at(&cluster[1]), Some(index));
}
