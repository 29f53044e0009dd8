//! [`Client`]: a client of the key-value server, or of a service with the same state machine.

use std::collections::BTreeMap;
use std::time::Duration;

use raftbare_kv::pairs::{Outcome, Pairs, Write};
use tokio::sync::watch;

/// The addresses at which the nodes listen, as they change.
pub type Addresses = watch::Receiver<BTreeMap<u64, String>>;

/// It connects at its first request. `None` as a result: no response has come.
#[derive(Debug)]
pub struct Client {
    is_kv: bool,
    addresses: Addresses,
    timeout: Duration,
    connected: Option<Connected>,
}

#[derive(Debug)]
enum Connected {
    Kv(raftbare_kv::client::Client),
    Service(raftbare_server::Client<Pairs>),
}

impl Client {
    /// With `is_kv`, it uses the protocol of the key-value server.
    pub fn new(is_kv: bool, addresses: Addresses, timeout: Duration) -> Self {
        Self {
            is_kv,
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
        match self.connect().await? {
            Connected::Kv(client) => client.write(write).await.ok(),
            Connected::Service(client) => client.write(Some(write)).await.ok(),
        }
    }

    pub async fn get(&mut self, key: &str) -> Option<Option<String>> {
        match self.connect().await? {
            Connected::Kv(client) => client.get(key).await.ok(),
            Connected::Service(client) => client.read(|it| it.0.get(key).cloned()).await.ok(),
        }
    }

    async fn connect(&mut self) -> Option<&mut Connected> {
        // Only the client of a service follows the nodes when they move.
        if self.connected.is_none() || (self.is_kv && self.addresses.has_changed().ok()?) {
            let addresses = self.addresses.borrow_and_update().clone();
            self.connected = Some(match self.is_kv {
                true => Connected::Kv(raftbare_kv::client::Client::new(addresses, self.timeout)),
                false => {
                    let client = raftbare_server::Client::open(addresses.into_values()).await;
                    Connected::Service(client.ok()?.with_timeout(self.timeout))
                }
            });
        }
        self.connected.as_mut()
    }
}
