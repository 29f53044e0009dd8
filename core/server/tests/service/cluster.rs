//! A service as its users see it: three nodes in one process.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftbare::NodeId;
use raftbare_server::{Builder, Context, Error, Problem, Role, Service, StateMachine};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;
use tokio::time::{sleep, timeout};

use crate::common;

/// All texts that were written. The answer is their number.
#[derive(Default, Serialize, Deserialize)]
struct Texts(Vec<String>);

impl StateMachine for Texts {
    type Command = String;
    type Answer = usize;

    fn apply(&mut self, text: String, _context: &Context) -> usize {
        assert_ne!(text, "panic", "a mistake in a state machine");
        self.0.push(text);
        self.0.len()
    }
}

struct Cluster {
    folder: TempDir,
    nodes: BTreeMap<u64, String>,
}

impl Cluster {
    fn new(count: u64) -> Self {
        Self {
            folder: tempfile::tempdir().unwrap(),
            nodes: common::nodes(count),
        }
    }

    fn builder(&self, id: u64) -> Builder<Texts> {
        let folder = self.folder.path().join(id.to_string());
        Service::builder(id, folder).first_nodes(self.nodes.clone())
    }

    async fn start(&self, id: u64) -> Service<Texts> {
        self.builder(id).start().await.unwrap()
    }

    async fn start_all(&self) -> Services {
        let mut services = Services::new();
        for &id in self.nodes.keys() {
            services.insert(id, self.start(id).await);
        }
        services
    }
}

type Services = BTreeMap<u64, Service<Texts>>;

fn leader(services: &Services) -> Option<u64> {
    let mut leaders = services
        .iter()
        .filter(|(_, it)| it.status().role == Role::Leader);
    leaders.next().map(|(id, _)| *id)
}

#[tokio::test]
async fn every_node_writes_and_reads() {
    let cluster = Cluster::new(3);
    let services = cluster.start_all().await;
    for (number, service) in services.values().enumerate() {
        let text = format!("text {number}");
        assert_eq!(service.write(text.clone()).await, Ok(number + 1));
        for reader in services.values() {
            let last = reader.read(|texts| texts.0.last().cloned()).await;
            assert_eq!(last, Ok(Some(text.clone())));
        }
    }
    assert_eq!(services[&3].peek(|texts| texts.0.len()).await, Ok(3));
    for service in services.values() {
        let status = service.status();
        assert!(status.leader.is_some() && status.applied > 3, "{status:?}");
        let members = status.members.into_iter().map(|it| (it.id, it.address));
        assert_eq!(members.collect::<BTreeMap<_, _>>(), cluster.nodes);
    }
}

#[tokio::test]
async fn a_leader_that_shuts_down_hands_over_and_comes_back() {
    let cluster = Cluster::new(3);
    let mut services = cluster.start_all().await;
    for round in 1..=3 {
        let written = services[&1].write(format!("round {round}")).await;
        assert_eq!(written, Ok(round));
        let id = leader(&services).expect("a write needs a leader");
        let service = services.remove(&id).unwrap();
        assert_eq!(service.shutdown().await, Ok(()));
        // It leads already, and says so a moment later. Without the hand-over, an election takes at least 400 ms.
        let has_leader = async {
            while leader(&services).is_none() {
                sleep(Duration::from_millis(1)).await;
            }
        };
        let waited = timeout(Duration::from_millis(200), has_leader).await;
        waited.expect("another node has taken over");
        let late = service.write("late".into()).await;
        assert!(matches!(late, Err(Error::Stopped(stop)) if stop.exit_code() == 0));
        // Its folder and its port are free again.
        services.insert(id, cluster.start(id).await);
        assert_eq!(services[&id].read(|it| it.0.len()).await, Ok(round));
    }
}

/// Nodes that end all at once have nobody to hand over to.
#[tokio::test]
async fn all_nodes_shut_down_and_come_back() {
    let cluster = Cluster::new(3);
    let services = cluster.start_all().await;
    services[&2].write("kept".into()).await.unwrap();
    let ends = services.into_values().map(|service| {
        let end = async move { service.shutdown().await };
        tokio::spawn(end)
    });
    for end in ends.collect::<Vec<_>>() {
        assert_eq!(end.await.unwrap(), Ok(()));
    }
    let services = cluster.start_all().await;
    let texts = services[&3].read(|it| it.0.clone()).await;
    assert_eq!(texts, Ok(vec!["kept".to_owned()]));
}

#[tokio::test]
async fn long_commands_need_a_higher_limit() {
    let cluster = Cluster::new(3);
    let mut services = Services::new();
    for &id in cluster.nodes.keys() {
        let builder = cluster.builder(id).max_command(150_000);
        services.insert(id, builder.start().await.unwrap());
    }
    for (number, service) in services.values().enumerate() {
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
    assert_eq!(service.peek(|it| it.0.len()).await, Ok(0));
}

#[tokio::test]
async fn the_status_names_problems_and_lags() {
    let cluster = Cluster::new(3);
    let alone = cluster.start(1).await;
    assert_eq!(alone.status().problems, [Problem::NoLeader]);
    let mut services = Services::from([(1, alone)]);
    for id in [2, 3] {
        services.insert(id, cluster.start(id).await);
    }
    services[&1].write("first".into()).await.unwrap();
    let lost = leader(&services).expect("a write needs a leader") % 3 + 1;
    services.remove(&lost);
    let silent = Problem::MemberSilent(NodeId::new(lost));
    let status = loop {
        for service in services.values() {
            service.write("more".into()).await.unwrap();
        }
        let mut statuses = services.values().map(Service::status);
        if let Some(status) = statuses.find(|it| it.problems == [silent]) {
            break status;
        }
    };
    assert_eq!(status.role, Role::Leader);
    let lags = status.members.iter().map(|it| (it.id == lost, it.lag));
    assert!(lags.clone().any(|(is_lost, lag)| is_lost && lag > Some(1)));
    assert!(lags.into_iter().all(|(_, lag)| lag.is_some()), "{status:?}");
}

#[tokio::test]
async fn calls_that_find_no_room_are_busy() {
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
async fn a_panic_of_a_reader_is_its_own() {
    let cluster = Cluster::new(1);
    let service = Arc::new(cluster.start(1).await);
    let reader = service.clone();
    let read = async move { reader.read(|_| panic!("a mistake in a reader")).await };
    let result: Result<Result<(), Error>, _> = tokio::spawn(read).await;
    assert!(result.is_err_and(|error| error.is_panic()));
    assert_eq!(service.write("fine".into()).await, Ok(1));
}

#[tokio::test]
async fn a_panic_of_the_state_machine_fails_its_command() {
    let cluster = Cluster::new(1);
    let service = cluster.start(1).await;
    let result = service.write("panic".into()).await;
    assert!(
        matches!(&result, Err(Error::Invalid(text)) if text.contains("skipped")),
        "{result:?}"
    );
    service.write("next".into()).await.unwrap();
    assert_eq!(service.shutdown().await, Ok(()));
}

/// Returns the exit code and the text of a node that cannot start.
async fn refusal(builder: Builder<Texts>) -> (u8, String) {
    let stop = builder.start().await.expect_err("this cannot start");
    (stop.exit_code(), stop.to_string())
}

#[tokio::test]
async fn wrong_settings_are_explained() {
    let cluster = Cluster::new(1);
    let (code, text) = refusal(cluster.builder(2)).await;
    assert_eq!(code, 2);
    assert!(text.contains("does not contain node 2"), "{text}");
    let twice = cluster.builder(1).first_nodes([(1, "a:1"), (1, "b:1")]);
    let (code, text) = refusal(twice).await;
    assert_eq!(code, 2);
    assert!(text.contains("contains node 1 twice"), "{text}");
    let (code, text) = refusal(cluster.builder(1).first_nodes([(1, "localhost")])).await;
    assert_eq!(code, 2);
    assert!(text.contains("`localhost` is not HOST:PORT"), "{text}");
}

#[tokio::test]
async fn a_taken_port_is_named() {
    let cluster = Cluster::new(1);
    let address = &cluster.nodes[&1];
    let _other = std::net::TcpListener::bind(address).unwrap();
    let (code, text) = refusal(cluster.builder(1)).await;
    assert_eq!(code, 1);
    assert!(text.contains(address), "{text}");
    assert!(text.contains("another program uses this port"), "{text}");
}

#[tokio::test]
async fn a_store_that_cannot_be_used_is_left_alone() {
    let cluster = Cluster::new(2);
    let folder = cluster.folder.path().join("1");
    let store = folder.join("store");
    let service = cluster.start(1).await;
    let (code, text) = refusal(cluster.builder(1)).await;
    assert_eq!(code, 3);
    assert!(text.contains("another process has it open"), "{text}");
    assert!(text.contains(&store.display().to_string()), "{text}");
    service.shutdown().await.unwrap();

    let other = Service::<Texts>::builder(2, &folder).first_nodes(cluster.nodes.clone());
    let (code, text) = refusal(other).await;
    assert_eq!(code, 3);
    assert!(
        text.contains("the store of node 1, not of node 2"),
        "{text}"
    );

    let file = store.join("log-1");
    std::fs::write(&file, [b'x'; 10_000]).unwrap();
    let (code, text) = refusal(cluster.builder(1)).await;
    assert_eq!(code, 3);
    assert!(text.contains("it is damaged, or no store"), "{text}");
    assert_eq!(std::fs::read(&file).unwrap(), [b'x'; 10_000]);
}
