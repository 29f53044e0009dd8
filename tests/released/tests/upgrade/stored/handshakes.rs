//! A node of a release before 0.1.5 still runs beside upgraded nodes. The tests send the bytes of its handshakes.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use raftbare_kit::wait::{self, until_some};
use raftbare_released::files::directory;
use raftbare_server::internal::frames::{read_frame, write_frame};
use tokio::io::AsyncReadExt as _;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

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

/// Accepts the connections of upgraded nodes as an old node does.
struct OldNode {
    task: JoinHandle<()>,
    hangups: Arc<AtomicUsize>,
}

impl OldNode {
    async fn listen(address: &str, response: &str) -> Self {
        let (listener, response) = (TcpListener::bind(address).await.unwrap(), frame(response));
        let hangups = Arc::new(AtomicUsize::new(0));
        let count = hangups.clone();
        let task = tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                // The leader of key-value servers also asks for the status, as a client.
                let hello = read_frame(&mut stream, MAX_FRAME).await;
                if hello.is_ok_and(|hello| hello != [0]) {
                    let _ = write_frame(&mut stream, &response, MAX_FRAME).await;
                    expect_end(stream).await;
                    count.fetch_add(1, SeqCst);
                }
            }
        });
        Self { task, hangups }
    }

    /// Expects that each node has hung up before it has sent a Raft message. Frees the address.
    async fn expect_no_messages(self) {
        let has_ended = || self.hangups.load(SeqCst) >= 6 || self.task.is_finished();
        wait::until("the nodes have dialled", has_ended).await;
        self.task.abort();
        assert!(self.task.await.unwrap_err().is_cancelled());
    }
}

async fn expect_end(mut stream: TcpStream) {
    let next = tokio::time::timeout(wait::TIMEOUT, stream.read_u8()).await;
    assert!(next.expect("the connection ends").is_err());
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn a_key_value_server_of_0_1_3_is_refused_until_it_is_upgraded() {
    let mut cluster = Stored::unpack("0.1.3/clusters/key-value", 3);
    let addresses = cluster.processes.addresses.clone();
    cluster.start(&[2, 3]);
    cluster.write(3).await;
    expect_refusal(&addresses[&2], "0.1.3/handshakes/key-value.request").await;
    cluster.processes[2].wait_for_log(REASON);
    let old = OldNode::listen(&addresses[&1], "0.1.3/handshakes/key-value.response").await;
    old.expect_no_messages().await;

    cluster.start(&[1]);
    cluster.expect_all_writes().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn a_database_server_of_0_1_4_is_refused_until_it_is_upgraded() {
    let mut cluster = Cluster::with_sqlite().with_files(APART, APART_SUM);
    let [mut second, third] = [2, 3].map(|id| cluster.start_initial(Today, id, 3));
    cluster.expect_progress([&mut second]);
    expect_refusal(cluster.address(2), "0.1.4/handshakes/node.request").await;
    let old = OldNode::listen(cluster.address(1), "0.1.4/handshakes/node.response").await;
    old.expect_no_messages().await;

    let first = cluster.start_initial(Today, 1, 3);
    let mut nodes = [first, second, third];
    cluster.expect_no_divergence(&mut nodes);

    // The status asks at the address in the membership, which is this test's only since node 1 has run.
    nodes[0].kill();
    let old = OldNode::listen(cluster.address(1), "0.1.4/handshakes/node.response").await;
    cluster.expect_ctl(Today, "status --dir 2", 4, REASON);
    old.expect_no_messages().await;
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
    witness.wait_for_log(REASON);
}
