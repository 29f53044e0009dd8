//! The demo node: replicates the table of settings, and serves its console.
//!
//! For an application of your own, see [`service`](crate::service).
//!
//! This module may import every other module of this crate except `service` and `witness`.

mod advice;
mod bootstrap;
mod config;
mod event_loop;
mod events;
mod pending;
mod requests;
mod state;
mod status;

use core::pin::pin;

use embassy_futures::join::{join, join3, join4};
use embedded_io_async::{Read, Write};
use embedded_storage_async::nor_flash::NorFlash;

use crate::board::Led;
use crate::console::Console;
use crate::crash::Crash;
use crate::flash::Jobs;
use crate::link::{Link, initial_seq};
use crate::log::log;
use crate::store::Store;

pub use crate::board::{Board, Light};
pub use crate::options::OPTIONS;
pub use config::{Config, Timing};

use event_loop::EventLoop;

/// Runs a node forever: on these ports, with this console, store and board.
///
/// This is a single future for one task. Its memory is 18 kB for four ports, plus the heap, which is limited by
/// [`OPTIONS`].
pub async fn run<const PORTS: usize, R: Read, W: Write>(
    config: Config,
    ports: [(R, W); PORTS],
    console: (impl Read, impl Write),
    store: Store<impl NorFlash>,
    board: impl Board,
) {
    let link = Link::<PORTS>::new(config.address(), initial_seq(config.seed));
    let (reader, writer) = console;
    let console = Console::new();
    log!(
        info,
        "node {} starts after {}",
        config.id,
        board.start_reason()
    );
    let crash = Crash::of(&board);
    if let Some(crash) = crash {
        console.say(format_args!("{crash}"));
    }
    let jobs = Jobs::new();
    let led = Led::new(&board);
    let mut event_loop = EventLoop::new(&config, &link, &console, &jobs, &led, &board);
    // Pinned here, so that the futures are not moved: each move would put another copy on the stack.
    let links = pin!(link.run(ports));
    let console = pin!(join(console.read_from(reader), console.write_to(writer)));
    let flash = pin!(jobs.run(config.id, store, crash));
    let blinking = pin!(led.run());
    let hellos = pin!(link.monitor(|| {}));
    let turns = pin!(event_loop.run());
    join4(links, console, join3(flash, blinking, hellos), turns).await;
}
