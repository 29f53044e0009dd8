//! Asks the two servers of a cluster with a witness how it is.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use raftbare_kv::client::{report, status};
use raftbare_kv::witnesses::State;
use tokio::time::sleep;

/// The machine may be busy.
const PATIENCE: Duration = Duration::from_secs(120);

/// Waits until the witness rests, and the follower has caught up. Returns the leader and the follower.
pub(crate) async fn until_calm(servers: &BTreeMap<u64, String>) -> (u64, u64) {
    let (begun, mut goal) = (Instant::now(), None);
    loop {
        let mut seen = Vec::new();
        for (leader, follower) in [(1, 2), (2, 1)] {
            let Ok((own, witnesses)) = report(&servers[&leader]).await else {
                continue;
            };
            let rests = witnesses.all.iter().any(|it| it.state == State::Rests);
            if rests && own.voters.len() == 3 && own.new_voters.is_empty() {
                let goal = *goal.get_or_insert(own.commit);
                let other = status(&servers[&follower]).await;
                if other.is_ok_and(|it| it.term == own.term && it.applied >= goal) {
                    return (leader, follower);
                }
            }
            seen.push((own, witnesses));
        }
        assert!(
            begun.elapsed() < PATIENCE,
            "the cluster is not calm: {seen:#?}"
        );
        sleep(Duration::from_millis(20)).await;
    }
}

/// Returns whether this server must wait for the other one, because the witness is ahead of it.
pub(crate) async fn must_wait(address: &str) -> bool {
    let witnesses = report(address).await.map(|it| it.1.all).unwrap_or_default();
    witnesses
        .iter()
        .any(|it| matches!(it.state, State::WaitsFor(_)))
}
