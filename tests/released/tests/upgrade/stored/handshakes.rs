//! A node of a release before 0.1.5 still runs beside upgraded nodes. The tests send the bytes of its handshakes.

use std::fs;

use raftbare_kit::Process;
use raftbare_kit::wait::{self, until_some};
use raftbare_released::files::directory;
use raftbare_server::internal::frames::{read_frame, write_frame};
use tokio::io::AsyncReadExt as _;
use tokio::net::{TcpListener, TcpStream};

use super::databases::{APART, APART_SUM};
use super::key_value::Stored;
use crate::sum::Cluster;
use crate::versions::Version::Today;

const REASON: &str = "runs raftbare before 0.1.5: stop it, and upgrade it";
const MAX_FRAME: usize = 1 << 16;
/// The first byte of a response that accepts the connection.
const ACCEPTED: u8 = 0;

fn frame(name: &str) -> Vec<u8> {
    fs::read(directory().join(format!("{name}.bin"))).unwrap()
}

/// Sends an old handshake, and expects a refusal and then the end of the connection.
async fn expect_refusal(address: &str, request: &str) {
    let connect = async || TcpStream::connect(address).await.ok();
    let mut stream = until_some("the node listens", connect).await;
    write_frame(&mut stream, &frame(request), MAX_FRAME)
        .await
        .unwrap();
    let response = read_frame(&mut stream, MAX_FRAME).await.unwrap();
    assert_ne!(response[0], ACCEPTED, "{request}");
    expect_end(stream).await;
}

/// Accepts the connections of upgraded nodes as the old node does. They must hang up before they send a Raft message.
async fn expect_no_messages(address: &str, response: &str) {
    let listener = TcpListener::bind(address).await.unwrap();
    for _ in 0..6 {
        let (mut stream, _) = listener.accept().await.unwrap();
        // The leader of key-value servers also asks for the status, as a client.
        if read_frame(&mut stream, MAX_FRAME)
            .await
            .is_ok_and(|hello| hello != [0])
        {
            let _ = write_frame(&mut stream, &frame(response), MAX_FRAME).await;
            expect_end(stream).await;
        }
    }
}

async fn expect_end(mut stream: TcpStream) {
    let next = tokio::time::timeout(wait::TIMEOUT, stream.read_u8()).await;
    assert!(next.expect("the connection ends").is_err());
}

fn expect_reason(node: &mut Process) {
    node.wait_for_log(REASON);
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn a_key_value_server_of_0_1_3_is_refused_until_it_is_upgraded() {
    let mut cluster = Stored::unpack("0.1.3/clusters/key-value", 3);
    let addresses = cluster.processes.addresses.clone();
    cluster.start(&[2, 3]);
    cluster.write(3).await;
    expect_refusal(&addresses[&2], "0.1.3/handshakes/key-value.request").await;
    expect_reason(&mut cluster.processes[2]);
    expect_no_messages(&addresses[&1], "0.1.3/handshakes/key-value.response").await;

    cluster.start(&[1]);
    cluster.expect_all_writes().await;
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn a_database_server_of_0_1_4_is_refused_until_it_is_upgraded() {
    let mut cluster = Cluster::with_sqlite().with_files(APART, APART_SUM);
    let [mut second, third] = [2, 3].map(|id| cluster.start_initial(Today, id, 3));
    cluster.expect_progress([&mut second]);
    expect_refusal(cluster.address(2), "0.1.4/handshakes/node.request").await;
    expect_no_messages(cluster.address(1), "0.1.4/handshakes/node.response").await;
    cluster.expect_ctl(Today, "status --dir 2", 4, REASON);

    let first = cluster.start_initial(Today, 1, 3);
    cluster.expect_no_divergence(&mut [first, second, third]);
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn a_client_and_a_new_witness_of_0_1_4_are_refused() {
    let mut cluster = Cluster::new();
    let mut node = cluster.start_initial(Today, 1, 1);
    cluster.expect_progress([&mut node]);
    for request in ["client", "witness"] {
        expect_refusal(
            cluster.address(1),
            &format!("0.1.4/handshakes/{request}.request"),
        )
        .await;
    }
}

/// The witness could otherwise give such a server a quorum.
#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn a_witness_refuses_a_server_of_0_1_4() {
    let mut cluster = Cluster::new();
    let mut nodes = [1, 2].map(|id| cluster.start_initial(Today, id, 2));
    cluster.expect_progress(&mut nodes);
    let mut witness = cluster.witness_program(Today, 1);
    expect_refusal(cluster.address(3), "0.1.4/handshakes/witness.request").await;
    expect_reason(&mut witness);
}
