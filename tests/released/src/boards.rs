//! Describes a flash image of the firmware.

use anyhow::Result;
use embassy_futures::block_on;
use raftbare::NodeId;
use raftbare::replica::{Batch, Replica, Snapshot};
use raftbare_embedded::app::{Command, Outcome, Payload, Settings};
use raftbare_embedded::node::OPTIONS;
use raftbare_embedded::store::{Layout, Store};

use crate::cluster::{Cluster, Service};
use crate::text;

#[allow(dead_code, reason = "only the example `write` programs and cuts")]
#[path = "../../../embedded-example/tests/host/support/nor.rs"]
pub(crate) mod nor;
use nor::Nor;

/// The layout on all boards. Only the address differs.
pub const LAYOUT: Layout = Layout {
    start: 0,
    sector_len: 4096,
    log_sectors: 4,
    snapshot_sectors: 1,
};

/// A flash with words of 1 byte, as on an RP2040, or of 4 bytes, as on an nRF52840 and in QEMU.
type Flash<const WORD: usize> = Nor<WORD, 4096>;

/// A node without a transport.
struct Board<const WORD: usize> {
    store: Store<Flash<WORD>>,
    settings: Settings,
    outcome: Option<Outcome>,
}

impl<const WORD: usize> Board<WORD> {
    fn read_snapshot(&mut self, snapshot: Option<&Snapshot>) -> Result<Vec<u8>> {
        let mut bytes = vec![0; snapshot.map_or(0, Snapshot::len).try_into()?];
        if snapshot.is_some() {
            block_on(self.store.read_snapshot(0, &mut bytes))?;
        }
        Ok(bytes)
    }

    fn table(&self) -> String {
        format!("  {}\n", text::bytes(&self.settings.snapshot()))
    }
}

impl<const WORD: usize> Service<Payload> for Board<WORD> {
    fn save(&mut self, batch: &Batch<Payload>) -> Result<()> {
        Ok(block_on(self.store.save(batch))?)
    }

    fn load(&mut self, snapshot: &Snapshot) -> Result<()> {
        let bytes = self.read_snapshot(Some(snapshot))?;
        anyhow::ensure!(self.settings.load(&bytes), "the snapshot is invalid");
        Ok(())
    }

    fn apply(&mut self, _: u64, payload: &Payload) -> Result<()> {
        self.outcome = Some(self.settings.apply(payload));
        Ok(())
    }
}

/// Describes the store in this flash image, then the progress of its node after a restart.
pub fn describe<const WORD: usize>(image: Vec<u8>, id: u64) -> Result<String> {
    let id = NodeId::new(id);
    let flash = Flash::<WORD>::holding(image);
    let mut store = Store::new(flash.clone(), LAYOUT);
    let stored = block_on(store.open(id, OPTIONS.limits))?;
    let board = Board {
        store,
        settings: Settings::new(),
        outcome: None,
    };
    let mut cluster = Cluster::restart(id, &OPTIONS, &stored, board)?;
    let snapshot = cluster.replica().snapshot().cloned();
    let snapshot = cluster.service.read_snapshot(snapshot.as_ref())?;
    let mut text = text::replica(cluster.replica(), &snapshot);

    cluster.elect()?;
    text += &format!(
        "settings when all of the log is applied\n{}",
        cluster.service.table()
    );

    let (key, value) = ("next", "1");
    let command = Command::Put { key, value }.encode().expect("it is short");
    cluster.commit(command)?;
    let outcome = cluster.service.outcome.map(|it| it.to_string());
    text += &format!("one more: {}\n", outcome.unwrap_or_default());

    drop(cluster);
    let stored = block_on(Store::new(flash, LAYOUT).open::<Payload>(id, OPTIONS.limits))?;
    let start = stored.fitting_start();
    let replica = Replica::restart(id, OPTIONS, stored, start)?;
    Ok(text + &text::last_commands(&replica, 1))
}
