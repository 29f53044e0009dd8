//! A board as the third voter of two servers. It stores its term, its vote and one position, but no data.
//!
//! The servers assign its node ID, so it has no configuration. They name it with `.witness(3, "/dev/ttyACM0")`.
//!
//! | LED | Meaning |
//! |---|---|
//! | on, with a short gap each second | two servers are connected |
//! | fast blinking | one server is connected |
//! | one short flash a second | no server is connected |
//! | two short flashes a second | the witness belongs to no cluster |
//! | slow blinking | the store cannot be used: `status` says why |
//!
//! At the console, `status` shows the term and the vote, and these fields:
//!
//! | Field | Meaning |
//! |---|---|
//! | `witness 3`, `witness free`, `witness stopped` | its node ID; it is in no cluster; its store is unusable, and the previous line says why |
//! | `last` | the newest log position that it has acknowledged |
//! | `alone` | the server that continues alone from that position |
//! | `servers` | the servers heard in the last 1.5 seconds |
//! | `records`, `erases`, `writes-left` | records saved, sectors erased, and positions left until the rated erase cycles |
//!
//! `format yes` erases the record and any data of other firmware. Remove the witness from its cluster first.
//!
//! This module may import `board`, `console`, `crash`, `log` and `store`.

mod console;
mod port;
mod voter;

use core::pin::pin;

use embassy_futures::join::{join, join_array, join5};
use embassy_time::Timer;
use embedded_io_async::{Read, Write};
use embedded_storage_async::nor_flash::NorFlash;

use crate::board::{Board, Feeder, Led};
use crate::crash::{Crash, back_off};
use crate::log::log;
use voter::Shared;

pub use crate::store::witness::{WitnessError, WitnessStore};

/// Runs a witness forever. Each port serves a server. So does the console, which also answers `status` and `format yes`.
///
/// A port that is unplugged, blocked or full of noise does not delay the others.
pub async fn run<const PORTS: usize, R: Read, W: Write>(
    ports: [(R, W); PORTS],
    console: (impl Read, impl Write),
    store: WitnessStore<impl NorFlash>,
    board: impl Board,
) {
    let shared = Shared::new(store);
    let led = Led::new(&board);
    log!(info, "the witness starts after {}", board.start_reason());
    let crash = Crash::of(&board);
    let opening = pin!(async {
        back_off(crash).await;
        shared.lock().await.open().await;
    });
    let watching = pin!(async {
        let mut feeder = Feeder::default();
        loop {
            // A flash that hangs keeps the lock, and the watchdog restarts the board.
            led.set(shared.lock().await.light());
            feeder.feed(&board).await;
            Timer::after_millis(100).await;
        }
    });
    let ports = pin!(join_array(ports.map(|port| port::serve(&shared, port))));
    let console = pin!(console::serve(&shared, console, &board));
    let rotating = pin!(shared.rotate_store());
    let blinking = pin!(led.run());
    join(opening, join5(ports, console, rotating, watching, blinking)).await;
}
