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
use crate::tolerance::{await_critical, await_safe};
use crate::witnesses::{await_problem, await_witness, numbers};

/// Follows one board from a faulty installation to a failover. Each phase needs the cluster that the previous phase leaves.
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

    // Server 1 cannot open its port, because this test holds the lock.
    logged("another program uses the port").await;
    let node = NodeId::new(3);
    await_problem(&cluster[1], Problem::Unreachable { node }).await;

    // Server 2 reaches the board, which refuses it because the flash is worn out.
    logged("the board cannot use its flash").await;
    await_problem(&cluster[2], Problem::RefusedBy { node }).await;

    // Once both faults are repaired, the witness joins, and the status shows its wear and its port.
    board.lock().unwrap().writes_left = Some(7);
    ports[0].file.unlock().unwrap();
    await_witness(&cluster, 3).await;
    let witness = || cluster[2].status().members.remove(2);
    until("the wear is known", || witness().writes_left == Some(7)).await;
    assert_eq!(witness().address, ports[1].path);

    // The board has reported no storage latency. The fault tolerance is unknown until it does.
    await_critical(&cluster, None, "witness 3 has not probed its storage").await;
    board.lock().unwrap().store_ms = Some(1);
    await_safe(&cluster).await;

    // Server 2 and the witness are a quorum.
    cluster.kill(1).await;
    cluster[2].write(push(1)).await.unwrap();

    // Server 1 restarts without the setting `witness`. It logs the remedy, and still catches up.
    cluster.start(1).await;
    logged("start this node with `witness` and the name of its device").await;
    assert_eq!(numbers(&cluster[1]).await, [1]);
}
