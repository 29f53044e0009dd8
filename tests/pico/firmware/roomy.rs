//! Fills a state that is too large for the default heap, when GP10 goes low. GP15 is high when the state is complete.
//! Each boot begins with a check of the spare heap.
#![no_std]
#![no_main]

extern crate alloc;

mod spare;

use alloc::string::String;
use alloc::vec::Vec;

use embassy_executor::Spawner;
use embassy_futures::join::join3;
use embassy_rp::gpio::{Input, Level, Output, Pull};
use pico::Pico;
use raftbare_embedded::service::{Config, Service};
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

/// The default heap is full at about 240 names.
const NAMES: usize = 400;

static GUESTS: Service<Guests> = Service::new();

#[derive(Default, Clone, Serialize, Deserialize)]
struct Guests(Vec<String>);

impl StateMachine for Guests {
    /// The new number of names.
    type Command = usize;
    type Answer = ();

    fn apply(&mut self, count: usize, _context: &Context) {
        self.0.resize(count, "12345678".into());
    }
}

#[embassy_executor::main]
async fn main(_spawner: Spawner) {
    let (pico, _) = Pico::take_with_heap::<8_000>(pico::heap!(128 * 1024)).await;
    spare::check(&pico.rest);
    let config = Config::new(pico.id, pico.seed).first_nodes(&[1, 2, 3]);
    let node = GUESTS.run(config, pico.ports, pico.store, pico.rest);
    let mut button = Input::new(pico.pins.gp10, Pull::Up);
    let fill = async {
        button.wait_for_low().await;
        for count in (0..=NAMES).step_by(40) {
            // A write that is rejected leaves GP15 low.
            let _ = GUESTS.write(count).await;
        }
    };
    let mut is_complete = Output::new(pico.pins.gp15, Level::Low);
    let show = async {
        let mut watcher = GUESTS.watch();
        loop {
            let view = watcher.changed().await;
            is_complete.set_level(view.current().is_some_and(|it| it.0.len() == NAMES).into());
        }
    };
    join3(node, fill, show).await;
}
