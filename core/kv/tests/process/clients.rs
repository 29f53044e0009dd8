//! Many clients at once, and how the servers grow.

use std::collections::BTreeMap;

use raftbare_kit::wait::{self, TIMEOUT};
use raftbare_kv::client::Client;
use raftbare_kv::pairs::{Outcome, Pairs, Write};
use raftbare_kv::protocol::transport::{connect, read_frame, read_value, write_value};
use raftbare_kv::protocol::{Answer, Hello, Request};
use tokio::net::TcpListener;

use crate::harness::{LISTED, Nodes};
use crate::kv;

fn put(key: usize) -> Write {
    Write::Put {
        key: key.to_string(),
        value: "here".into(),
    }
}

/// Sends a request to each node in turn, until the leader responds.
async fn ask(nodes: &Nodes, request: &Request) -> Answer {
    let mut addresses = nodes.addresses.values().cycle();
    wait::until_ok("the leader responds", async || {
        let mut stream = connect(addresses.next().unwrap(), &Hello::Client)
            .await
            .unwrap();
        write_value(&mut stream, request).await.unwrap();
        match read_value(&mut stream).await.unwrap() {
            other @ (Answer::NotLeader(_) | Answer::TryAgain(_)) => Err(format!("{other:?}")),
            answer => Ok(answer),
        }
    })
    .await
}

/// Version 0.1.0 remembered 1,000 clients, and could not say whether the writes of others had been done.
#[tokio::test]
async fn more_than_a_thousand_clients_are_remembered() {
    let mut nodes = Nodes::new(2);
    nodes.start(2, &[]);
    nodes[1].wait_for_log(LISTED);
    nodes.run(&["add-node", &nodes.peer(2)]);

    let Answer::Written(Outcome::Opened(session)) = ask(&nodes, &Request::Open).await else {
        panic!("no session is opened");
    };
    for key in 0..1_100 {
        let mut client = Client::new(nodes.addresses.clone(), TIMEOUT);
        client.write(put(key)).await.unwrap();
    }
    let write = async |session, number| {
        ask(
            &nodes,
            &Request::Write {
                session,
                number,
                write: put(0),
            },
        )
        .await
    };
    assert_eq!(write(session, 2).await, Answer::Written(Outcome::Done));
    assert_eq!(write(session, 1).await, Answer::Written(Outcome::Overtaken));
    assert_eq!(
        write(!session, 1).await,
        Answer::Written(Outcome::NoSession)
    );
    let client = raftbare_server::Client::<Pairs>::open([&nodes.addresses[&2]])
        .await
        .unwrap();
    assert_eq!(client.read(|it| it.0.len()).await, Ok(1_100));
}

/// Returns the error of a write at a server that loses this many attempts, and then refuses the write.
async fn refusal_after(mut lost: u32) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let peers = BTreeMap::from([(1, listener.local_addr().unwrap().to_string())]);
    let server = async {
        loop {
            let (mut stream, _) = listener.accept().await.unwrap();
            read_frame(&mut stream).await.unwrap();
            let welcome = Ok::<(), String>(());
            write_value(&mut stream, &welcome).await.unwrap();
            while let Ok(request) = read_value(&mut stream).await {
                let answer = match request {
                    Request::Open => Answer::Written(Outcome::Opened(1)),
                    _ if lost == 0 => Answer::Refused("the replica has stopped".into()),
                    _ => break,
                };
                write_value(&mut stream, &answer).await.unwrap();
            }
            lost -= 1;
        }
    };
    let mut client = Client::new(peers, TIMEOUT);
    tokio::select! {
        result = client.write(put(0)) => result.unwrap_err().message,
        never = server => never,
    }
}

#[tokio::test]
async fn the_refusal_of_a_retry_is_an_unknown_outcome() {
    assert_eq!(refusal_after(0).await, "the replica has stopped");
    let message = refusal_after(1).await;
    assert!(
        message.contains("may or may not have been applied"),
        "{message}"
    );
    assert!(message.ends_with("the replica has stopped"), "{message}");
}

#[test]
fn the_growth_of_a_cluster_is_measured() {
    let dir = tempfile::tempdir().unwrap();
    let directory = dir.path().to_str().unwrap();
    let output = kv(&["bench", "--keys", "1000", "--dir", directory]);
    let text = String::from_utf8_lossy(&output.stdout);
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{text}\n{error}");
    for row in [
        "1000 values of 100 B",
        "all nodes restart",
        "10 idle clients, 2 busy ones",
        "9 nodes",
    ] {
        assert!(text.contains(&format!("| {row}")), "{text}");
    }
}
