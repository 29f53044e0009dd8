//! Clients ask for a part of the state.

use std::sync::Barrier;

use raftbare_kit::wait::{TIMEOUT, until};
use raftbare_server::{Client, Context, Error, Queries, Service, StateMachine};
use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;

use crate::numbers::{Numbers, agree, assert_invalid, prepared, push, running};

static GATE: Barrier = Barrier::new(2);

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Query {
    Highest,
    Spaces(usize),
    Panic,
    /// Passes the gate twice.
    Wait,
    /// Like `Highest`, but takes 100 ms.
    Slow,
}

impl Queries for Numbers {
    type Query = Query;
    type Found = String;

    fn find(&self, query: Query) -> String {
        match query {
            Query::Highest => self.0.iter().max().unwrap().to_string(),
            Query::Spaces(len) => " ".repeat(len),
            Query::Panic => panic!("a planted panic"),
            Query::Wait => format!("{:?}", [GATE.wait(), GATE.wait()]),
            Query::Slow => {
                std::thread::sleep(std::time::Duration::from_millis(100));
                self.find(Query::Highest)
            }
        }
    }
}

#[tokio::test]
async fn queries_are_linearizable_at_any_node_and_stale_queries_need_no_majority() {
    let mut cluster = running(3).await;
    let client = cluster.client([3]).await;
    for number in 1..30 {
        cluster[1].write(push(number)).await.unwrap();
        let found = tokio::try_join!(
            client.query(Query::Highest),
            cluster[2].query(Query::Highest)
        );
        assert_eq!(found, Ok((number.to_string(), number.to_string())));
    }
    agree(&cluster).await;
    cluster.kill(1).await;
    cluster.kill(2).await;
    assert_eq!(client.query_old(Query::Highest).await.unwrap(), "29");
    assert_eq!(cluster[3].query_old(Query::Highest).await.unwrap(), "29");
}

#[tokio::test]
async fn a_watch_returns_only_answers_that_have_changed() {
    let mut cluster = running(3).await;
    let (client, node) = (
        cluster.client([1, 2]).await,
        cluster.nodes.remove(&3).unwrap(),
    );
    let (mut remote, mut local) = (
        client.watch_query(Query::Highest),
        node.watch_query(Query::Highest),
    );
    assert_eq!(remote.next().await.unwrap(), "0");
    assert_eq!(local.next().await.unwrap(), "0");
    let write = async {
        node.write(push(0)).await?;
        cluster.kill(1).await;
        node.write(push(0)).await?;
        node.write(push(5)).await
    };
    let local = async {
        let mut is_restarted = false;
        loop {
            match local.next().await {
                // On a busy machine, the election can take long enough to count as a quorum loss.
                Err(Error::TimedOut) => is_restarted = true,
                Ok(found) if std::mem::take(&mut is_restarted) && found == "0" => {}
                result => return result.cloned(),
            }
        }
    };
    let (remote, local, _) = tokio::try_join!(remote.next(), local, write).unwrap();
    assert!(remote == "5" && local == "5");
}

#[tokio::test]
async fn writes_go_on_during_a_long_query() {
    let cluster = running(1).await;
    let client = cluster.client([1]).await;
    let write = async {
        spawn_blocking(|| GATE.wait()).await.unwrap();
        let written = client.write(push(1)).await;
        GATE.wait();
        written
    };
    tokio::try_join!(cluster[1].query(Query::Wait), write).unwrap();
}

/// A client of another version.
#[derive(Default, Serialize, Deserialize)]
struct Other;

impl StateMachine for Other {
    type Command = (u64, String);
    type Answer = ();

    fn apply(&mut self, _: (u64, String), _: &Context) {}
}

impl Queries for Other {
    type Query = u8;
    type Found = ();

    fn find(&self, _: u8) {}
}

#[tokio::test]
async fn an_oversized_or_panicking_query_returns_an_error() {
    let mut cluster = running(1).await;
    let client = cluster.client([1]).await;
    assert_invalid(
        client.query(Query::Spaces(64 << 20)).await,
        "one page at a time",
    );
    assert_invalid(client.query(Query::Panic).await, "a planted panic");
    assert_eq!(
        client
            .query(Query::Spaces(2 << 20))
            .await
            .map(|it| it.len()),
        Ok(2 << 20)
    );

    let other = Client::<Other>::open([cluster.address(1)]).await.unwrap();
    assert_invalid(other.query(9).await, "cannot read the query");
    assert_invalid(other.query(0).await, "cannot read the answer");
    let error = other.write(push(1)).await.unwrap_err();
    assert!(matches!(error, Error::Applied(_)) && format!("{error:?}") == error.to_string());

    cluster.kill(1).await;
    cluster.start_with(1, cluster.base(1)).await;
    assert_invalid(client.query(Query::Highest).await, "add `.queries()`");
}

/// A command has the lengths of the next state and of the answer.
#[derive(Default, Serialize, Deserialize)]
struct Spaces(String);

impl StateMachine for Spaces {
    type Command = (usize, usize);
    type Answer = String;

    fn apply(&mut self, (state, answer): (usize, usize), _: &Context) -> String {
        self.0 = " ".repeat(state);
        " ".repeat(answer)
    }
}

#[tokio::test]
async fn long_answers_are_refused_or_leave_with_their_client() {
    let cluster = prepared(0);
    let node: Service<Spaces> = cluster.base(1).start().await.unwrap();
    let client = Client::<Spaces>::open([cluster.address(1)])
        .await
        .unwrap()
        .with_timeout(TIMEOUT);
    let answer = client.write((64 << 20, 64 << 20)).await.map(drop);
    assert!(matches!(answer, Err(Error::Applied(_))), "{answer:?}");
    assert_invalid(client.read(|_| ()).await, "with `query`");
    client.write((0, 100_000)).await.unwrap();
    let applied = node.status().applied;
    drop(client);
    until("the client has said that it ends", || {
        node.status().applied > applied
    })
    .await;
    node.backup(cluster.path("backup")).await.unwrap();
    assert!(cluster.path("backup").metadata().unwrap().len() < 1_000);
}
