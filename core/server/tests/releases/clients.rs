//! A client with the types of an older release does not misread a node.

use std::marker::PhantomData;

use raftbare_kit::Cluster;
use raftbare_server::{Client, Context, Error, Queries, StateMachine};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

trait Value: Default + Serialize + DeserializeOwned + Send + Sync + 'static {}

impl<T: Default + Serialize + DeserializeOwned + Send + Sync + 'static> Value for T {}

/// Gives each command the default answer, and each query the default result.
#[derive(Default, Serialize, Deserialize)]
struct Seats<C, A, Q, F>(PhantomData<(C, A, Q, F)>);

impl<C: Value, A: Value, Q: Value, F: Value> StateMachine for Seats<C, A, Q, F> {
    type Command = C;
    type Answer = A;

    fn apply(&mut self, _: C, _: &Context) -> A {
        A::default()
    }
}

impl<C: Value, A: Value, Q: Value, F: Value> Queries for Seats<C, A, Q, F> {
    type Query = Q;
    type Found = F;

    fn find(&self, _: Q) -> F {
        F::default()
    }
}

macro_rules! enums {
    ($($name:ident { $($variants:tt)* })*) => {$(
        #[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
        enum $name { #[default] $($variants)* }
    )*};
}

enums! {
    Old { Held, Booked(u32) }
    Swapped { Booked, Held }
    Renamed { Reserved, Sold(u64), Refunded }
    Versioned { HeldV1, BookedV1(u32), Held(u8), Booked(i8) }
}

type All<T> = Seats<T, T, T, T>;

async fn connect<M: StateMachine>(cluster: &Cluster<All<Old>>) -> Result<Client<M>, Error> {
    Client::open([cluster.address(1)]).await
}

async fn running() -> Cluster<All<Old>> {
    let mut cluster = Cluster::new(1).configure(|_, builder| builder.queries());
    cluster.start_all().await;
    cluster
}

#[track_caller]
fn assert_refused<T>(result: Result<T, Error>, place: &str) {
    let error = result.err();
    let text = format!("has moved in `{place}`");
    assert!(
        matches!(&error, Some(Error::Invalid(reason)) if reason.contains(&text)),
        "{error:?}"
    );
}

#[tokio::test]
async fn moved_answers_queries_and_results_are_refused() {
    let cluster = running().await;
    assert_refused(
        connect::<Seats<Old, Swapped, Old, Old>>(&cluster).await,
        "Answer",
    );

    let client = connect::<Seats<Old, Old, Swapped, Old>>(&cluster)
        .await
        .unwrap();
    // The later queries use the same connection, and do not repeat the types.
    assert_refused(client.query(Swapped::Booked).await, "Query");
    assert_refused(client.query_old(Swapped::Booked).await, "Query");
    assert_refused(client.watch_query(Swapped::Booked).next().await, "Query");
    assert_eq!(client.write(Old::Held).await, Ok(Old::Held));

    let client = connect::<Seats<Old, Old, Old, Swapped>>(&cluster)
        .await
        .unwrap();
    assert_refused(client.query(Old::Held).await, "Found");
}

#[tokio::test]
async fn newer_clients_with_correct_edits_are_served() {
    async fn is_served<T: Value + PartialEq>(cluster: &Cluster<All<Old>>) -> bool {
        let client = connect::<All<T>>(cluster).await.unwrap();
        let results = [
            client.write(T::default()).await,
            client.query(T::default()).await,
        ];
        results.into_iter().all(|result| result == Ok(T::default()))
    }
    let cluster = running().await;
    assert!(is_served::<Renamed>(&cluster).await);
    assert!(is_served::<Versioned>(&cluster).await);
    assert!(is_served::<Box<(Old,)>>(&cluster).await);
}

#[tokio::test]
async fn an_open_client_is_checked_against_each_new_binary() {
    let mut cluster = running().await;
    let client = cluster.client([1]).await;
    let is_served = async || {
        let results = (client.write(Old::Held).await, client.query(Old::Held).await);
        results == (Ok(Old::Held), Ok(Old::Held))
    };
    assert!(is_served().await);
    cluster.stop(1).await;

    let node = cluster.builder_for::<All<Versioned>>(1).queries();
    let node = node.start().await.unwrap();
    assert!(is_served().await);
    node.shutdown().await.unwrap();

    let moved = || {
        cluster
            .builder_for::<Seats<Old, Old, Swapped, Old>>(1)
            .queries()
    };
    let node = moved().start().await.unwrap();
    assert_refused(client.query(Old::Held).await, "Query");
    node.shutdown().await.unwrap();
    let _node = moved()
        .accept_command_order("Booked,Held")
        .start()
        .await
        .unwrap();
    assert!(is_served().await);
}
