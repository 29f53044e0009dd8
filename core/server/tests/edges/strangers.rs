//! Commands, clients, nodes and data of other services do no harm.

use std::fmt::{Debug, Display};
use std::marker::PhantomData;

use raftbare_kit::log::logged;
use raftbare_server::internal::frames::{read_frame, write_frame, write_value};
use raftbare_server::{Client, Context, Error, StateMachine, restore};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::net::{TcpListener, TcpStream};

use crate::numbers::{Numbers, agree, prepared, push, running};

/// A service that takes commands of this type, with the name "other" or with no name.
#[derive(Default, Serialize, Deserialize)]
struct Other<C, const IS_NAMED: bool>(PhantomData<C>);

impl<C: Default + Serialize + DeserializeOwned + 'static, const IS_NAMED: bool> StateMachine
    for Other<C, IS_NAMED>
{
    type Command = C;
    type Answer = ();
    const SERVICE_NAME: &str = if IS_NAMED { "other" } else { "" };

    fn apply(&mut self, _: C, _: &Context) {}
}

/// The commands of [`Numbers`] fit this service.
type Twin = Other<(u64, String), true>;

#[derive(Default, Serialize, Deserialize)]
struct Chain(Option<Box<Chain>>);

#[track_caller]
fn assert_refused(result: Result<impl Debug, impl Display>, expected: &str) {
    let text = result.unwrap_err().to_string();
    assert!(text.contains(expected), "{text}");
}

#[tokio::test]
async fn a_command_of_another_type_does_not_enter_the_log() {
    let cluster = running(3).await;
    for id in 1..=3 {
        let client = Client::<Other<i64, false>>::open([cluster.address(id)])
            .await
            .unwrap();
        assert_refused(client.write(5).await, "cannot read the command");
    }
    assert_eq!(cluster[1].write(push(1)).await, Ok(1));
    assert_eq!(agree(&cluster).await, [0, 1]);
}

#[tokio::test]
async fn a_command_that_is_nested_too_deeply_does_not_enter_the_log() {
    let cluster = prepared(0);
    let node = cluster
        .base::<Other<(u64, Chain), false>>(1)
        .start()
        .await
        .unwrap();
    let chain = |len| {
        (
            0,
            (0..len).fold(Chain(None), |it, _| Chain(Some(it.into()))),
        )
    };
    assert_refused(node.write(chain(128)).await, "MAX_COMMAND_DEPTH");
    // These bytes are a number and a chain of 100,000 links.
    let client = Client::<Other<String, false>>::open([cluster.address(1)])
        .await
        .unwrap();
    assert_refused(
        client.write("\u{1}".repeat(100_000) + "\0").await,
        "MAX_COMMAND_DEPTH",
    );
    assert_eq!(client.write("\u{1}\u{1}\0".to_owned()).await, Ok(()));
    assert_eq!(node.write(chain(127)).await, Ok(()));
}

#[tokio::test]
async fn a_service_with_another_name_is_refused_everywhere() {
    let mut cluster = running(1).await;
    let (address, text) = (cluster.address(1), r#"service "numbers""#);
    assert_refused(Client::<Twin>::open([address]).await, text);
    assert_refused(cluster.builder_for::<Twin>(2).start().await, text);
    cluster[1].backup(cluster.path("backup")).await.unwrap();
    restore(cluster.path("backup"), 3, cluster.path(3)).unwrap();
    assert_refused(cluster.base::<Twin>(3).start().await, text);
    cluster.kill(1).await;
    assert_refused(cluster.base::<Twin>(1).start().await, text);
    cluster.resume(1).await;
    assert_eq!(agree(&cluster).await, [0]);
}

#[derive(Default, Serialize, Deserialize)]
struct Unnamed(Numbers);

impl StateMachine for Unnamed {
    type Command = (u64, String);
    type Answer = usize;

    fn apply(&mut self, command: Self::Command, context: &Context) -> usize {
        self.0.apply(command, context)
    }
}

#[tokio::test]
async fn a_service_gets_its_name_later() {
    let mut cluster = prepared(0);
    let unnamed = cluster.base::<Unnamed>(1).start().await.unwrap();
    unnamed.write(push(7)).await.unwrap();
    unnamed.shutdown().await.unwrap();
    cluster.resume(1).await;
    assert_eq!(agree(&cluster).await, [7]);
}

#[tokio::test]
async fn a_command_that_fits_into_no_frame_is_refused() {
    let cluster = running(1).await;
    let refused = cluster
        .client([1])
        .await
        .write((1, "x".repeat(65 << 20)))
        .await;
    assert_refused(refused, "the command is longer than");
}

#[tokio::test]
async fn a_client_notices_the_port_of_a_key_value_server_of_0_1_13() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await?;
        read_frame(&mut stream, 100).await?;
        write_value(&mut stream, &Ok::<(), String>(()), 100).await
    });
    let refused = Client::<Numbers>::open([address]).await;
    assert!(matches!(refused, Err(Error::Invalid(_))), "{refused:?}");
    assert_refused(refused, "another kind of program");
}

#[tokio::test]
async fn a_node_of_0_1_12_is_refused_with_the_upgrade_step() {
    /// Node 2, whose store has the ID 7, dials node 1. Its details end after the version.
    const HELLO: [u8; 12] = [2, 1, 2, 0, 7, 0, 0, 0, 0, 0, 0, 0];
    let mut cluster = prepared(2);
    cluster.start(1).await;
    let mut stream = TcpStream::connect(cluster.address(1)).await.unwrap();
    write_frame(&mut stream, &HELLO, 100).await.unwrap();
    let response = read_frame(&mut stream, 100).await.unwrap();
    assert_eq!(response[0], 1, "the response is not `Err`");
    read_frame(&mut stream, 100).await.unwrap_err();
    logged("runs raftbare before 0.1.13, or raftbare-kv before 0.1.14: stop it, and upgrade it")
        .await;
}
