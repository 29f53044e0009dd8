//! A service whose state is a list of strings, with a task that watches it.

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::pin::pin;
use core::task::Poll;

use embassy_futures::poll_once;
use embassy_futures::select::select;
use qemu_small::{Machine, Program, elsewhere};
use raftbare_embedded::service::{Config, Error, Service};
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

use crate::{Chip, Firmware, HEARTBEAT_MS, POWER_CUT};

#[derive(Default, Clone, Serialize, Deserialize)]
struct Notes {
    /// Has a fixed length, so that a full state accepts each value.
    counter: [u8; 4],
    notes: Vec<String>,
}

#[derive(Serialize, Deserialize)]
enum Command {
    Add(String),
    /// The counter, and padding up to the maximum length of a command.
    Set([u8; 4], [u8; 32], [u8; 27]),
}

impl Command {
    fn set(counter: u32) -> Self {
        Self::Set(counter.to_le_bytes(), [0; _], [0; _])
    }
}

impl StateMachine for Notes {
    type Command = Command;
    type Answer = ();

    fn apply(&mut self, command: Command, _context: &Context) {
        match command {
            Command::Add(note) => self.notes.push(note),
            Command::Set(counter, ..) => self.counter = counter,
        }
    }
}

async fn run(service: Rc<Service<Notes>>, chip: Chip) {
    let config = Config::new(chip.0, 1).first_nodes(&[1, 2]);
    let config = config.timing(HEARTBEAT_MS, chip.election_ms());
    service.run(config, chip.ports(), chip.store(), chip).await
}

#[embassy_executor::task]
async fn node_1(service: Rc<Service<Notes>>) {
    let _watcher = service.watch();
    select(run(service.clone(), Chip(1)), POWER_CUT.wait()).await;
}

pub(crate) struct NotesFirmware {
    /// The service of node 1. Like a `static`, it is not on the heap of the chip.
    service: Rc<Service<Notes>>,
    note_len: usize,
    count: usize,
}

impl NotesFirmware {
    pub(crate) fn new(note_len: usize) -> Self {
        Self {
            service: elsewhere(Rc::default),
            note_len,
            count: 0,
        }
    }
}

impl Firmware for NotesFirmware {
    fn start(&mut self, machine: &mut Machine) {
        let task = node_1(self.service.clone()).expect("node 1 is off");
        machine.spawner().spawn(task);
        machine.replace_others(|| Vec::from([Box::pin(run(Rc::default(), Chip(2))) as Program]));
    }

    fn fill(&mut self, machine: &mut Machine) {
        loop {
            let add = Command::Add("x".repeat(self.note_len));
            match machine.wait(pin!(self.service.write(add))) {
                Ok(()) => self.count += 1,
                Err(error) => return assert_eq!(error, Error::StateTooLong),
            }
        }
    }

    fn write(&mut self, machine: &mut Machine, counter: u32) {
        let write = self.service.write(Command::set(counter));
        assert_eq!(machine.wait(pin!(write)), Ok(()));
    }

    fn submit(&mut self, machine: &mut Machine, counter: u32) -> bool {
        let mut write = pin!(self.service.write(Command::set(counter)));
        assert!(poll_once(write.as_mut()).is_pending());
        machine.run(2);
        poll_once(write) != Poll::Ready(Err(Error::Busy))
    }

    fn read(&mut self, machine: &mut Machine) -> u32 {
        let read = self
            .service
            .read(|state| (state.counter, state.notes.len()));
        let (counter, count) = machine.wait(pin!(read)).expect("the node has booted");
        assert_eq!(count, self.count);
        u32::from_le_bytes(counter)
    }

    fn release(&mut self) {
        self.service = elsewhere(Rc::default);
    }
}
