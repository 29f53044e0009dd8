//! [`PairLoad`]: the clients for keys and values.

use raftbare_kit::kv::{Addresses, Client, Workload};
use raftbare_kit::wait::TIMEOUT;
use raftbare_kv::pairs::{Pairs, Write};
use raftbare_server::Builder;
use raftbare_server::internal::checksum::checksum;
use raftbare_server::internal::disk::SNAPSHOT_LOADED;
use raftbare_sim::random::Random;

use crate::program::Load;
use crate::service::State;

/// Number of pairs that are always there, and their bytes, so that a snapshot has several chunks.
const BALLAST: (usize, usize) = (20, 2_000);

impl State for Pairs {
    type Load = PairLoad;
    const NAME: &str = "Service";
    const TEST: &str = "a_service_survives_random_faults";
    const LOADED: &str = SNAPSHOT_LOADED;

    fn configure(builder: Builder<Self>) -> Builder<Self> {
        builder.queries()
    }

    fn probe() -> Option<Write> {
        let key = "probe".into();
        Some(Write::Delete { key })
    }

    fn checksum(&self) -> Option<u64> {
        Some(checksum(&postcard::to_allocvec(self).unwrap()).into())
    }
}

pub(crate) struct PairLoad {
    addresses: Addresses,
    clients: Option<Workload>,
}

impl Load for PairLoad {
    async fn prepare(addresses: Addresses) -> Self {
        let mut client = Client::new(addresses.clone(), TIMEOUT);
        for number in 0..BALLAST.0 {
            let (key, value) = (format!("ballast {number}"), "x".repeat(BALLAST.1));
            let outcome = client.write(Write::Put { key, value }).await;
            outcome.expect("nothing is broken yet");
        }
        let clients = None;
        Self { addresses, clients }
    }

    fn start(&mut self, random: &mut Random) {
        let clients = self
            .clients
            .insert(Workload::start(&self.addresses, random));
        clients.fill_the_log(&self.addresses);
    }

    fn counts(&self) -> String {
        self.clients.iter().map(Workload::counts).collect()
    }

    async fn end(self) -> String {
        let mut client = Client::new(self.addresses, TIMEOUT);
        self.clients.unwrap().end(&mut client).await
    }
}
