//! Refuses a new firmware that gets another state from the stored commands.
//!
//! A board replays its log with whatever firmware it has. So each commit mark has a [`Record`], with the sum of the state at
//! that mark. The first boot of another [image](Board::image_id) replays the log up to the mark, before its node sends or stores
//! anything. **An image that has run is never refused:** a power cut or a rollback must not stop a site.
//!
//! Each use first asks for the image ID, so that the compiler removes this code from a board without one.

use alloc::vec::Vec;

use raftbare::replica::Replica;
use raftbare_service::StateMachine;
use raftbare_service::driver::ReplicatedState;
use raftbare_service::engine::{self, Engine, Replicated, command_in};

use super::admission::Payload;
use super::event_loop::NodeIo;
use super::panics::with_note;
use super::{Config, Stop};
use crate::board::Board;
use crate::flash::{Done, Job};
use crate::note::Note;
use crate::store::{Metadata, Record};

/// Returns what a record holds of an image ID. Zero stands for no image.
fn short(id: u32) -> u16 {
    ((id ^ id >> 16) as u16).max(1)
}

/// Returns the number of images that have run since this one. `None` if it is new, or if the board has no ID.
pub(super) fn age(board: &impl Board, mark: &Metadata) -> Option<usize> {
    let own = short(board.image_id()?);
    let record = Record::decode(&mark.record?);
    record.images.iter().position(|&image| image == own)
}

/// Checks an image that was not the last to run, and makes the mark's record its own. The engine must not have had a turn.
///
/// If the replay fails, the record keeps its sum, and the engine reports the cause.
pub(super) async fn adopt<M: StateMachine, N, B: Board>(
    io: &NodeIo<'_, M, N, B>,
    config: &Config,
    engine: &Engine<M, Payload>,
    mark: &mut Metadata,
    has_crashed: bool,
) -> Result<(), Stop> {
    let (board, mut snapshot) = (io.board, None);
    if let Some(stored) = engine.replica().snapshot() {
        io.flash
            .start(Job::Replica(engine::Job::Load(stored.clone())));
        let Done::Loaded(_, bytes) = io.flash.done().await else {
            return Err(Stop::Snapshot);
        };
        snapshot = Some(bytes?);
    }
    let age = age(board, mark);
    let mut record = mark.record.as_ref().map(Record::decode).unwrap_or_default();
    // After a crash, the replay would crash again.
    if !has_crashed && let Some((state, has_command)) = replay(board, engine, snapshot) {
        let end = engine.replica().node().commit_index().get();
        let sum = sum::<M, B>(&state, end);
        if let Some((version, stored)) = record.sum
            && sum.is_some_and(|sum| sum != stored)
            && (age.is_none() && !config.accepts_changed_data)
            && (has_command && end == mark.commit_index)
            && has_form_of::<M, B>(version, state)
        {
            return Err(Stop::Changed);
        }
        record.sum = sum.map(|sum| (M::VERSION, sum));
    }
    let mut image = board.image_id().map_or(0, short);
    for older in record
        .images
        .iter_mut()
        .take(age.map_or(usize::MAX, |age| age + 1))
    {
        core::mem::swap(older, &mut image);
    }
    mark.record = Some(record.encode());
    Ok(())
}

/// Replaces the sum in the record. Without a state, the next image is not checked.
pub(super) fn renew_sum<M: StateMachine, B: Board>(
    mark: &mut Metadata,
    state: Option<&Replicated<M>>,
) {
    if let Some(bytes) = &mut mark.record {
        let mut record = Record::decode(bytes);
        let sum = state.and_then(|state| sum::<M, B>(state, mark.commit_index));
        record.sum = sum.map(|sum| (M::VERSION, sum));
        *bytes = record.encode();
    }
}

/// Returns the sum of the state at this index.
pub(super) fn sum<M: StateMachine, B: Board>(state: &Replicated<M>, index: u64) -> Option<u32> {
    with_note::<B, _>(&Note::state(index), || state.state_sum())
}

/// Returns the state at the commit index, and whether a command has led to it. This needs less memory than a dry run.
#[inline(never)]
fn replay<M: StateMachine, B: Board>(
    board: &B,
    engine: &Engine<M, Payload>,
    snapshot: Option<Vec<u8>>,
) -> Option<(Replicated<M>, bool)> {
    let replica = engine.replica();
    let (start, end) = (snapshot_index(replica), replica.node().commit_index().get());
    let (mut state, mut has_command) = (engine.replicated().blank(), false);
    if let Some(bytes) = snapshot {
        board.feed();
        with_note::<B, _>(&Note::state(start), || state.load(&bytes)).ok()?;
    }
    for (position, _) in replica.node().log().entries().iter_with_positions() {
        let index = position.index.get();
        if let Some(entry) = replica.payload(position)
            && (start + 1..=end).contains(&index)
        {
            board.feed();
            has_command |= command_in(entry).is_some();
            with_note::<B, _>(&Note::state(index), || state.apply(index, entry)).ok()?;
        }
    }
    board.feed();
    Some((state, has_command))
}

/// Returns whether a firmware of this version had the same form of the state. Otherwise the same data has another sum.
fn has_form_of<M: StateMachine, B: Board>(version: u32, state: Replicated<M>) -> bool {
    // An `upgrade` may panic at the bytes of another form. With this note, the next boot only leaves out the check.
    let is_kept = || with_note::<B, _>(&Note::copy(usize::MAX), || state.survives_upgrade(version));
    version == M::VERSION || (version < M::VERSION && is_kept())
}

pub(super) fn snapshot_index(replica: &Replica<Payload>) -> u64 {
    let snapshot = replica.snapshot();
    snapshot.map_or(0, |snapshot| snapshot.position().index.get())
}
