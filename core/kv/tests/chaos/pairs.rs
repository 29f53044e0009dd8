//! [`PairLoad`]: the clients for keys and values.

use raftbare_kit::kv::{Addresses, Client, Workload};
use raftbare_kit::wait::TIMEOUT;
use raftbare_kv::pairs::{Pairs, Write};
use raftbare_kv::protocol::encode;
use raftbare_server::internal::checksum::checksum;
use raftbare_server::internal::disk::SNAPSHOT_LOADED;
use raftbare_sim::random::Random;

use crate::program::Load;
use crate::service::State;

/// Number of pairs that are always there, and their bytes, so that a snapshot has several chunks.
const BALLAST: (usize, usize) = (20, 2_000);

impl State for Pairs {
    type Load = PairLoad<false>;
    const NAME: &str = "Service";
    const TEST: &str = "a_service_survives_random_faults";
    const LOADED: &str = SNAPSHOT_LOADED;

    fn probe() -> Option<Write> {
        let key = "probe".into();
        Some(Write::Delete { key })
    }

    fn checksum(&self) -> Option<u64> {
        Some(checksum(&encode(self)).into())
    }
}

/// With `IS_KV`, the clients use the protocol of the key-value server.
pub(crate) struct PairLoad<const IS_KV: bool> {
    addresses: Addresses,
    clients: Option<Workload>,
}

impl<const IS_KV: bool> Load for PairLoad<IS_KV> {
    async fn prepare(addresses: Addresses) -> Self {
        let mut client = Client::new(IS_KV, addresses.clone(), TIMEOUT);
        for number in 0..BALLAST.0 {
            let (key, value) = (format!("ballast {number}"), "x".repeat(BALLAST.1));
            let outcome = client.write(Write::Put { key, value }).await;
            outcome.expect("nothing is broken yet");
        }
        let clients = None;
        Self { addresses, clients }
    }

    fn start(&mut self, random: &mut Random) {
        self.clients = Some(Workload::start(IS_KV, &self.addresses, random));
    }

    fn counts(&self) -> String {
        self.clients.iter().map(Workload::counts).collect()
    }

    async fn end(self) -> String {
        let mut client = Client::new(IS_KV, self.addresses, TIMEOUT);
        self.clients.unwrap().end(&mut client).await
    }
}
