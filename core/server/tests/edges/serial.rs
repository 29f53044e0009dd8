//! A witness behind serial ports, with noise on its lines. Pseudo-terminals stand in for the ports.

use std::sync::{Arc, Mutex};
use std::time::Instant;

use raftbare::NodeId;
use raftbare_kit::log::logged;
use raftbare_kit::wait::until;
use raftbare_server::Problem;
use raftbare_service::witness::Engine;

use crate::board::port;
use crate::numbers::{prepared, push};
use crate::tolerance::await_critical;
use crate::witnesses::{await_problem, await_witness, numbers};

#[tokio::test(flavor = "multi_thread")]
async fn a_board_votes_through_noise_and_waits_for_a_port_that_is_in_use() {
    let mut board = Engine::restart(None);
    board.writes_left = Some(0);
    let (board, started) = (Arc::new(Mutex::new(board)), Instant::now());
    let ports = [(); 2].map(|()| port(board.clone(), started));
    let mut cluster = prepared(2);
    ports[0].file.lock().unwrap();
    for (id, port) in [1, 2].into_iter().zip(&ports) {
        let builder = cluster.builder(id).witness(3, &port.path);
        cluster.start_with(id, builder).await;
    }
    logged("another program uses the port").await;
    let node = NodeId::new(3);
    await_problem(&cluster[1], Problem::Unreachable { node }).await;
    logged("the board cannot use its flash").await;
    await_problem(&cluster[2], Problem::RefusedBy { node }).await;
    board.lock().unwrap().writes_left = Some(7);
    ports[0].file.unlock().unwrap();
    await_witness(&cluster, 3).await;
    let witness = || cluster[2].status().members.remove(2);
    until("the wear is known", || witness().writes_left == Some(7)).await;
    assert_eq!(witness().address, ports[1].path);
    // So far, the board sends the frames of release 0.1.4.
    await_critical(&cluster, None, "witness 3 has not probed its storage").await;
    board.lock().unwrap().store_ms = Some(1);
    await_critical(&cluster, Some(&[]), "any one").await;

    cluster.kill(1).await;
    cluster[2].write(push(1)).await.unwrap();
    cluster.start(1).await;
    logged("start this node with `witness` and the name of its device").await;
    assert_eq!(numbers(&cluster[1]).await, [1]);
}
