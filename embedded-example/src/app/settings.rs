//! The state machine: a table of limited size, which allocates its memory once.

use alloc::vec::Vec;
use core::fmt;
use core::hash::{BuildHasherDefault, Hasher};

use hashbrown::HashMap;

use super::command::{Command, Key, MAX_KEY, MAX_VALUE, Value};

/// Maximum number of settings.
pub const MAX_SETTINGS: usize = 28;
/// Maximum length of a snapshot in bytes.
pub const MAX_SNAPSHOT: usize = MAX_SETTINGS * (2 + MAX_KEY + MAX_VALUE);

/// The result of a command, which is the same at every node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// The key was added.
    Added,
    /// The value of the key was changed.
    Changed,
    /// The key was deleted.
    Deleted,
    /// There was no such key.
    Absent,
    /// There are too many keys: nothing has changed.
    Full,
    /// The command is invalid: nothing has changed.
    Unknown,
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Added => "added",
            Self::Changed => "changed",
            Self::Deleted => "deleted",
            Self::Absent => "there was no such key",
            Self::Full => "there are too many keys: `del` one first",
            Self::Unknown => "this version knows no such command",
        })
    }
}

/// All settings.
#[derive(Debug)]
pub struct Settings {
    table: HashMap<Key, Value, BuildHasherDefault<Fnv>>,
}

impl Default for Settings {
    fn default() -> Self {
        Self::new()
    }
}

impl Settings {
    /// Creates an empty table, and allocates its full size.
    #[must_use]
    pub fn new() -> Self {
        Self {
            table: HashMap::with_capacity_and_hasher(MAX_SETTINGS, BuildHasherDefault::default()),
        }
    }

    /// Applies an encoded command.
    pub fn apply(&mut self, command: &[u8]) -> Outcome {
        match Command::decode(command) {
            Some(Command::Put { key, value }) => self.put(key, value).unwrap_or(Outcome::Full),
            Some(Command::Delete { key }) => match self.table.remove(key) {
                Some(_) => Outcome::Deleted,
                None => Outcome::Absent,
            },
            None => Outcome::Unknown,
        }
    }

    /// The value of a key.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&str> {
        self.table.get(key).map(heapless::String::as_str)
    }

    /// The number of settings.
    #[must_use]
    pub fn len(&self) -> usize {
        self.table.len()
    }

    /// Returns whether there are no settings.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.table.is_empty()
    }

    /// Encodes all settings, in the order of their keys. Each key and each value has a length prefix of one byte.
    #[must_use]
    pub fn snapshot(&self) -> Vec<u8> {
        let len = |(key, value): (&Key, &Value)| 2 + key.len() + value.len();
        let mut bytes = Vec::with_capacity(self.table.iter().map(len).sum());
        // Sorting would take 3 kB of flash.
        let mut last = None;
        while let Some((key, value)) = self.next_after(last) {
            for part in [key.as_bytes(), value.as_bytes()] {
                bytes.push(u8::try_from(part.len()).unwrap_or(u8::MAX));
                bytes.extend_from_slice(part);
            }
            last = Some(key);
        }
        bytes
    }

    /// Replaces all settings by a snapshot. Returns `false`, and changes nothing, if the snapshot is invalid.
    pub fn load(&mut self, snapshot: &[u8]) -> bool {
        let mut new = Self::new();
        let mut rest = snapshot;
        while !rest.is_empty() {
            let (Some(key), Some(value)) = (take(&mut rest), take(&mut rest)) else {
                return false;
            };
            if new.put(key, value).is_none() {
                return false;
            }
        }
        *self = new;
        true
    }

    fn next_after(&self, last: Option<&Key>) -> Option<(&Key, &Value)> {
        let rest = self.table.iter().filter(|(key, _)| Some(*key) > last);
        rest.min_by_key(|(key, _)| *key)
    }

    fn put(&mut self, key: &str, value: &str) -> Option<Outcome> {
        let value = Value::try_from(value).ok()?;
        if let Some(slot) = self.table.get_mut(key) {
            *slot = value;
            return Some(Outcome::Changed);
        }
        if self.table.len() >= MAX_SETTINGS {
            return None;
        }
        self.table.insert(Key::try_from(key).ok()?, value);
        Some(Outcome::Added)
    }
}

/// Takes a length-prefixed string from the front of `rest`.
fn take<'a>(rest: &mut &'a [u8]) -> Option<&'a str> {
    let (&len, after) = rest.split_first()?;
    let (text, after) = after.split_at_checked(usize::from(len))?;
    *rest = after;
    str::from_utf8(text).ok()
}

/// FNV-1a: small and deterministic.
#[derive(Debug, Clone, Copy)]
struct Fnv(u64);

impl Default for Fnv {
    fn default() -> Self {
        Self(0xcbf2_9ce4_8422_2325)
    }
}

impl Hasher for Fnv {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        for &byte in bytes {
            self.0 = (self.0 ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        }
    }
}
