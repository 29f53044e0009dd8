//! [`RawService`]: a node with a state machine in JavaScript, its store and its clients.
//!
//! JavaScript is the event loop: it passes on packets and requests, calls [`RawService::turn`], and executes the items that
//! this returns. All times are in milliseconds since its start.

use alloc::vec::Vec;

use raftbare_service::engine::{ClientWrite, Engine, Error, RequestId};
use wasm_bindgen::prelude::wasm_bindgen;

use crate::buffer::Buffer;

mod bootstrap;
mod disk;
mod items;
mod jobs;
mod machine;
mod member;
mod membership;
mod packet;
mod single_voter;
mod start;
mod status;
mod versions;

use disk::Payload;
use machine::Machine;
use member::{Member, outcome};
use start::{Beginning, Rows, StartError};

/// A node that has not started, and then a running one. Methods of a running node do nothing before.
///
/// Bytes pass through a buffer, as with `RawNode`.
#[wasm_bindgen]
#[derive(Debug, Default)]
pub struct RawService {
    buffer: Buffer,
    rows: Rows,
    member: Option<Member>,
}

#[wasm_bindgen]
impl RawService {
    /// Makes a node without rows.
    #[wasm_bindgen(constructor)]
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Reserves space for an argument of `len` bytes, and returns its address.
    pub fn reserve(&mut self, len: usize) -> *mut u8 {
        self.buffer.reserve(len)
    }

    /// Takes the row in the buffer. The keys must rise.
    pub fn load(&mut self, key: f64) {
        self.rows.load(key as i64, self.buffer.argument());
    }

    /// Starts the node with the rows. The buffer has the first nodes, numbers rising, with eight bytes each. The version
    /// is 0 for a program without `needsVersion`.
    ///
    /// Without first nodes, the cluster is open: JavaScript decides who belongs to it. Then the node keeps the number
    /// that the store has, and gets `id` only with an empty one. If it `is_alone`, it makes itself the only member.
    ///
    /// Returns 0, or the number of the node to which the store belongs. -1: the store is damaged. -2: a newer version has
    /// written it.
    pub fn start(&mut self, id: f64, seed: u64, store: u64, version: u32, is_alone: bool) -> f64 {
        let rows = core::mem::take(&mut self.rows);
        let beginning = match numbers(self.buffer.argument()) {
            nodes if !nodes.is_empty() => Beginning::FirstNodes(nodes),
            _ if is_alone => Beginning::Alone,
            _ => Beginning::Open,
        };
        match Member::start(id as u64, rows, (seed, store), beginning, version) {
            Ok(member) => self.member = Some(member),
            Err(StartError::OtherNode(id)) => return id as f64,
            Err(StartError::Damaged) => return -1.0,
            Err(StartError::NewerFormat) => return -2.0,
        }
        0.0
    }

    /// Takes the packet in the buffer.
    pub fn receive(&mut self, now_ms: f64) {
        if let Some(member) = &mut self.member {
            member.receive(self.buffer.argument(), now_ms as u64);
        }
    }

    /// Does all that is due. The items follow in the buffer.
    pub fn turn(&mut self, now_ms: f64) -> *const u8 {
        self.result(|member, result| member.turn(now_ms as u64, result))
    }

    /// When [`turn`](Self::turn) must be called, if nothing happens before.
    #[must_use]
    pub fn deadline(&self, now_ms: f64) -> f64 {
        let member = self.member.as_ref();
        member.map_or(f64::INFINITY, |it| it.deadline(now_ms as u64) as f64)
    }

    /// Takes note that the changes of the last batch are stored.
    pub fn stored(&mut self) {
        self.member.iter_mut().for_each(Member::stored);
    }

    /// Takes the state in the buffer, which the last turn has asked for.
    pub fn save(&mut self) {
        if let Some(member) = &mut self.member {
            member.save(self.buffer.argument());
        }
    }

    /// Begins to write the command in the buffer, as soon as the version that it needs is agreed. Returns the number of
    /// the request, or minus an outcome.
    pub fn write(&mut self, needs: u32, now_ms: f64) -> f64 {
        let command = self.command(needs);
        self.request(|engine| engine.write(command, now_ms as u64))
    }

    /// As [`write`](Self::write), for a client that has a session of its own.
    pub fn write_for_client(
        &mut self,
        needs: u32,
        session: f64,
        number: f64,
        open_from: f64,
        now_ms: f64,
    ) -> f64 {
        let write = ClientWrite {
            session: session as u64,
            number: number as u64,
            open_from: open_from as u64,
            command: self.command(needs),
        };
        self.request(|engine| engine.write_for_client(write, now_ms as u64))
    }

    /// Begins a read, as [`write`](Self::write).
    pub fn read(&mut self, now_ms: f64) -> f64 {
        self.request(|engine| engine.read(now_ms as u64))
    }

    /// The data for managing an open cluster follows in the buffer.
    pub fn view(&mut self) -> *const u8 {
        self.result(|member, result| member.view(result))
    }

    /// Takes the next step towards the members in the buffer, with eight bytes each. This many of them come first, and vote.
    pub fn configure(&mut self, voters: usize) {
        let members = numbers(self.buffer.argument());
        if let (Some(member), Some((voters, copies))) =
            (&mut self.member, members.split_at_checked(voters))
        {
            member.configure(voters, copies);
        }
    }

    /// The status follows in the buffer.
    pub fn status(&mut self, now_ms: f64) -> *const u8 {
        self.result(|member, result| member.status(now_ms as u64, result))
    }

    /// Begins to stop.
    pub fn leave(&mut self, now_ms: f64) {
        if let Some(member) = &mut self.member {
            member.leave(now_ms as u64);
        }
    }

    /// The changes follow in the buffer that the store has not seen: whose it is, before the first turn, and the committed
    /// index, after the last one.
    pub fn unsaved(&mut self) -> *const u8 {
        self.result(Member::unsaved)
    }
}

impl RawService {
    fn result(&mut self, put: impl FnOnce(&mut Member, &mut Vec<u8>)) -> *const u8 {
        let member = &mut self.member;
        self.buffer.result(|result| {
            if let Some(member) = member {
                put(member, result);
            }
        })
    }

    /// Returns the command in the buffer, and notes the version that it needs.
    fn command(&self, needs: u32) -> Vec<u8> {
        if let Some(member) = &self.member {
            member.engine.machine().set_needs(needs);
        }
        self.buffer.argument().to_vec()
    }

    fn request(
        &mut self,
        begin: impl FnOnce(&mut Engine<Machine, Payload>) -> Result<RequestId, Error>,
    ) -> f64 {
        match self.member.as_mut().map(|it| it.request(begin)) {
            Some(Ok(number)) => number as f64,
            Some(Err(error)) => -(outcome(&error) as u8 as f64),
            None => 0.0,
        }
    }
}

/// Reads numbers of eight bytes each.
fn numbers(bytes: &[u8]) -> Vec<u64> {
    let (numbers, _) = bytes.as_chunks();
    numbers.iter().copied().map(u64::from_le_bytes).collect()
}
