//! Three boards take turns at a pump: the one with the lock runs it, and another one takes over when that dies. See
//! `locks.rs` for the application.
//!
//! This runs the boards in one process, in simulated time:
//!
//! ```sh
//! cargo run -p raftbare-embedded --example board_locks
//! ```

extern crate alloc;

mod locks;
#[allow(dead_code, reason = "the tests use the rest")]
#[path = "../../tests/host/support/mod.rs"]
mod support;

use std::cell::Cell;
use std::rc::Rc;

use embassy_futures::join::join;
use embassy_time::Instant;
use locks::Locks;
use raftbare_embedded::Board;
use raftbare_embedded::service::{Config, Service};
use support::boards::{Boards, Parts};

struct Host;

impl Board for Host {}

/// The firmware of a board. On a real board, `locks` is a `static`.
async fn firmware(parts: Parts, runs: Rc<Cell<bool>>) {
    let locks = Service::<Locks>::new();
    let config = Config::new(parts.id, parts.seed).first_nodes(&[1, 2, 3]);
    let node = locks.run(config, parts.ports, parts.store, Host);
    let pump = locks::pump(&locks, parts.id, |is_on| runs.set(is_on));
    join(node, pump).await;
}

fn main() {
    let mut boards = Boards::new(3, 1);
    let pumps = [(); 3].map(|()| Rc::new(Cell::new(false)));
    for (id, pump) in (1..).zip(&pumps) {
        boards.power_on(id, |parts| Box::pin(firmware(parts, pump.clone())));
    }
    let mut runs = None;
    for second in 0..40 {
        if let Some(id) = runs.filter(|_| second == 10) {
            println!("{second:>6}.000  board {id} loses its power");
            boards.power_off(id);
            pumps[id - 1].set(false);
        }
        for _ in 0..1_000 {
            boards.run(1);
            let now = (1..=3).find(|id| pumps[id - 1].get());
            if now != runs {
                let time = Instant::now().as_millis();
                let seconds = time / 1_000;
                let ms = time % 1_000;
                match now {
                    Some(id) => println!("{seconds:>6}.{ms:03}  board {id} runs the pump"),
                    None => println!("{seconds:>6}.{ms:03}  the pump stands still"),
                }
                runs = now;
            }
        }
    }
}
