//! Checks for [duplicates](crate::net::duplicates) of nodes in the background, and turns them into problems.

use std::sync::Arc;
use std::time::Duration;

use raftbare::NodeId;
use tokio::time::sleep;

use crate::Problem;
use crate::cluster::problem_table::RUNS_TWICE;
use crate::cluster::status::detailed_trouble;
use crate::net::duplicates::Duplicate;
use crate::net::peers::Peers;

const INTERVAL: Duration = Duration::from_secs(1);

/// This is apart from peer discovery, which an abandoned address that does not answer must not slow down.
pub(crate) async fn watch(peers: Arc<Peers>) {
    loop {
        sleep(INTERVAL).await;
        peers.duplicates.check(&peers.identity, peers.tls()).await;
    }
}

pub(crate) fn problems(peers: &Peers) -> impl Iterator<Item = Problem> {
    let problem = |Duplicate { id, addresses }| {
        let [first, second] = addresses;
        let trouble = detailed_trouble::new(RUNS_TWICE, &[("first", &first), ("second", &second)]);
        let node = NodeId::new(id);
        Problem::Troubled { node, trouble }
    };
    peers.duplicates.found().into_iter().map(problem)
}
