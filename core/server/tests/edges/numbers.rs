//! [`Numbers`]: the state machine of most tests, and clusters of it.

use std::net::TcpStream;
use std::time::Duration;

use raftbare_kit::wait::until;
use raftbare_server::{Context, Error, StateMachine};
use serde::{Deserialize, Serialize};

pub(crate) type Cluster = raftbare_kit::Cluster<Numbers>;

/// All numbers that were written, and the text of the last command. The answer is the place of the number.
///
/// Texts such as `panic at 1 3` and `differ at 2` plant mistakes at these nodes.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Numbers(pub(crate) Vec<u64>, pub(crate) String);

impl StateMachine for Numbers {
    type Command = (u64, String);
    type Answer = usize;
    const SERVICE_NAME: &str = "numbers";

    fn apply(&mut self, (number, text): (u64, String), _context: &Context) -> usize {
        self.0.push(number);
        // The names of a node's threads end with its node ID.
        let is_here = |nodes: &str| {
            std::thread::current()
                .name()
                .is_some_and(|it| it.ends_with(|id| nodes.contains(id)))
        };
        let has = |bug| (text.split(", ")).any(|it| it.strip_prefix(bug).is_some_and(is_here));
        assert!(!has("panic at "), "a planted panic");
        if has("differ at ") {
            self.0.push(number);
        }
        self.1 = text;
        self.0.len() - 1
    }
}

pub(crate) fn push(number: u64) -> (u64, String) {
    (number, String::new())
}

#[track_caller]
pub(crate) fn assert_invalid<T>(result: Result<T, Error>, text: &str) {
    let error = result.err();
    assert!(
        matches!(&error, Some(Error::Invalid(reason)) if reason.contains(text)),
        "{error:?}"
    );
}

/// Prepares an initial cluster of this size, with a proxy in front of each host.
pub(crate) fn prepared(size: u64) -> Cluster {
    let cluster = Cluster::new(size).with_proxies();
    cluster.configure(|_, builder| builder.queries())
}

/// Starts a cluster of this size, and writes 0.
pub(crate) async fn running(size: u64) -> Cluster {
    let mut cluster = prepared(size);
    cluster.start_all().await;
    assert_eq!(cluster[1].write(push(0)).await, Ok(0));
    agree(&cluster).await;
    cluster
}

/// Lets a node begin to join, and kills it this long after it has opened its port. Any delay must be harmless.
pub(crate) async fn interrupt_join(cluster: &mut Cluster, id: u64, delay: Duration) {
    let joining = tokio::spawn(cluster.builder(id).start());
    let listens = || TcpStream::connect(&cluster.host(id).listen).is_ok();
    until("the node listens", listens).await;
    tokio::time::sleep(delay).await;
    joining.abort();
    drop(joining.await);
    cluster.kill(id).await;
}

/// Checks that the running nodes are the members, and that each can read. Returns the newest state.
pub(crate) async fn agree(cluster: &Cluster) -> Vec<u64> {
    let mut newest = Vec::new();
    for (id, node) in &cluster.nodes {
        let state = node.read(|it| it.0.clone()).await;
        let state = state.unwrap_or_else(|error| panic!("node {id}: {error}"));
        assert!(state.starts_with(&newest), "node {id} has another state");
        newest = state;
        let members = || node.status().members.into_iter().map(|it| it.id);
        let are_members = || members().eq(cluster.nodes.keys().copied());
        until("the running nodes are the members", are_members).await;
    }
    newest
}
