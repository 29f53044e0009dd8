//! [`PairLoad`]: the clients for keys and values.

use raftbare_kv::pairs::{Pairs, Write};
use raftbare_kv::protocol::encode;
use raftbare_server::internal::checksum::checksum;
use raftbare_server::internal::disk::SNAPSHOT_LOADED;

use crate::client::{Addresses, Client};
use crate::clients::{self, Clients};
use crate::program::{Load, PATIENCE};
use crate::random::Random;
use crate::service::State;

/// Number of pairs that are always there, and their bytes, so that a snapshot has several chunks.
const BALLAST: (usize, usize) = (20, 2_000);

impl State for Pairs {
    type Load = PairLoad<false>;
    const NAME: &str = "Service";
    const TEST: &str = "a_service_survives";
    const LOADED: &str = SNAPSHOT_LOADED;

    fn checksum(&self) -> Option<u64> {
        Some(checksum(&encode(self)).into())
    }
}

/// With `IS_KV`, the clients use the protocol of the key-value server.
pub(crate) struct PairLoad<const IS_KV: bool> {
    addresses: Addresses,
    clients: Option<Clients>,
}

impl<const IS_KV: bool> Load for PairLoad<IS_KV> {
    async fn prepare(addresses: Addresses) -> Self {
        let mut client = Client::new(IS_KV, addresses.clone(), PATIENCE);
        for number in 0..BALLAST.0 {
            let (key, value) = (format!("ballast {number}"), "x".repeat(BALLAST.1));
            let outcome = client.write(Write::Put { key, value }).await;
            outcome.expect("nothing is broken yet");
        }
        let clients = None;
        Self { addresses, clients }
    }

    fn start(&mut self, random: &mut Random) {
        self.clients = Some(clients::start(IS_KV, &self.addresses, random));
    }

    fn counts(&self) -> String {
        self.clients.iter().map(Clients::counts).collect()
    }

    async fn end(self) -> String {
        let mut client = Client::new(IS_KV, self.addresses, PATIENCE);
        self.clients.unwrap().end(&mut client).await
    }
}
