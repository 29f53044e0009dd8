//! [`Users`]: clients that stay open through all faults, and what the cluster has promised them.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use raftbare_kit::wait::until;
use raftbare_server::{Client, Error};
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::numbers::{Cluster, Numbers, agree};

const WRITERS: usize = 3;
/// The pauses limit the load, so that a narrow link can carry it.
const WRITE_PAUSE: Duration = Duration::from_millis(25);
const WATCH_PAUSE: Duration = Duration::from_millis(200);

#[derive(Default)]
struct History {
    writes: Vec<Acknowledged>,
    /// For each restore and recovery, the length of the state that it must keep.
    cuts: Vec<usize>,
    /// The last state that a watch has shown.
    watched: Vec<u64>,
}

#[derive(Debug, Clone, Copy)]
struct Acknowledged {
    writer: usize,
    number: u64,
    place: usize,
    /// Number of cuts before the write began.
    cuts: usize,
}

pub(crate) struct Users {
    history: Arc<Mutex<History>>,
    reader: Client<Numbers>,
    tasks: JoinSet<()>,
}

impl Users {
    pub(crate) async fn start(cluster: &Cluster) -> Self {
        // The clients know all hosts, and each tries another one first.
        let client = |first| cluster.client((first..=cluster.hosts.len() as u64).chain(1..first));
        let (history, mut tasks) = (Arc::<Mutex<History>>::default(), JoinSet::new());
        for writer in 0..WRITERS {
            tasks.spawn(write(
                writer,
                client(writer as u64 + 1).await,
                history.clone(),
            ));
        }
        tasks.spawn(watch(client(2).await, history.clone()));
        Self {
            history,
            reader: client(3).await,
            tasks,
        }
    }

    pub(crate) async fn read(&self) -> Vec<u64> {
        self.reader.read(|it| it.0.clone()).await.unwrap()
    }

    /// Allows the loss of all but the first `len` writes. Call this while no node runs.
    pub(crate) fn cut(&self, len: usize) {
        self.history.lock().unwrap().cuts.push(len);
    }

    /// Checks that all clients go on, and that no write is lost, doubled or invented. Returns the number of writes.
    pub(crate) async fn check(&mut self, cluster: &Cluster) -> usize {
        let history = || self.history.lock().unwrap();
        let before = history().writes.len();
        let read = self.read().await;
        assert_eq!(
            BTreeSet::from_iter(&read).len(),
            read.len(),
            "a write was applied twice"
        );
        let cuts = history().cuts.clone();
        for write in &history().writes[..before] {
            if cuts[write.cuts..].iter().all(|len| write.place < *len) {
                assert_eq!(
                    read.get(write.place),
                    Some(&write.number),
                    "{write:?} is lost"
                );
            }
        }
        assert!(
            agree(cluster).await.starts_with(&read),
            "a client has read a state that does not exist"
        );
        until("the watch follows", || history().watched.starts_with(&read)).await;
        let has_written = |writer| {
            history().writes[before..]
                .iter()
                .any(|it| it.writer == writer)
        };
        until("each client can write", || (0..WRITERS).all(has_written)).await;
        assert!(self.tasks.try_join_next().is_none(), "a client has failed");
        before
    }
}

async fn write(writer: usize, client: Client<Numbers>, history: Arc<Mutex<History>>) {
    for number in (writer as u64 + 1..).step_by(WRITERS) {
        let cuts = history.lock().unwrap().cuts.len();
        let text = "x".repeat(if number % 50 == 0 { 30_000 } else { 0 });
        match client.write((number, text)).await {
            Ok(place) => history.lock().unwrap().writes.push(Acknowledged {
                writer,
                number,
                place,
                cuts,
            }),
            Err(error) => assert_eq!(error, Error::TimedOut),
        }
        sleep(WRITE_PAUSE).await;
    }
}

async fn watch(client: Client<Numbers>, history: Arc<Mutex<History>>) {
    let mut watch = client.watch();
    loop {
        let state = watch.next().await.unwrap().0.clone();
        history.lock().unwrap().watched = state;
        sleep(WATCH_PAUSE).await;
    }
}
