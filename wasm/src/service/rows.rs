//! [`Rows`]: the contents of a store, and the state that is restored from them.

use alloc::vec::Vec;

use raftbare::NodeId;
use raftbare::replica::{Replica, ReplicaOptions, STATE_KEY, Stored};
use raftbare_service::driver::ReplicatedState;
use raftbare_service::engine::{Fault, Replicated};

use super::disk::{LogRange, Payload, key};
use super::machine::Machine;

/// The format version of the rows.
const FORMAT: u8 = 1;

/// Why a node cannot start from its store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StartError {
    /// A row is missing, or cannot be read.
    Damaged,
    /// A newer version of this package has written the store.
    NewerFormat,
    /// The store belongs to the node with this ID.
    OtherNode(u64),
}

/// How a node finds its cluster.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum StartMode {
    /// Static membership: these nodes, ascending, bootstrap the cluster together and stay its only members.
    FirstNodes(Vec<u64>),
    /// Dynamic membership: JavaScript discovers the cluster.
    Dynamic,
    /// Dynamic membership, and this node makes itself the only member.
    Alone,
}

/// The content of the identity row.
#[derive(Debug, Clone, Copy)]
struct Identity {
    node_id: u64,
    store_id: u64,
}

/// The rows of a store.
#[derive(Debug, Default)]
pub(super) struct Rows {
    identity: Option<Identity>,
    /// The stored commit index.
    pub(super) applied: u64,
    /// A version newer than the application's, if the log has finalized one up to the commit index.
    pub(super) newer_version: Option<u32>,
    /// Whether the restored state has a higher version than the snapshot.
    pub(super) is_upgraded: bool,
    pub(super) snapshot: Vec<u8>,
    pub(super) stored: Stored<Payload>,
    /// `None` if the log is empty.
    pub(super) log: Option<LogRange>,
    /// The first error that loading a row has met.
    error: Option<StartError>,
}

impl Rows {
    /// Loads the next row. Keys must be ascending.
    pub(super) fn load(&mut self, key: i64, bytes: &[u8]) {
        if let Err(error) = self.read(key, bytes) {
            self.error.get_or_insert(error);
        }
    }

    fn read(&mut self, key: i64, bytes: &[u8]) -> Result<(), StartError> {
        match key {
            key::IDENTITY => self.identity = Some(decode_identity(bytes)?),
            key::APPLIED => self.applied = decode_u64(bytes)?,
            key::SNAPSHOT => self.snapshot = bytes.to_vec(),
            _ => {
                let index = u64::try_from(key).map_err(|_| StartError::NewerFormat)?;
                let loaded = self.stored.load(index, bytes);
                loaded.map_err(|_| StartError::Damaged)?;
                if index != STATE_KEY {
                    let first = self.log.map_or(index, |log| log.first);
                    self.log = Some(LogRange { first, last: index });
                }
            }
        }
        Ok(())
    }

    /// Returns the ID of the node that owns the store.
    pub(super) fn owner(&self) -> Option<u64> {
        self.identity.map(|identity| identity.node_id)
    }

    /// Returns the store ID, or `None` if the store is empty.
    pub(super) fn store_id(&self, id: u64) -> Result<Option<u64>, StartError> {
        if let Some(error) = self.error {
            return Err(error);
        }
        match self.identity {
            Some(Identity { node_id, .. }) if node_id != id => Err(StartError::OtherNode(node_id)),
            // The first write to a store includes its identity.
            None if self.log.is_some() => Err(StartError::Damaged),
            identity => Ok(identity.map(|identity| identity.store_id)),
        }
    }

    /// Returns the stored replica, for reading its log, and the state with all commands that are known to be committed.
    /// Sets [`Stored::applied`] accordingly. Applying halts before data of a newer version.
    pub(super) fn restore(
        &mut self,
        id: u64,
        options: &ReplicaOptions,
        version: u32,
    ) -> Result<(Replica<Payload>, Replicated<Machine>), StartError> {
        let (stored, start) = (self.stored.clone(), self.stored.fitting_start());
        let replica = Replica::restart(NodeId::new(id), options.clone(), stored, start);
        let replica = replica.map_err(|_| StartError::Damaged)?;
        let mut state = Replicated::new(Machine::new(version));
        if let Some(snapshot) = replica.snapshot() {
            match state.load(&self.snapshot) {
                Ok(()) => self.stored.applied = snapshot.position().index,
                // The engine tries again in its first turn, and then halts apply.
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
                    self.newer_version = Some(version);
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

/// Encodes the identity row.
pub(super) fn encode_identity(id: u64, store: u64) -> Vec<u8> {
    let mut bytes = [FORMAT].to_vec();
    bytes.extend(id.to_le_bytes());
    bytes.extend(store.to_le_bytes());
    bytes
}

fn decode_identity(bytes: &[u8]) -> Result<Identity, StartError> {
    let (format, rest) = bytes.split_first().ok_or(StartError::Damaged)?;
    if *format != FORMAT {
        return Err(StartError::NewerFormat);
    }
    let (id, store) = rest
        .split_at_checked(size_of::<u64>())
        .ok_or(StartError::Damaged)?;
    Ok(Identity {
        node_id: decode_u64(id)?,
        store_id: decode_u64(store)?,
    })
}

fn decode_u64(bytes: &[u8]) -> Result<u64, StartError> {
    let bytes = bytes.try_into().map_err(|_| StartError::Damaged)?;
    Ok(u64::from_le_bytes(bytes))
}
