//! The traffic lights where two roads cross, on three boards. See `junction.rs` for the application.
//!
//! This runs the boards in one process, in simulated time. One board is partitioned for a while:
//!
//! ```sh
//! cargo run -p raftbare-embedded --example junction
//! ```

mod junction;
#[allow(dead_code, reason = "the tests use the rest")]
#[path = "../../tests/host/support/mod.rs"]
mod support;

use std::cell::Cell;
use std::rc::Rc;

use embassy_futures::join::join;
use embassy_time::Instant;
use junction::{Junction, Light};
use raftbare_embedded::Board;
use raftbare_embedded::service::{Config, Service};
use support::boards::{Boards, Parts};

struct Host;

impl Board for Host {
    fn watchdog_ms(&self) -> Option<u32> {
        Some(junction::WATCHDOG_MS)
    }
}

/// The firmware of a board. On a real board, `junction` is a `static`.
async fn firmware(parts: Parts, light: Rc<Cell<Light>>) {
    let junction = Service::<Junction>::new();
    let config = Config::new(parts.id, parts.seed).first_nodes(&[1, 2, 3]);
    let node = junction.run(config, parts.ports, parts.store, Host);
    // Boards 1 and 3 stand at road 0, board 2 at road 1.
    let road = u32::from(parts.id == 2);
    let lights = junction::run(&junction, parts.id, road, |color| light.set(color));
    join(node, lights).await;
}

fn main() {
    let mut boards = Boards::new(3, 1);
    let lights = [(); 3].map(|()| Rc::new(Cell::new(Light::Blinking)));
    for (id, light) in (1..).zip(&lights) {
        boards.power_on(id, |parts| Box::pin(firmware(parts, light.clone())));
    }
    println!("  time  board 1   board 2   board 3");
    let mut before = [Light::Blinking; 3];
    for second in 0..40 {
        if second == 16 || second == 24 {
            let is_cut = second == 16;
            let what = if is_cut { "cut" } else { "mended" };
            println!("{second:>6}  both wires of board 1 are {what}");
            boards.set_cut(1, 2, is_cut);
            boards.set_cut(1, 3, is_cut);
        }
        boards.run(1_000);
        let now = [0, 1, 2].map(|at: usize| lights[at].get());
        if now != before {
            let [one, two, three] = now.map(|light| format!("{light:?}"));
            let time = Instant::now().as_secs();
            println!("{time:>6}  {one:<8}  {two:<8}  {three}");
            before = now;
        }
    }
}
