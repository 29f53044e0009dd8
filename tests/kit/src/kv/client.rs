//! [`Client`]: a client of the key-value server, or of a service with the same state machine and its queries.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use raftbare_kv::pairs::{Found, Outcome, Pairs, Query, Write};
use raftbare_server::Error;
use tokio::sync::watch;

/// The addresses at which the nodes listen, as they change.
pub type Addresses = watch::Receiver<BTreeMap<u64, String>>;

/// Opens a client whose requests take at most `timeout`. The nodes may take that long to start, too.
pub async fn connect(
    addresses: &BTreeMap<u64, String>,
    timeout: Duration,
) -> Result<raftbare_server::Client<Pairs>, Error> {
    let started = Instant::now();
    loop {
        match raftbare_server::Client::open(addresses.values()).await {
            Err(Error::Unreachable(_)) if started.elapsed() < timeout => {}
            opened => return Ok(opened?.with_timeout(timeout)),
        }
    }
}

/// Returns the value of a key, by a linearizable query.
pub async fn get(
    client: &raftbare_server::Client<Pairs>,
    key: &str,
) -> Result<Option<String>, Error> {
    match client.query(Query::Get(key.to_owned())).await? {
        Found::Value(value) => Ok(value),
        other => panic!("unexpected: {other:?}"),
    }
}

/// It connects at its first request. `None` as a result: no response has come.
#[derive(Debug)]
pub struct Client {
    addresses: Addresses,
    timeout: Duration,
    connected: Option<raftbare_server::Client<Pairs>>,
}

impl Client {
    pub fn new(addresses: Addresses, timeout: Duration) -> Self {
        Self {
            addresses,
            timeout,
            connected: None,
        }
    }

    /// Lets a new client with a new session make the next request.
    pub fn leave(&mut self) {
        self.connected = None;
    }

    pub async fn write(&mut self, write: Write) -> Option<Outcome> {
        self.connect().await?.write(Some(write)).await.ok()
    }

    pub async fn get(&mut self, key: &str) -> Option<Option<String>> {
        get(self.connect().await?, key).await.ok()
    }

    /// As [`get`](Self::get), but fetches the whole state instead of sending a query.
    pub async fn get_from_state(&mut self, key: &str) -> Option<Option<String>> {
        let client = self.connect().await?;
        client.read(|it| it.0.get(key).cloned()).await.ok()
    }

    async fn connect(&mut self) -> Option<&raftbare_server::Client<Pairs>> {
        if self.connected.is_none() {
            let addresses = self.addresses.borrow().clone();
            self.connected = connect(&addresses, self.timeout).await.ok();
        }
        self.connected.as_ref()
    }
}
