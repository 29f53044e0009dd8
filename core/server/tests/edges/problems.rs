//! A node that waits, is refused or is excluded says so itself: in its status, its log and its errors.

use std::fs;
use std::path::Path;
use std::time::Duration;

use raftbare::NodeId;
use raftbare_kit::log::logged;
use raftbare_kit::wait::until;
use raftbare_server::{Error, Finding, Problem, Service};

use crate::numbers::{Numbers, prepared, push, running};

const SHORT: Duration = Duration::from_millis(300);

async fn reports(node: &Service<Numbers>, problem: Problem) {
    let text = Finding::of(problem).to_string();
    until(&text, || node.status().problems.contains(&problem)).await;
    logged(text.split(". ").next().unwrap()).await;
}

#[tokio::test]
async fn a_first_node_names_the_one_that_it_waits_for() {
    let mut cluster = prepared(0);
    cluster.initial = vec![1, 71];
    cluster.relocate(71, 2);
    let node = cluster.builder(1).start().await.unwrap();
    reports(&node, Problem::NotFounded).await;
    reports(
        &node,
        Problem::Unreachable {
            node: NodeId::new(71),
        },
    )
    .await;
    cluster.start(71).await;
    until("the problems end", || node.status().problems.is_empty()).await;
}

#[tokio::test]
async fn a_node_whose_partner_was_replaced_by_a_stranger_says_so() {
    let mut cluster = running(2).await;
    cluster.kill_all().await;
    cluster.relocate(9, 2);
    cluster.resume(9).await;
    let node = cluster.standalone(1).timeout(SHORT).start().await.unwrap();
    let problem = Problem::RefusedBy {
        node: NodeId::new(2),
    };
    reports(&node, problem).await;
    logged("this is node 9, not node 2").await;
    assert_eq!(
        node.write(push(1)).await,
        Err(Error::Excluded(Finding::of(problem).to_string()))
    );
}

#[tokio::test]
async fn a_node_whose_disk_was_rolled_back_reports_it() {
    let mut cluster = running(3).await;
    cluster.kill(3).await;
    let store = cluster.path(3).join("store");
    copy(&store, &cluster.path("copy"));
    cluster[1].write(push(1)).await.unwrap();
    cluster.resume(3).await;
    let knows_it_has_all = |node: &Service<Numbers>| node.status().members[2].lag == Some(0);
    until("node 3 has caught up", || {
        cluster.nodes.values().any(knows_it_has_all)
    })
    .await;
    cluster.kill(3).await;
    fs::remove_dir_all(&store).unwrap();
    copy(&cluster.path("copy"), &store);

    let node = cluster.standalone(3).timeout(SHORT).start().await.unwrap();
    reports(&node, Problem::LostData).await;
    assert_eq!(
        node.read(|_| ()).await,
        Err(Error::Excluded(Finding::of(Problem::LostData).to_string()))
    );
    assert_eq!(cluster.client([3, 1]).await.write(push(2)).await, Ok(2));
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir(to).unwrap();
    for file in fs::read_dir(from).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), to.join(file.file_name())).unwrap();
    }
}
