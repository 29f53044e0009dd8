//! Bursts of the writes of `Client`s, in a process with the usual limit of 1,024 open files.

use std::fs::read_dir;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

use futures_util::future::join_all;
use raftbare_kit::Cluster;
use raftbare_kit::process::{Process, child_settings, this_test};
use raftbare_kit::wait::TIMEOUT;
use raftbare_server::{Client, Error};
use rustix::process::{Resource, Rlimit, setrlimit};
use tokio::task::{JoinSet, spawn_blocking};

use crate::machines::InMemory;

const FILES: usize = 1_024;
/// The writes that one client has in flight.
const IN_FLIGHT: usize = FILES * 3 / 8;

fn limit_files() {
    let files = Some(FILES as u64);
    let limit = Rlimit {
        current: files,
        maximum: files,
    };
    setrlimit(Resource::Nofile, limit).unwrap();
}

fn open_files() -> usize {
    read_dir("/dev/fd").unwrap().count()
}

async fn open(address: &str, timeout: Duration) -> Arc<Client<InMemory>> {
    Arc::new(Client::open([address]).await.unwrap().with_timeout(timeout))
}

async fn run_child(name: &str, addresses: &[&str]) {
    let mut child = Process::start(&mut this_test(name, &addresses));
    let wait = move || assert!(child.wait().success(), "{}", child.log());
    spawn_blocking(wait).await.unwrap();
}

/// Three clients write at once, and then each alone, while the others keep their idle connections.
#[tokio::main(flavor = "current_thread")]
async fn bursts(address: &str, peak: &'static AtomicUsize) {
    let mut clients = Vec::new();
    for _ in 0..3 {
        clients.push(open(address, TIMEOUT).await);
    }
    for active in [&clients[..]].into_iter().chain(clients.chunks(1)) {
        let mut writes = JoinSet::new();
        for (number, client) in active.iter().cycle().take(600).cloned().enumerate() {
            writes.spawn(async move {
                client.write(String::new()).await.unwrap();
                if number % 50 == 0 {
                    peak.fetch_max(open_files(), Relaxed);
                }
            });
        }
        writes.join_all().await;
    }
}

#[tokio::test]
async fn the_writes_of_all_clients_and_runtimes_use_half_of_the_files() {
    if let Some([address]) = child_settings::<[String; 1]>() {
        static PEAK: AtomicUsize = AtomicUsize::new(0);
        limit_files();
        let before = open_files();
        thread::scope(|scope| {
            scope.spawn(|| bursts(&address, &PEAK));
            scope.spawn(|| bursts(&address, &PEAK));
        });
        // The runtimes have a few files too, and a listing can count a connection and its successor.
        let used = PEAK.load(Relaxed) - before;
        return assert!((IN_FLIGHT..FILES / 2 + 64).contains(&used), "{used}");
    }
    raftbare_server::internal::accept::raise_file_limit();
    let cluster = Cluster::<InMemory>::running(1).await;
    let name = "writes::the_writes_of_all_clients_and_runtimes_use_half_of_the_files";
    run_child(name, &[cluster.address(1)]).await;
    assert_eq!(cluster[1].read(|state| state.0).await, Ok(2 * 4 * 600));
}

#[tokio::test]
async fn writes_that_get_no_turn_are_busy_and_do_not_stop_another_client() {
    if let Some([stalled, healthy]) = child_settings::<[String; 2]>() {
        limit_files();
        let stalled = open(&stalled, Duration::from_secs(5)).await;
        let healthy = open(&healthy, TIMEOUT).await;
        let burst = join_all((0..2_000).map(|_| stalled.write(String::new())));
        let mut burst = std::pin::pin!(burst);
        let other = async {
            tokio::time::sleep(Duration::from_millis(100)).await;
            healthy.read(|_| ()).await.unwrap();
            healthy.write(String::new()).await.unwrap();
        };
        tokio::select! {
            biased;
            _ = &mut burst => panic!("the other client has waited for the burst"),
            () = other => {}
        }
        let results = burst.await;
        let count = |error| {
            results
                .iter()
                .filter(|result| result.as_ref() == Err(&error))
                .count()
        };
        // On a slow machine, the first writes can time out while the last ones still have time.
        let sent = count(Error::TimedOut);
        assert!((IN_FLIGHT..=2 * IN_FLIGHT).contains(&sent), "{sent}");
        return assert_eq!(count(Error::Busy), 2_000 - sent);
    }
    raftbare_server::internal::accept::raise_file_limit();
    let healthy = Cluster::<InMemory>::running(1).await;
    let mut stalled = Cluster::<InMemory>::running(2).await;
    stalled.kill(2).await;
    let name = "writes::writes_that_get_no_turn_are_busy_and_do_not_stop_another_client";
    run_child(name, &[stalled.address(1), healthy.address(1)]).await;
}
