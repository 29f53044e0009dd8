//! Durable writes per second with one server dead: with the board as the third voter, and with three servers.

use std::time::{Duration, Instant};

use raftbare_kit::{kv, wait};
use tokio::time::sleep;

use crate::board::Board;
use crate::servers::Servers;
use crate::writers::{Load, Writers};
use crate::{Options, median};

const CLIENTS: usize = 64;
const BYTES: usize = 1_000;
const LENGTH: Duration = Duration::from_secs(3);

/// Prints a table of the rounds.
pub(crate) async fn run(options: &Options) {
    println!(
        "One server is dead, and {CLIENTS} clients write {BYTES} bytes each time. Per second:"
    );
    println!(
        "| round | writes, three servers | writes, two and the board | ratio | records of the board |"
    );
    println!("|---|---:|---:|---:|---:|");
    let print = |name: &str, [three, two, ratio, records]: [f64; 4]| {
        println!("| {name} | {three:.0} | {two:.0} | {ratio:.2} | {records:.0} |");
    };
    let mut rows = Vec::new();
    for round in 1..=options.rounds {
        let (three, _) = measure(options, None).await;
        let mut board = Board::start(options).await;
        let (two, records) = measure(options, Some(&mut board)).await;
        let row = [three, two, two / three, records];
        print(&round.to_string(), row);
        rows.push(row);
    }
    let medians = [0, 1, 2, 3].map(|column| median(rows.iter().map(|row| row[column])));
    print("median", medians);
}

/// Starts a cluster, and kills a follower. Returns the writes and the records per second.
async fn measure(options: &Options, mut board: Option<&mut Board>) -> (f64, f64) {
    let mut servers = Servers::start(options, board.as_deref());
    let follower = match board {
        Some(_) => servers.until_calm().await.1,
        None => follower_of_three(&servers).await,
    };
    servers.processes[follower].kill();
    let killed = Instant::now();
    let mut writers = Writers::start(&servers, CLIENTS, Load::Puts(BYTES));
    wait::until("a write is acknowledged", || {
        writers.have_written_since(killed)
    })
    .await;
    // All clients find the leader, and open their sessions.
    sleep(Duration::from_secs(1)).await;
    let records_before = records(&mut board).await;
    let writes_before = writers.writes();
    let started = Instant::now();
    sleep(LENGTH).await;
    let records = records(&mut board).await - records_before;
    let writes = writers.writes() - writes_before;
    let seconds = started.elapsed().as_secs_f64();
    writers.end().await;
    assert_eq!(
        servers.processes.running().len(),
        servers.processes.addresses.len() - 1
    );
    (writes as f64 / seconds, records as f64 / seconds)
}

async fn records(board: &mut Option<&mut Board>) -> u64 {
    match board {
        Some(board) => board.records().await,
        None => 0,
    }
}

/// Waits until all three servers vote and have no problem, and returns a follower.
async fn follower_of_three(servers: &Servers) -> u64 {
    wait::until_some("the three servers form a cluster", async || {
        let mut follower = None;
        for (&id, address) in &servers.processes.addresses {
            let status = kv::status(address).await?;
            if status.voters().len() < 3 || !status.problems.is_empty() {
                return None;
            }
            follower = follower.or((status.role == "follower").then_some(id));
        }
        follower
    })
    .await
}
