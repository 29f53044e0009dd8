//! [`Writers`]: clients that write without a break, and the gaps between their acknowledgements.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use raftbare_kit::kv::Client;
use raftbare_kit::wait::TIMEOUT;
use raftbare_kv::pairs::{Outcome, Write};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::servers::Servers;

/// The writes of a client.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Load {
    /// Each write expects the value of the previous write, and so detects a lost write.
    Chain,
    /// Key and value have this number of bytes.
    Puts(usize),
}

struct Seen {
    writes: u64,
    /// The time of the last acknowledgement, and the latest beginning of an acknowledged write.
    last: Instant,
    last_begun: Instant,
    longest_gap: Duration,
    is_over: bool,
}

pub(crate) struct Writers {
    seen: Arc<Mutex<Seen>>,
    tasks: JoinSet<()>,
}

impl Writers {
    pub(crate) fn start(servers: &Servers, clients: usize, load: Load) -> Self {
        let now = Instant::now();
        let seen = Arc::new(Mutex::new(Seen {
            writes: 0,
            last: now,
            last_begun: now,
            longest_gap: Duration::ZERO,
            is_over: false,
        }));
        let (_, addresses) = watch::channel(servers.processes.addresses.clone());
        let client = || Client::new(addresses.clone(), TIMEOUT);
        let tasks = (0..clients).map(|number| write(client(), number, load, seen.clone()));
        Self {
            tasks: tasks.collect(),
            seen,
        }
    }

    /// Returns the number of acknowledged writes.
    pub(crate) fn writes(&self) -> u64 {
        self.seen.lock().unwrap().writes
    }

    /// Returns whether a write that began after `time` is acknowledged. Panics if a client has panicked.
    pub(crate) fn have_written_since(&mut self, time: Instant) -> bool {
        self.tasks.try_join_next().transpose().unwrap();
        self.seen.lock().unwrap().last_begun > time
    }

    /// Returns the longest gap between acknowledgements, among the gaps that have ended since the last call.
    pub(crate) fn take_longest_gap(&self) -> Duration {
        std::mem::take(&mut self.seen.lock().unwrap().longest_gap)
    }

    /// Stops the clients, each of which reads its last write back.
    pub(crate) async fn end(self) {
        self.seen.lock().unwrap().is_over = true;
        self.tasks.join_all().await;
    }
}

async fn write(mut client: Client, number: usize, load: Load, seen: Arc<Mutex<Seen>>) {
    let key = format!("writer {number}");
    let mut last = None;
    for count in 0_u64.. {
        let value = count.to_string();
        let key = key.clone();
        let expected = last.take();
        let write = match load {
            Load::Chain => {
                last = Some(value.clone());
                Write::Cas {
                    key,
                    expected,
                    value,
                }
            }
            Load::Puts(bytes) => {
                let value = "x".repeat(bytes - key.len() - value.len()) + &value;
                last = Some(value.clone());
                Write::Put { key, value }
            }
        };
        let begun = Instant::now();
        let outcome = client.write(write).await.expect("the cluster goes on");
        assert_eq!(
            outcome,
            Outcome::Done,
            "writer {number} misses an acknowledged write before write {count}"
        );
        let mut seen = seen.lock().unwrap();
        let now = Instant::now();
        seen.longest_gap = seen.longest_gap.max(now - seen.last);
        seen.writes += 1;
        seen.last = now;
        seen.last_begun = seen.last_begun.max(begun);
        if seen.is_over {
            break;
        }
    }
    let found = client.get(&key).await.expect("the cluster goes on");
    assert_eq!(found, last, "the last write of writer {number} is lost");
}
