//! Encodes the commands of clients, which are integers, as payloads.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt::Debug;

use raftbare::replica::Payload;

use crate::random::mix;

/// A payload that encodes a command. Equal commands have equal payloads.
pub trait Command: Payload + Debug {
    /// The payload of this command.
    fn of(command: u64) -> Self;

    /// Decodes a command. Returns `None` if the bytes are not a valid command.
    fn read(bytes: &[u8]) -> Option<u64> {
        let (number, _) = bytes.split_first_chunk()?;
        let command = u64::from_le_bytes(*number);
        (Self::of(command).as_ref() == bytes).then_some(command)
    }
}

/// Payloads of a fixed length.
impl Command for [u8; 8] {
    fn of(command: u64) -> Self {
        command.to_le_bytes()
    }
}

/// Payloads of 8 to 263 bytes.
impl Command for Box<[u8]> {
    fn of(command: u64) -> Self {
        let mut bytes = command.to_le_bytes().to_vec();
        bytes.resize(8 + mix(command) as usize % 256, command as u8);
        bytes.into()
    }
}

/// Payloads of 8 to 11 bytes.
impl Command for Vec<u8> {
    fn of(command: u64) -> Self {
        let mut bytes = command.to_le_bytes().to_vec();
        bytes.resize(8 + command as usize % 4, command as u8);
        bytes
    }
}
