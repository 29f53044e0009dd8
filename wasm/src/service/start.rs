//! [`Rows`]: what a store holds, and the state that follows from it.

use alloc::vec::Vec;

use raftbare::NodeId;
use raftbare::replica::{Replica, ReplicaOptions, STATE_KEY, Stored};
use raftbare_service::driver::ReplicatedState;
use raftbare_service::engine::{Fault, Replicated};

use super::disk::{Payload, key};
use super::machine::Machine;

/// The version of the rows.
const FORMAT: u8 = 1;

/// Why a node cannot start from its store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StartError {
    /// A row is missing, or cannot be read.
    Damaged,
    /// A newer version of this package has written it.
    NewerFormat,
    /// It belongs to this node.
    OtherNode(u64),
}

/// How a node finds its cluster.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Beginning {
    /// These nodes begin it together, numbers rising. They are its members forever.
    FirstNodes(Vec<u64>),
    /// JavaScript finds it.
    Open,
    /// It is open, and this node makes itself its only member.
    Alone,
}

/// The rows of a store.
#[derive(Debug, Default)]
pub(super) struct Rows {
    /// The number of the node, and the identity of the store.
    about: Option<(u64, u64)>,
    /// The index up to which the log is known to be committed.
    pub(super) applied: u64,
    /// A version above that of the program, on which the log has agreed up to that index.
    pub(super) newer: Option<u32>,
    /// The state has a higher version than the snapshot.
    pub(super) is_upgraded: bool,
    pub(super) snapshot: Vec<u8>,
    pub(super) stored: Stored<Payload>,
    /// The first and the last index of the log.
    pub(super) log: Option<(u64, u64)>,
    error: Option<StartError>,
}

impl Rows {
    /// Takes the next row, in the order of the keys.
    pub(super) fn load(&mut self, key: i64, bytes: &[u8]) {
        if let Err(error) = self.read(key, bytes) {
            self.error.get_or_insert(error);
        }
    }

    fn read(&mut self, key: i64, bytes: &[u8]) -> Result<(), StartError> {
        match key {
            key::ABOUT => self.about = Some(decode_about(bytes)?),
            key::APPLIED => self.applied = number(bytes)?,
            key::SNAPSHOT => self.snapshot = bytes.to_vec(),
            _ => {
                let index = u64::try_from(key).map_err(|_| StartError::NewerFormat)?;
                let loaded = self.stored.load(index, bytes);
                loaded.map_err(|_| StartError::Damaged)?;
                if index != STATE_KEY {
                    let first = self.log.map_or(index, |it| it.0);
                    self.log = Some((first, index));
                }
            }
        }
        Ok(())
    }

    /// Returns the number of the node to which the store belongs.
    pub(super) fn owner(&self) -> Option<u64> {
        self.about.map(|it| it.0)
    }

    /// Returns the identity of the store. `None`: it is empty.
    pub(super) fn identity(&self, id: u64) -> Result<Option<u64>, StartError> {
        self.error.map_or(Ok(()), Err)?;
        match self.about {
            Some((owner, _)) if owner != id => Err(StartError::OtherNode(owner)),
            None if self.log.is_some() => Err(StartError::Damaged),
            about => Ok(about.map(|it| it.1)),
        }
    }

    /// Returns the replica as it was, to read its log, and the state with all commands that are known to be committed. Sets
    /// [`Stored::applied`] accordingly. The state ends before data of a newer program.
    pub(super) fn restore(
        &mut self,
        id: u64,
        options: &ReplicaOptions,
        version: u32,
    ) -> Result<(Replica<Payload>, Replicated<Machine>), StartError> {
        let stored = self.stored.clone();
        let replica = Replica::restart(NodeId::new(id), options.clone(), stored);
        let replica = replica.map_err(|_| StartError::Damaged)?;
        let mut state = Replicated::new(Machine::new(version));
        if let Some(snapshot) = replica.snapshot() {
            match state.load(&self.snapshot) {
                Ok(()) => self.stored.applied = snapshot.position().index,
                // The engine tries again in its first turn, and stalls.
                Err(Fault::Newer(_)) => return Ok((replica, state)),
                Err(_) => return Err(StartError::Damaged),
            }
        }
        let saved_version = state.version();
        for (position, _) in replica.node().log().entries().iter_with_positions() {
            if position.index.get() > self.applied {
                break;
            }
            if let Some(payload) = replica.payload(position) {
                let applied = state.apply(position.index.get(), payload);
                if let Err(Fault::Newer(version)) = applied {
                    self.newer = Some(version);
                    break;
                }
                applied.map_err(|_| StartError::Damaged)?;
            }
            self.stored.applied = position.index;
        }
        self.is_upgraded = state.version() > saved_version;
        Ok((replica, state))
    }
}

/// Returns the row that says whose store this is.
pub(super) fn encode_about(id: u64, store: u64) -> Vec<u8> {
    let mut bytes = [FORMAT].to_vec();
    bytes.extend(id.to_le_bytes());
    bytes.extend(store.to_le_bytes());
    bytes
}

fn decode_about(bytes: &[u8]) -> Result<(u64, u64), StartError> {
    let (format, rest) = bytes.split_first().ok_or(StartError::Damaged)?;
    if *format != FORMAT {
        return Err(StartError::NewerFormat);
    }
    let (id, store) = rest.split_at_checked(8).ok_or(StartError::Damaged)?;
    Ok((number(id)?, number(store)?))
}

fn number(bytes: &[u8]) -> Result<u64, StartError> {
    let bytes = bytes.try_into().map_err(|_| StartError::Damaged)?;
    Ok(u64::from_le_bytes(bytes))
}
