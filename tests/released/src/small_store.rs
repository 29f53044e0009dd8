//! Describes a flash image of the smallest store, whose snapshot has sessions beside a full state.

use anyhow::Result;
use raftbare_embedded::service::{Config, Service};
use raftbare_embedded::store::{Layout, Store};
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

use crate::applications::{Bare, Flash, Nobody, simulate};
use crate::boards;

const LAYOUT: Layout = Layout {
    log_sectors: 2,
    ..boards::LAYOUT
};

/// More writes than a log holds.
const WRITES: u64 = 120;

#[derive(Default, Serialize, Deserialize)]
struct Bytes(Vec<u8>);

impl StateMachine for Bytes {
    /// The number of bytes to append.
    type Command = u32;
    /// The length and the sum.
    type Answer = (usize, u64);

    fn apply(&mut self, count: u32, _: &Context) -> (usize, u64) {
        self.0.extend((0..count).map(|number| number as u8));
        (self.0.len(), self.0.iter().copied().map(u64::from).sum())
    }
}

/// Boots the board, which opens another session, and appends `count` bytes.
fn append(flash: &Flash, seed: u64, count: u32) -> Result<(usize, u64)> {
    let service = Service::<Bytes>::new();
    let store = Store::new(flash.clone(), LAYOUT);
    let node = service.run_on(Config::new(1, seed).first_nodes(&[1]), &Nobody, store, Bare);
    simulate(node, async { Ok(service.write(count).await?) })
}

/// Returns an image whose state alone is as long as the layout plans for a snapshot.
pub fn filled() -> Result<Vec<u8>> {
    let flash = Flash::erased(LAYOUT.sectors());
    // The length takes two bytes.
    append(&flash, 0, LAYOUT.max_snapshot() - 2)?;
    for seed in 1..WRITES {
        append(&flash, seed, 0)?;
    }
    Ok(flash.bytes())
}

/// Describes the state in this image, after enough boots and writes for another snapshot.
pub fn describe(image: Vec<u8>) -> Result<String> {
    let flash = Flash::holding(image);
    for seed in WRITES..2 * WRITES {
        append(&flash, seed, 0)?;
    }
    let (len, sum) = append(&flash, 2 * WRITES, 0)?;
    Ok(format!("{len} bytes with the sum {sum}\n"))
}
