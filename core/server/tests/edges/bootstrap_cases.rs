//! The cases of `tests/bootstrap.txt`, against the shared rule and against a server.

use raftbare_kit::bootstrap::{Case, Outcome, Peers, Response};
use raftbare_kit::wait::{TIMEOUT, until};
use raftbare_server::Service;
use raftbare_service::bootstrap::is_due;
use tokio::time::timeout;

use crate::numbers::{Numbers, push};

#[test]
fn the_rule_decides_as_the_table_says() {
    for case in Case::all("rule") {
        let is_new = |id| match case.peers.iter().find(|it| it.0 == id) {
            Some((_, response)) => matches!(response, Response::New | Response::Blank),
            None => !case.has_data,
        };
        let is_due = is_due(case.id, &case.initial_cluster(), is_new);
        assert_eq!(is_due, case.outcome == Outcome::Bootstrap, "{}", case.row);
    }
}

#[tokio::test]
async fn a_server_decides_as_the_table_says() {
    for case in Case::all("server") {
        println!("{}", case.row);
        let (peers, dir) = (Peers::start(&case).await, tempfile::tempdir().unwrap());
        let builder = || Service::<Numbers>::builder(case.id, dir.path()).timeout(TIMEOUT);
        if case.has_data {
            let node = builder().start().await.unwrap();
            node.write(push(7)).await.unwrap();
            node.shutdown().await.unwrap();
        }
        let started = builder().first_nodes(peers.addresses.clone()).start().await;
        if case.outcome == Outcome::Refuse {
            let stop = match started {
                Ok(node) => timeout(TIMEOUT, node.stopped()).await.expect("it stops"),
                Err(stop) => stop,
            };
            assert!(stop.to_string().contains("knows another node"), "{stop}");
            continue;
        }
        let node = started.unwrap();
        let members = || Vec::from_iter(node.status().members.iter().map(|it| it.id));
        if case.has_data {
            assert_eq!(case.outcome, Outcome::Wait);
            assert_eq!(node.read(|it| it.0.clone()).await, Ok(vec![7]));
            assert_eq!(members(), [case.id]);
        } else if case.outcome == Outcome::Bootstrap {
            until("it bootstraps", || members() == case.initial_cluster()).await;
        } else {
            let has_decided = || peers.were_asked_repeatedly() || !members().is_empty();
            until("it has asked its peers", has_decided).await;
            assert!(members().is_empty(), "it has bootstrapped");
        }
        node.shutdown().await.unwrap();
    }
}
