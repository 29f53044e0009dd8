//! A service as its users see it: three nodes in one process.

use std::error::Error as _;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use raftbare::NodeId;
use raftbare_kit::wait::{until, until_some};
use raftbare_server::{
    Builder, Cause, Context, Error, Problem, Role, Service, StateMachine, StopKind,
};
use serde::{Deserialize, Serialize};

/// All texts that were written. The answer is their number.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Texts(Vec<String>);

impl StateMachine for Texts {
    type Command = String;
    type Answer = usize;

    fn apply(&mut self, text: String, _context: &Context) -> usize {
        assert_ne!(text, "panic", "a mistake in a state machine");
        self.0.push(text);
        self.0.len()
    }
}

pub(crate) type Cluster = raftbare_kit::Cluster<Texts>;

#[tokio::test]
async fn every_node_writes_and_reads() {
    let cluster = Cluster::running(3).await;
    for (number, service) in cluster.nodes.values().enumerate() {
        let text = format!("text {number}");
        assert_eq!(service.write(text.clone()).await, Ok(number + 1));
        for reader in cluster.nodes.values() {
            let last = reader.read(|texts| texts.0.last().cloned()).await;
            assert_eq!(last, Ok(Some(text.clone())));
        }
    }
    assert_eq!(cluster[3].peek(|texts| texts.0.len()).await, Ok(3));
    for service in cluster.nodes.values() {
        let is_current = || service.status().leader.is_some() && service.status().applied > 3;
        until("the status has the leader and the writes", is_current).await;
        let members = service.status().members;
        let members = Vec::from_iter(members.iter().map(|it| (it.id, &*it.address)));
        assert_eq!(members, [1, 2, 3].map(|id| (id, cluster.address(id))));
    }
}

#[tokio::test]
async fn a_leader_that_shuts_down_hands_over_and_comes_back() {
    let mut cluster = Cluster::running(3).await;
    for round in 1..=3 {
        let written = cluster[1].write(format!("round {round}")).await;
        assert_eq!(written, Ok(round));
        let id = cluster.leader().await;
        let service = cluster.nodes.remove(&id).unwrap();
        let term = service.status().term;
        assert_eq!(service.shutdown().await, Ok(()));
        let late = service.write("late".into()).await;
        assert!(
            matches!(late, Err(Error::Stopped(stop)) if (stop.kind(), stop.exit_code()) == (StopKind::ShutDown, 0))
        );
        // Its data directory and its port are free again.
        cluster.start(id).await;
        let explained = async || {
            let mut changes = cluster[id % 3 + 1].status().leader_changes.into_iter();
            changes
                .find(|it| it.term > term)
                .filter(|it| it.cause.is_some())
        };
        // Without the handover, the cause would be a crash.
        let change = until_some("the next leader is explained", explained).await;
        assert_eq!(change.cause, Some(Cause::Shutdown), "{change}");
        assert_ne!(change.leader, id);
        assert_eq!(cluster[id].read(|it| it.0.len()).await, Ok(round));
    }
}

/// Nodes that end all at once have nobody to hand over to.
#[tokio::test]
async fn all_nodes_shut_down_and_come_back() {
    let mut cluster = Cluster::running(3).await;
    cluster[2].write("kept".into()).await.unwrap();
    let ends = std::mem::take(&mut cluster.nodes)
        .into_values()
        .map(|service| {
            let end = async move { service.shutdown().await };
            tokio::spawn(end)
        });
    for end in ends.collect::<Vec<_>>() {
        assert_eq!(end.await.unwrap(), Ok(()));
    }
    cluster.start_all().await;
    let texts = cluster[3].read(|it| it.0.clone()).await;
    assert_eq!(texts, Ok(vec!["kept".to_owned()]));
}

#[tokio::test]
async fn long_commands_need_a_higher_limit() {
    let mut cluster = Cluster::new(3).configure(|_, builder| builder.max_command(150_000));
    cluster.start_all().await;
    for (number, service) in cluster.nodes.values().enumerate() {
        assert_eq!(service.write("x".repeat(100_000)).await, Ok(number + 1));
        let refused = service.write("x".repeat(150_001)).await;
        let reason = "the command is longer than 150000 bytes".to_owned();
        assert_eq!(refused, Err(Error::Invalid(reason)));
    }
}

#[tokio::test]
async fn without_a_majority_calls_time_out() {
    let cluster = Cluster::new(3);
    let builder = cluster.builder(1).timeout(Duration::from_millis(300));
    let service = builder.start().await.unwrap();
    assert_eq!(service.write("lost".into()).await, Err(Error::TimedOut));
    assert_eq!(service.read(|it| it.0.len()).await, Err(Error::TimedOut));
    // The short timeout can also hit this read, on a busy machine.
    let stale_read = async || service.peek(|it| it.0.len()).await.ok();
    assert_eq!(until_some("a stale read succeeds", stale_read).await, 0);
}

#[tokio::test]
async fn the_status_names_problems_and_lags() {
    let mut cluster = Cluster::new(3);
    cluster.start(1).await;
    assert_eq!(cluster[1].status().problems, [Problem::NoLeader]);
    cluster.start(2).await;
    cluster.start(3).await;
    cluster[1].write("first".into()).await.unwrap();
    let lost = cluster.leader().await % 3 + 1;
    cluster.kill(lost).await;
    let silent = Problem::MemberSilent(NodeId::new(lost));
    let reported = async || {
        for service in cluster.nodes.values() {
            service.write("more".into()).await.unwrap();
        }
        let mut statuses = cluster.nodes.values().map(Service::status);
        statuses.find(|it| it.problems == [silent])
    };
    let status = until_some("a node reports the silent member", reported).await;
    assert_eq!(status.role, Role::Leader);
    let lags = status.members.iter().map(|it| (it.id == lost, it.lag));
    assert!(lags.clone().any(|(is_lost, lag)| is_lost && lag > Some(1)));
    assert!(lags.into_iter().all(|(_, lag)| lag.is_some()), "{status:?}");
}

#[tokio::test]
async fn calls_beyond_the_queue_limit_fail_with_busy() {
    let cluster = Cluster::new(3);
    let builder = cluster.builder(1).timeout(Duration::from_millis(300));
    let service = Arc::new(builder.start().await.unwrap());
    let call = |_| {
        let service = service.clone();
        tokio::spawn(async move { service.write("lost".into()).await })
    };
    let calls: Vec<_> = (0..1_500).map(call).collect();
    let (mut late, mut busy) = (0, 0);
    for call in calls {
        match call.await.unwrap() {
            Err(Error::TimedOut) => late += 1,
            Err(Error::Busy) => busy += 1,
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(late + busy, 1_500);
    assert!(late >= 1_024 && busy > 0, "{late} late, {busy} busy");
}

#[tokio::test]
async fn a_panic_in_a_read_affects_only_its_caller() {
    let cluster = Cluster::new(1);
    let service = Arc::new(cluster.builder(1).start().await.unwrap());
    let reader = service.clone();
    let read = async move { reader.read(|_| panic!("a mistake in a reader")).await };
    let result: Result<Result<(), Error>, _> = tokio::spawn(read).await;
    assert!(result.is_err_and(|error| error.is_panic()));
    assert_eq!(service.write("fine".into()).await, Ok(1));
}

#[tokio::test]
async fn a_panic_of_the_state_machine_fails_its_command() {
    let cluster = Cluster::new(1);
    let service = cluster.builder(1).start().await.unwrap();
    let result = service.write("panic".into()).await;
    assert!(
        matches!(&result, Err(Error::Invalid(text)) if text.contains("skipped")),
        "{result:?}"
    );
    service.write("next".into()).await.unwrap();
    assert_eq!(service.shutdown().await, Ok(()));
}

/// Returns the exit code and the text of a node that cannot start for a reason of this kind.
async fn refusal(builder: Builder<Texts>, kind: StopKind) -> (u8, String) {
    let stop = builder.start().await.expect_err("this cannot start");
    assert_eq!(stop.kind(), kind, "{stop}");
    (stop.exit_code(), stop.to_string())
}

#[tokio::test]
async fn wrong_settings_are_explained() {
    let cluster = Cluster::new(1);
    let (code, text) = refusal(
        cluster.base(2).first_nodes([(1, cluster.address(1))]),
        StopKind::InvalidSettings,
    )
    .await;
    assert_eq!(code, 2);
    assert!(text.contains("does not contain node 2"), "{text}");
    let twice = cluster.builder(1).first_nodes([(1, "a:1"), (1, "b:1")]);
    let (code, text) = refusal(twice, StopKind::InvalidSettings).await;
    assert_eq!(code, 2);
    assert!(text.contains("contains node 1 twice"), "{text}");
    let (code, text) = refusal(
        cluster.builder(1).first_nodes([(1, "localhost")]),
        StopKind::InvalidSettings,
    )
    .await;
    assert_eq!(code, 2);
    assert!(text.contains("`localhost` has no port"), "{text}");
}

#[tokio::test]
async fn a_taken_port_is_named() {
    let cluster = Cluster::new(1);
    let address = cluster.address(1);
    let _other = std::net::TcpListener::bind(address).unwrap();
    let (code, text) = refusal(cluster.builder(1), StopKind::Listen).await;
    assert_eq!(code, 1);
    assert!(text.contains(address), "{text}");
    assert!(text.contains("another program uses this port"), "{text}");
    let stop = cluster.builder(1).start().await.unwrap_err();
    let source: &io::Error = stop.source().unwrap().downcast_ref().unwrap();
    assert_eq!(source.kind(), io::ErrorKind::AddrInUse);
}

#[tokio::test]
async fn a_store_that_cannot_be_used_is_left_alone() {
    let cluster = Cluster::new(2);
    let directory = cluster.path(1);
    let store = directory.join("store");
    let service = cluster.builder(1).start().await.unwrap();
    let (code, text) = refusal(cluster.builder(1), StopKind::Locked).await;
    assert_eq!(code, 3);
    assert!(text.contains("another process has it open"), "{text}");
    assert!(text.contains(&store.display().to_string()), "{text}");
    service.shutdown().await.unwrap();

    let other = Service::<Texts>::builder(2, &directory)
        .first_nodes([1, 2].map(|id| (id, cluster.address(id))));
    let (code, text) = refusal(other, StopKind::WrongData).await;
    assert_eq!(code, 3);
    assert!(
        text.contains("the store of node 1, not of node 2"),
        "{text}"
    );

    let file = store.join("log-1");
    std::fs::write(&file, [b'x'; 10_000]).unwrap();
    let (code, text) = refusal(cluster.builder(1), StopKind::Damaged).await;
    assert_eq!(code, 3);
    assert!(text.contains("it is damaged, or no store"), "{text}");
    assert_eq!(std::fs::read(&file).unwrap(), [b'x'; 10_000]);
}
