//! [`Shelf`]: a state machine with four collections, of which a test fills one.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::str::FromStr;

use raftbare_embedded::service::{Presence, Roll};
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

/// A command with an item of this length is nearly as long as a command may be.
const ITEM_LEN: usize = 60;

/// A new count takes one byte, and a raised count two.
const COUNT_STEP: u32 = 100;

#[derive(Default, Clone, Serialize, Deserialize)]
pub(crate) struct Shelf {
    list: Vec<String>,
    map: BTreeMap<u16, String>,
    bytes: Vec<u8>,
    counts: BTreeMap<String, u32>,
    pub(crate) boards: Presence,
    /// Takes more of the heap than an item, while a board is absent.
    alarm: Option<String>,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Collection {
    List,
    Map,
    Bytes,
    /// Short names with numbers. These take the most heap for each byte of a snapshot.
    Counts,
}

impl FromStr for Collection {
    type Err = ();

    fn from_str(name: &str) -> Result<Self, ()> {
        match name {
            "list" => Ok(Self::List),
            "map" => Ok(Self::Map),
            "bytes" => Ok(Self::Bytes),
            "counts" => Ok(Self::Counts),
            _ => Err(()),
        }
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Command {
    Push(Collection, String),
    /// Replaces the item at an index by another of the same length, or raises a count.
    Overwrite(Collection, u8, String),
    Clear,
    Roll(Roll),
}

/// Returns an item that differs from the item with the previous number.
pub(crate) fn item(number: usize) -> String {
    ["x", "y"][number % 2].repeat(ITEM_LEN)
}

impl StateMachine for Shelf {
    type Command = Command;
    /// The number of items after the command.
    type Answer = usize;

    fn apply(&mut self, command: Command, context: &Context) -> usize {
        match command {
            Command::Push(Collection::List, item) => self.list.push(item),
            Command::Push(Collection::Map, item) => {
                self.map.insert(self.map.len() as u16, item);
            }
            Command::Push(Collection::Bytes, item) => self.bytes.extend(item.as_bytes()),
            Command::Push(Collection::Counts, _) => {
                let name = format!("item {}", self.counts.len());
                self.counts.insert(name, COUNT_STEP);
            }
            Command::Overwrite(Collection::List, index, item) => {
                self.list[usize::from(index)] = item;
            }
            Command::Overwrite(Collection::Map, index, item) => {
                self.map.insert(index.into(), item);
            }
            Command::Overwrite(Collection::Bytes, index, item) => {
                let start = usize::from(index) * ITEM_LEN;
                self.bytes[start..][..ITEM_LEN].copy_from_slice(item.as_bytes());
            }
            Command::Overwrite(Collection::Counts, index, _) => {
                let count = self.counts.values_mut().nth(index.into());
                *count.expect("the item exists") += COUNT_STEP;
            }
            Command::Clear => *self = Self::default(),
            Command::Roll(roll) => {
                self.boards.apply(roll, context);
                self.alarm = self.boards.absent().next().map(|_| item(0).repeat(4));
            }
        }
        self.list.len() + self.map.len() + self.bytes.len() / ITEM_LEN + self.counts.len()
    }
}
