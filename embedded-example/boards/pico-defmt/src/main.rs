//! Three Picos count the presses of their buttons at GP14. `cargo run --release` flashes the board at the debug probe, and
//! shows its log.
#![no_std]
#![no_main]

use defmt_rtt as _;
use embassy_executor::Spawner;
use embassy_futures::join::join;
use embassy_rp::gpio::{Input, Pull};
use embassy_time::{Duration, Instant, block_for, with_timeout};
use pico::Pico;
use raftbare_embedded::service::{Config, Service};
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

defmt::timestamp!("{=u64:ms}", Instant::now().as_millis());

#[derive(Default, Serialize, Deserialize)]
struct Presses(u32);

impl StateMachine for Presses {
    type Command = ();
    type Answer = u32;

    fn apply(&mut self, (): (), _context: &Context) -> u32 {
        self.0 = self.0.wrapping_add(1);
        self.0
    }
}

static PRESSES: Service<Presses> = Service::new();

/// Waits for the next press. A contact bounces, so the button must first stay released for 50 ms.
async fn wait_for_press(button: &mut Input<'_>) {
    const SETTLE: Duration = Duration::from_millis(50);
    while with_timeout(SETTLE, button.wait_for_low()).await.is_ok() {
        button.wait_for_high().await;
    }
    while button.is_high() {
        button.wait_for_low().await;
        // Let a spike pass. With `await`, a flash erase could delay the second look until a press is over.
        block_for(Duration::from_millis(1));
    }
}

#[embassy_executor::main]
async fn main(_spawner: Spawner) {
    let pico = Pico::take().await;
    let config = Config::new(pico.id, pico.seed).first_nodes(&[1, 2, 3]);
    let node = PRESSES.run(config, pico.ports, pico.store, pico.rest);
    let mut button = Input::new(pico.pins.gp14, Pull::Up);
    let count = async {
        loop {
            wait_for_press(&mut button).await;
            match PRESSES.write(()).await {
                Ok(presses) => defmt::info!("press {}: {}", presses, PRESSES.status()),
                Err(error) => defmt::warn!("the press may not count: {}", error),
            }
        }
    };
    join(node, count).await;
}
