//! A state machine whose `apply` can be edited, for the records by which servers and boards notice such an edit.

use std::collections::BTreeMap;

use anyhow::Result;
use embassy_time::Timer;
use raftbare_embedded::service::{Config, Service, Stop};
use raftbare_embedded::store::{Layout, Store};
use raftbare_embedded::{Board, Context, StateMachine};
use serde::{Deserialize, Serialize};

use crate::applications::{Flash, Nobody, simulate};
use crate::boards;

/// The amounts of each item, in the order of their deliveries.
pub type Amounts = BTreeMap<String, Vec<u64>>;

/// Adds `TO_STATE` to each amount that it keeps, and `TO_ANSWER` to each answer. The released code has run with zeros.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Stock<const TO_STATE: u64 = 0, const TO_ANSWER: u64 = 0>(pub Amounts);

#[derive(Debug, Serialize, Deserialize)]
pub enum Command {
    Deliver(String, u64),
    Discard(String),
}

impl<const TO_STATE: u64, const TO_ANSWER: u64> StateMachine for Stock<TO_STATE, TO_ANSWER> {
    type Command = Command;
    /// The number of items.
    type Answer = u64;

    fn apply(&mut self, command: Command, _: &Context) -> u64 {
        match command {
            Command::Deliver(item, amount) => {
                self.0.entry(item).or_default().push(amount + TO_STATE);
            }
            Command::Discard(item) => drop(self.0.remove(&item)),
        }
        self.0.len() as u64 + TO_ANSWER
    }
}

/// The commands in the released files.
#[must_use]
pub fn commands() -> [Command; 5] {
    let deliver = |item: &str, amount| Command::Deliver(item.into(), amount);
    [
        deliver("thé", 300),
        deliver("eggs", 6),
        deliver("milk", 1),
        deliver("thé", 2),
        Command::Discard("eggs".into()),
    ]
}

/// The state after [`commands`].
#[must_use]
pub fn amounts() -> Amounts {
    [("milk".into(), vec![1]), ("thé".into(), vec![300, 2])].into()
}

/// A store in the second sector, so that it has room to move.
pub const LAYOUT: Layout = Layout {
    start: 4_096,
    ..boards::LAYOUT
};

/// Returns an empty flash for [`LAYOUT`].
#[must_use]
pub fn erased() -> Vec<u8> {
    Flash::erased(LAYOUT.sectors() + 1).bytes()
}

struct Firmware(u32);

impl Board for Firmware {
    fn image_id(&self) -> Option<u32> {
        Some(self.0)
    }
}

/// Boots a single board with this image ID. Returns why it has stopped, or else the result of `work`.
pub fn boot<M: StateMachine, T>(
    image: &mut Vec<u8>,
    layout: Layout,
    image_id: u32,
    work: impl AsyncFnOnce(&Service<M>) -> Result<T>,
) -> Result<Result<T, Stop>> {
    let flash = Flash::holding(image.clone());
    let service = Service::new();
    let config = Config::new(1, image_id.into()).first_nodes(&[1]);
    let store = Store::new(flash.clone(), layout);
    let node = service.run_on(config, &Nobody, store, Firmware(image_id));
    let result = simulate(node, async {
        Timer::after_secs(5).await;
        match service.stopped() {
            Some(stop) => Ok(Err(stop)),
            None => work(&service).await.map(Ok),
        }
    });
    *image = flash.bytes();
    result
}

/// The IDs of the firmware images that have run on the released flash, oldest first.
pub const IMAGE_IDS: [u32; 2] = [0x1234_5678, 0x9abc_0def];
