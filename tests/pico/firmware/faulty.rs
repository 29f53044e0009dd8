//! An application with faults, for the files in `scripts`. A pin that is low sends its command, or crashes the task.
//! GP16 switches a bug on.
#![no_std]
#![no_main]

extern crate alloc;

use alloc::string::String;
use alloc::vec::Vec;
use core::hint::black_box;
use core::sync::atomic::{AtomicBool, Ordering::Relaxed};

use board_usb::{UsbRx, UsbTx};
use embassy_executor::Spawner;
use embassy_futures::join::join5;
use embassy_rp::gpio::{Input, Level, Output, Pull};
use embassy_time::Timer;
use pico::Pico;
use raftbare_embedded::service::{Config, Error, Service};
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

static HAS_BUG: AtomicBool = AtomicBool::new(false);
static NOTES: Service<Notes> = Service::new();

#[derive(Default, Clone, Serialize, Deserialize)]
struct Notes(Vec<String>);

#[derive(Debug, Clone, Serialize, Deserialize)]
enum Command {
    Add(String),
    Clear,
    Poison,
    Flood,
    Overwrite(String),
}

impl StateMachine for Notes {
    type Command = Command;
    type Answer = ();

    fn apply(&mut self, command: Command, _context: &Context) {
        match command {
            Command::Add(note) => self.0.push(note),
            Command::Clear => self.0 = Vec::new(),
            Command::Poison => assert!(!HAS_BUG.load(Relaxed)),
            Command::Flood => self.0.push("x".repeat(100_000)),
            Command::Overwrite(note) => self.0[0] = note,
        }
    }
}

fn recurse(depth: u32) -> u32 {
    match depth {
        0 => 0,
        _ => black_box(recurse(depth - 1)),
    }
}

#[inline(never)]
fn take_huge_frame() {
    black_box(&mut [0_u8; 220_000]);
}

#[embassy_executor::main]
async fn main(_spawner: Spawner) {
    let pico = Pico::take().await;
    let (config, pins) = (Config::new(pico.id, pico.seed), pico.pins);
    HAS_BUG.store(Input::new(pins.gp16, Pull::Up).is_low(), Relaxed);
    let node = NOTES.run(
        config.first_nodes(&[1, 2, 3]),
        pico.ports,
        pico.store,
        pico.rest,
    );
    let buttons = [
        (
            Input::new(pins.gp10, Pull::Up),
            Command::Add("x".repeat(60)),
        ),
        (Input::new(pins.gp11, Pull::Up), Command::Add("x".into())),
        (Input::new(pins.gp12, Pull::Up), Command::Clear),
        (Input::new(pins.gp13, Pull::Up), Command::Poison),
        (Input::new(pins.gp14, Pull::Up), Command::Flood),
        (
            Input::new(pins.gp21, Pull::Up),
            Command::Overwrite("y".repeat(60)),
        ),
    ];
    let crashes: [(_, fn()); 3] = [
        (Input::new(pins.gp18, Pull::Up), || panic!()),
        (Input::new(pins.gp19, Pull::Up), || _ = recurse(u32::MAX)),
        (Input::new(pins.gp20, Pull::Up), take_huge_frame),
    ];
    let mut is_full = Output::new(pins.gp17, Level::Low);
    let write = async {
        loop {
            for (_, command) in buttons.iter().filter(|(pin, _)| pin.is_low()) {
                let answer = NOTES.write(command.clone()).await;
                is_full.set_level((answer == Err(Error::StateTooLong)).into());
            }
            Timer::after_millis(20).await;
            for (_, crash) in crashes.iter().filter(|(pin, _)| pin.is_low()) {
                crash();
            }
        }
    };
    let (mut has_notes, mut watcher) = (Output::new(pins.gp15, Level::Low), NOTES.watch());
    let show = async {
        loop {
            let view = watcher.changed().await;
            has_notes.set_level(view.current().is_some_and(|it| !it.0.is_empty()).into());
        }
    };
    let usb = board_usb::serve(pico.usb, pico.id.into());
    join5(node, write, show, usb, NOTES.console(UsbRx, UsbTx)).await;
}
