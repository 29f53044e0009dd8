//! The demo node: replicates the table of settings, and serves its console.
//!
//! For an application of your own, see [`service`](crate::service).
//!
//! This module may import every other module of this crate except `service` and `witness`.

mod config;
mod event_loop;
mod events;
mod pending;
mod requests;
mod state;
mod status;

use core::pin::pin;

use embassy_futures::join::{join, join4};
use embedded_io_async::{Read, Write};
use embedded_storage_async::nor_flash::NorFlash;

use crate::board::Lamp;
use crate::console::Console;
use crate::crash::Crash;
use crate::flash::Jobs;
use crate::link::{Link, first_number};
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
    let link = Link::<PORTS>::new(config.address(), first_number(config.seed));
    let lines = Console::new();
    let crash = Crash::of(&board);
    if let Some(crash) = crash {
        lines.say(format_args!("{crash}"));
    }
    let jobs = Jobs::new();
    let light = Lamp::new(&board);
    let mut event_loop = EventLoop::new(&config, &link, &lines, &jobs, &light, &board);
    let (reader, writer) = console;
    // Pinned here, so that the futures are not moved: each move would put another copy on the stack.
    let wires = pin!(link.carry(ports));
    let lines = pin!(join(lines.read_from(reader), lines.write_to(writer)));
    let flash = pin!(jobs.work(config.id, store, crash));
    let shining = pin!(light.shine());
    let turns = pin!(event_loop.run());
    join4(wires, lines, join(flash, shining), turns).await;
}
