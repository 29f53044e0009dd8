//! The incidents of one run, side by side, and their table.

use std::sync::Arc;

use raftbare::NodeId;
use raftbare_server::{Cause, Problem, Trouble};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use crate::cluster::Cluster;
use crate::incident::{self, logged};

/// The last one needs Linux, and slows down other tests. So only the long run has it.
const CAUSES: [Cause; 10] = [
    Cause::Disk,
    Cause::LinkIncoming,
    Cause::LinkBothWays,
    Cause::LinkOutgoing,
    Cause::Pause,
    Cause::Busy,
    Cause::Operator,
    Cause::Shutdown,
    Cause::Crash,
    Cause::Starvation,
];

/// Number of clusters that run at once.
const CLUSTERS: usize = 6;

/// For each cause, the numbers of incidents: right, wrong, unknown, and survived by the leader.
type Table = [[usize; 4]; CAUSES.len()];

#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run() {
    let kinds = CAUSES.len() - usize::from(!cfg!(target_os = "linux"));
    let causes = async {
        match std::env::var_os("RAFTBARE_LONG") {
            Some(_) => the_cause_is_right_in_95_of_100_incidents(kinds).await,
            None => each_cause_is_recognized().await,
        }
    };
    tokio::join!(
        causes,
        the_trouble_of_a_follower_is_in_its_status_and_log_and_in_those_of_the_leader()
    );
}

async fn the_cause_is_right_in_95_of_100_incidents(kinds: usize) {
    // From one round to the next, incidents last longer.
    let plan = (0..100).map(|number| (number % kinds, (number / kinds) as u64 * 200));
    let table = cause_all(plan.collect()).await;
    let right: usize = table.iter().map(|row| row[0]).sum();
    assert!(right >= 95, "only {right} of 100 are right");
}

/// A machine that runs other tests adds incidents of its own. So each kind has three attempts.
async fn each_cause_is_recognized() {
    let mut plan: Vec<_> = (0..CAUSES.len() - 1).map(|kind| (kind, 0)).collect();
    for _ in 0..3 {
        let table = cause_all(plan.clone()).await;
        plan.retain(|it| table[it.0][0] == 0);
        if plan.is_empty() {
            return;
        }
    }
    panic!("{:?} is not recognized", CAUSES[plan[0].0]);
}

/// Causes the incidents of a plan, which has the kind and the added time of each. Prints and returns the results.
async fn cause_all(plan: Vec<(usize, u64)>) -> Table {
    let (places, mut incidents) = (Arc::new(Semaphore::new(CLUSTERS)), JoinSet::new());
    let count = plan.len();
    for (kind, more_ms) in plan {
        let places = places.clone();
        incidents.spawn(async move {
            let _place = places.acquire().await;
            // Only incidents that change the leader count.
            for survived in 0..10 {
                if let Some(change) = incident::cause(CAUSES[kind], more_ms).await {
                    return (kind, change, survived);
                }
            }
            panic!("{:?} does not change the leader", CAUSES[kind]);
        });
    }
    let mut table = Table::default();
    while let Some(ended) = incidents.join_next().await {
        let (kind, change, survived) = ended.unwrap();
        let number = count - incidents.len();
        println!("{number:>3} of {count}, {:?}: {change}", CAUSES[kind]);
        table[kind][match change.cause {
            None | Some(Cause::Unknown) => 2,
            Some(cause) => usize::from(cause != CAUSES[kind]),
        }] += 1;
        table[kind][3] += survived;
    }
    println!("cause          right  wrong  unknown  leader stayed");
    for (cause, [right, wrong, unknown, stayed]) in CAUSES.iter().zip(table) {
        let cause = format!("{cause:?}");
        println!("{cause:<14} {right:>5} {wrong:>6} {unknown:>8} {stayed:>14}");
    }
    table
}

async fn the_trouble_of_a_follower_is_in_its_status_and_log_and_in_those_of_the_leader() {
    let mut cluster = Cluster::start().await;
    let (leader, _) = cluster.calm_leader().await;
    let follower = leader % 3 + 1;
    cluster.tell(follower, "disk", 600_000).await;
    cluster.cut.send_replace([(leader, follower)].into());
    let (node, from) = (NodeId::new(follower), NodeId::new(leader));
    let lost = Problem::LinkLost { from, to: node }.to_string();
    expect(&cluster, [leader, follower], &lost).await;
    cluster.cut.send_replace([].into());
    let trouble = Trouble::STALLED_DISK;
    let stalled = Problem::Troubled { node, trouble }.to_string();
    expect(&cluster, [leader, follower], &stalled).await;
}

async fn expect(cluster: &Cluster, nodes: [u64; 2], text: &String) {
    for id in nodes {
        let found = cluster.find(60, |it| it[&id].problems.contains(text).then_some(()));
        assert!(found.await.is_some(), "{:?}", cluster.views.borrow());
        logged(cluster, id, text).await;
    }
    println!("in the status and the log of nodes {nodes:?}: {text}");
}
