//! The settings firmware, driven through its console.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt::{self, Write as _};
use core::pin::pin;

use embassy_futures::select::select;
use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use embassy_sync::pipe::Pipe;
use qemu_small::{Machine, Program};
use raftbare::NodeId;
use raftbare_embedded::app::{MAX_KEY, MAX_SETTINGS, MAX_VALUE};
use raftbare_embedded::console::MAX_ANSWER;
use raftbare_embedded::node::{self, Config, Timing};

use crate::{Chip, Firmware, HEARTBEAT_MS, POWER_CUT};

/// The console takes the next request after this time, even without a commit.
const ANSWER_MS: u32 = 6;

type Line = heapless::String<MAX_ANSWER>;

/// The input and the output of each console.
static CONSOLES: [[Pipe<CriticalSectionRawMutex, 1024>; 2]; 2] =
    [const { [const { Pipe::new() }; 2] }; 2];

async fn run(chip: Chip) {
    let config = Config {
        id: NodeId::new(chip.0.into()),
        seed: 1,
        timing: Timing {
            heartbeat_ms: HEARTBEAT_MS,
            election_ms: (chip.election_ms(), 2 * chip.election_ms()),
            answer_ms: ANSWER_MS.into(),
        },
    };
    let [input, output] = &CONSOLES[usize::from(chip.0) - 1];
    node::run(config, chip.ports(), (input, output), chip.store(), chip).await;
}

#[embassy_executor::task]
async fn node_1() {
    select(run(Chip(1)), POWER_CUT.wait()).await;
}

fn send(id: usize, request: fmt::Arguments<'_>) {
    let mut line = Line::new();
    writeln!(line, "{request}").expect("the request fits");
    let input = &CONSOLES[id - 1][0];
    embassy_futures::block_on(input.write_all(line.as_bytes()));
}

/// Repeats a request at node 1 until it succeeds. Returns the response.
fn ask(machine: &mut Machine, request: fmt::Arguments<'_>) -> Line {
    let mut line = Line::new();
    for _ in 0..100 {
        send(1, request);
        line = machine.wait(pin!(response()));
        if line.starts_with("ok ") {
            return line;
        }
        machine.run(10);
    }
    panic!("`{request}` fails: {line}");
}

async fn response() -> Line {
    let mut line = Line::new();
    let mut byte = [0];
    loop {
        CONSOLES[0][1].read(&mut byte).await;
        match byte {
            [b'\n'] if line.starts_with("ok ") || line.starts_with("error ") => return line,
            [b'\n'] => line.clear(),
            [byte] => drop(line.push(byte.into())),
        }
    }
}

/// A command of the maximum length, with a key and a value.
struct Put(usize, u32);

impl fmt::Display for Put {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "put {:0MAX_KEY$} {:0MAX_VALUE$}", self.0, self.1)
    }
}

pub(crate) struct SettingsFirmware;

impl Firmware for SettingsFirmware {
    fn start(&mut self, machine: &mut Machine) {
        machine.spawner().spawn(node_1().expect("node 1 is off"));
        machine.replace_others(|| Vec::from([Box::pin(run(Chip(2))) as Program]));
        ask(machine, format_args!("echo off"));
    }

    fn fill(&mut self, machine: &mut Machine) {
        machine.run(10);
        send(2, format_args!("format"));
        ask(machine, format_args!("format 1 2"));
        for key in 0..MAX_SETTINGS {
            ask(machine, format_args!("{}", Put(key, 0)));
        }
    }

    fn write(&mut self, machine: &mut Machine, counter: u32) {
        ask(machine, format_args!("{}", Put(0, counter)));
    }

    fn submit(&mut self, machine: &mut Machine, counter: u32) -> bool {
        send(1, format_args!("{}", Put(0, counter)));
        machine.run(ANSWER_MS + 1);
        true
    }

    fn read(&mut self, machine: &mut Machine) -> u32 {
        let response = ask(machine, format_args!("get {:0MAX_KEY$}", 0));
        let status = ask(machine, format_args!("status"));
        let mut words = status
            .split([' ', '/'])
            .skip_while(|word| *word != "settings");
        assert_eq!(words.nth(1).map(str::parse), Some(Ok(MAX_SETTINGS)));
        let value = response
            .split(' ')
            .nth(3)
            .and_then(|word| word.parse().ok());
        value.expect("the response has a value")
    }

    fn release(&mut self) {
        CONSOLES.as_flattened().iter().for_each(Pipe::clear);
    }
}
