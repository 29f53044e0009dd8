//! [`Verdict`]: whether the witness on a line is the one that the cluster expects.

use raftbare::replica::Problem;
use raftbare::witness;
use raftbare_service::engine::{Roster, Standing};
use raftbare_service::witness::{Record, Seat};

/// The report of a line about its witness.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Seen {
    pub(crate) problem: Option<Problem>,
    /// Its promises, if it is a member.
    pub(crate) record: Option<witness::Record>,
    pub(crate) writes_left: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// It has the seat, and this store. The cluster may still be adding it.
    Seated(u64),
    /// It can take the seat.
    Free,
    /// It can take the seat when it has left that of a removed member, with this store.
    Former(u64),
    /// This node does not know its own cluster yet.
    Unknown,
    /// The member has lost its record, or this is a new witness in its place.
    Erased,
    /// It was dismissed by a recovery.
    Left,
    /// It has another seat.
    Foreign(Seat),
}

impl Verdict {
    /// Judges the record of the witness that answers for the number `id`.
    pub(crate) fn of(id: u64, record: Option<Record>, roster: &Roster) -> Self {
        let is_listed = |seat: Seat| roster.get(seat.id).filter(|it| it.store == seat.store);
        let Some(Record { seat, has_left, .. }) = record else {
            return roster.get(id).map_or(Self::Free, |_| Self::Erased);
        };
        match (roster.get(id), is_listed(seat)) {
            (Some(_), Some(_)) if seat.id == id && has_left => Self::Left,
            (Some(_), Some(_)) if seat.id == id => Self::Seated(seat.store),
            (Some(_), _) => Self::Foreign(seat),
            (None, _) if has_left => Self::Free,
            (None, Some(it)) if it.standing == Standing::Removed => Self::Former(seat.store),
            (None, _) => match roster.cluster() {
                None => Self::Unknown,
                Some(cluster) if (cluster, id) == (seat.cluster, seat.id) => {
                    Self::Seated(seat.store)
                }
                Some(_) => Self::Foreign(seat),
            },
        }
    }
}
