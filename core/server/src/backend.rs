//! [`Keeper`]: the part of a node that depends on where the state is: in memory, or in a database.

pub(crate) mod memory;
#[cfg(feature = "sqlite")]
pub mod sqlite;
pub(crate) mod state_transfer;

use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};

use raftbare::LogPosition;
use raftbare::replica::{NewSnapshot, Snapshot};
use raftbare_service::engine::Engine;

use crate::inbox::{Export, Input, Then};
use crate::net::peers::Peers;
use crate::storage::disk::{Disk, Payload};
use crate::{Problem, Stop};

/// Does all work on a state that can take long. Its methods run on the thread of the node, and do not wait for that work.
pub(crate) trait Keeper<M> {
    /// Returns whether the engine can have this frame of another node now.
    fn admits(&mut self, _engine: &Engine<M, Payload>, _frame: &[u8]) -> bool {
        true
    }

    fn before_turn(&mut self, engine: &mut Engine<M, Payload>, now_ms: u64) -> Result<(), Stop>;

    fn after_turn(&mut self, engine: &Engine<M, Payload>, now_ms: u64) -> Result<(), Stop>;

    /// Ends a call on another thread, with a state that is as new as that of the node.
    fn show(&mut self, engine: &Engine<M, Payload>, then: Then<M>);

    /// Makes a snapshot of the present state.
    fn save(&mut self, engine: &mut Engine<M, Payload>, new: NewSnapshot);

    /// Gets a state that has all entries of the stored snapshot.
    fn load(&mut self, engine: &Engine<M, Payload>, snapshot: Snapshot, disk: &Disk);

    /// Gives out the present state, whose last entry has this position.
    fn export(&mut self, engine: &Engine<M, Payload>, end: LogPosition, export: Export);

    fn add_problems(&self, _problems: &mut Vec<Problem>) {}

    /// Ends the work, after the last turn.
    fn close(&mut self, _engine: &mut Engine<M, Payload>) {}
}

/// Starts a keeper, before the first turn.
pub(crate) type Start<M> =
    fn(Surroundings<M>, &mut Engine<M, Payload>) -> Result<Box<dyn Keeper<M>>, Stop>;

/// The other parts of a node that a keeper uses.
pub(crate) struct Surroundings<M> {
    pub(crate) id: u64,
    /// The folder of the store, or the one around a store that is a file.
    pub(crate) folder: Arc<Path>,
    pub(crate) peers: Arc<Peers>,
    pub(crate) inbox: Sender<Input<M>>,
}

/// Sends news from other threads to a keeper.
pub(crate) struct Mail<M, T> {
    news: Sender<T>,
    inbox: Sender<Input<M>>,
}

impl<M, T> Mail<M, T> {
    pub(crate) fn new(inbox: Sender<Input<M>>) -> (Self, Receiver<T>) {
        let (news, receiver) = channel();
        (Self { news, inbox }, receiver)
    }

    /// If the node has stopped, nobody needs the news.
    pub(crate) fn send(&self, news: T) {
        let _ = self.news.send(news);
        self.send_input(Input::News);
    }

    pub(crate) fn send_input(&self, input: Input<M>) {
        let _ = self.inbox.send(input);
    }
}

impl<M, T> Clone for Mail<M, T> {
    fn clone(&self) -> Self {
        Self {
            news: self.news.clone(),
            inbox: self.inbox.clone(),
        }
    }
}
