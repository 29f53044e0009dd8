//! Refuses a firmware in whose command or state a field or a variant has moved.
//!
//! postcard stores only positions, and a board reads its store with whatever firmware it has. So the first boot of an image
//! [traces](trace) its types, and [compares](raftbare_service::types) them with the stored [`Record`] of the previous image, by the
//! rules of the servers. If the board accepts the image, it replaces the record before it stores anything else.
//!
//! Tracing runs the application's `Deserialize` on input that it has never seen. If that crashes the board, the next boot runs the
//! image without this check, and records that its types are unknown.

mod probe;
mod record;
#[cfg(test)]
mod tests;
mod trace;

use alloc::string::String;
use alloc::vec::Vec;

use raftbare::replica::Replica;
use raftbare_service::StateMachine;
use raftbare_service::engine::{command_in, has_default_upgrade};
use raftbare_service::types::{Edit, Types as _, compare};

use self::probe::Decoder;
use self::record::{Place, Record, Root};
use self::trace::Traced;
use super::admission::Payload;
use super::panics::with_note;
use super::{Config, Stop};
use crate::board::Board;
use crate::note::{Note, Work};
use crate::store::StoredTypes;

/// Returns the record to store, if any. If the image `is_new` to this board, fails at types that would misread the stored data.
/// `fatal` is the work at which the board has crashed before this boot.
#[inline(never)]
pub(super) fn adopt<M: StateMachine, B: Board>(
    board: &B,
    config: &Config,
    replica: &Replica<Payload>,
    stored: &StoredTypes,
    is_new: bool,
    fatal: Option<&Work>,
) -> Result<Option<Vec<u8>>, Stop> {
    let image = board.image_id();
    if !stored.record.is_empty() && image == Some(Record(&stored.record).image()) {
        return Ok(None);
    }
    let image = image.unwrap_or(0);
    let record = match fatal {
        // The data can now have either meaning, so the next firmware may have either types.
        _ if config.accepts_changed_data => record::without_types(image),
        Some(Work::Types) => record::without_types(image),
        // The boot before that one may have crashed here, and the two crashes must not alternate.
        Some(_) => return Ok(None),
        None => check::<M, B>(board, image, stored, is_new && has_data(replica))?,
    };
    Ok((record != stored.record).then_some(record))
}

/// Returns the record of this firmware. If `may_refuse`, fails at types that would misread the stored data.
fn check<M: StateMachine, B: Board>(
    board: &B,
    image: u32,
    stored: &StoredTypes,
    may_refuse: bool,
) -> Result<Vec<u8>, Stop> {
    with_note::<B, _>(&Note::TYPES, || {
        // A board that keeps no notes would crash at each boot if the application panicked at a made-up value.
        let may_make_up = board.last_note() == Note::TYPES;
        let decoders = [Decoder::of::<M::Command>(), Decoder::of::<M>()];
        let traced = Traced::new((M::VERSION, image), decoders, may_make_up, &|| board.feed());
        let bytes = traced.to_bytes();
        let before_records = record::of_variants(&stored.variants);
        let old = Record(before_records.as_ref().unwrap_or(&stored.record));
        let misread = |root| first_edit(old, Record(&bytes), root).filter(|_| may_refuse);
        // Only an `upgrade` of the application's own converts an older state. A newer one cannot be read at all.
        let is_read_as_it_is = |_: &Place| {
            let version = old.version();
            version == M::VERSION || (version < M::VERSION && has_default_upgrade::<M>(version))
        };
        match misread(Root::Command).or_else(|| misread(Root::State).filter(is_read_as_it_is)) {
            Some(place) => Err(refusal(&traced, place)),
            None => Ok(bytes),
        }
    })
}

/// Returns whether a firmware could misread anything.
fn has_data(replica: &Replica<Payload>) -> bool {
    let mut entries = replica.node().log().entries().iter_with_positions();
    let is_command = |entry: &Payload| command_in(entry).is_some();
    replica.snapshot().is_some()
        || entries.any(|(position, _)| replica.payload(position).is_some_and(is_command))
}

#[inline(never)]
fn first_edit(old: Record<'_>, new: Record<'_>, root: Root) -> Option<Place> {
    let mut first = None;
    compare(old, new, root.pair(old, new), &mut |pair, edit| {
        first.get_or_insert(match edit {
            Edit::Number => pair.place,
            Edit::Move { to, .. } => new.place_of(pair.new, to, &pair.place),
        });
    });
    first
}

/// The node stays stopped until the next boot, so the text is never freed.
fn refusal(traced: &Traced, place: Place) -> Stop {
    let mut text = String::new();
    for part in [
        traced.label(place.owner),
        place.separator(),
        traced.label(place.part),
    ] {
        text.push_str(part);
    }
    Stop::Reordered(text.leak())
}
