//! [`moved`]: the rule for when a field or a variant has moved.

use alloc::vec::Vec;

use super::table::Names;

/// A part, with its position in the encoding.
pub(super) struct Slot<N> {
    pub(super) names: N,
    /// The index of its type.
    pub(super) shape: usize,
    pub(super) position: usize,
    /// The number of values before this part.
    pub(super) start: usize,
    pub(super) end: usize,
}

/// Returns the old position of the first variant that has moved.
pub fn moved_variant<N: Names>(old: &[N], new: &[N]) -> Option<usize> {
    let slots = |variants: &[N]| {
        Vec::from_iter(variants.iter().enumerate().map(|(position, &names)| Slot {
            names,
            shape: usize::MAX,
            position,
            start: position,
            end: position + 1,
        }))
    };
    moved(&slots(old), &slots(new)).map(|(from, _)| from)
}

/// Returns the old and the new position of the first name that both sides have, but at different positions.
pub(super) fn moved<N: Names>(old: &[Slot<N>], new: &[Slot<N>]) -> Option<(usize, usize)> {
    let mut departures = old.iter().filter(|slot| !slot.stays(old, new));
    departures.find_map(|from| {
        let is_arrival = |to: &&Slot<N>| to.names.shares(from.names) && !to.stays(new, old);
        Some((from.position, new.iter().find(is_arrival)?.position))
    })
}

impl<N: Names> Slot<N> {
    /// Returns the part that reads the data of this one.
    pub(super) fn successor<'a>(
        &self,
        new: &'a [Self],
        may_be_regrouped: bool,
    ) -> Option<&'a Self> {
        new.iter().find(|slot| match may_be_regrouped {
            true => (slot.start, slot.end) == (self.start, self.end),
            false => slot.position == self.position,
        })
    }

    pub(super) fn is_named_in(&self, others: &[Self]) -> bool {
        others.iter().any(|other| other.names.shares(self.names))
    }

    fn covers(&self, other: &Self) -> bool {
        self.start <= other.start && other.end <= self.end
    }

    /// Returns whether this is `other` with a version in its name, which none of `others` has.
    fn is_version_of(&self, other: &Self, others: &[Self]) -> bool {
        self.names.is_version_of(other.names) && !self.is_named_in(others)
    }

    /// Returns whether the other side has this part at the same position. `own` is the side of this part.
    fn stays(&self, own: &[Self], others: &[Self]) -> bool {
        // A new group of fields can take the name of any of its fields.
        let is_here = |other: &&Self| {
            other.position == self.position || other.covers(self) || self.covers(other)
        };
        let is_same = |other: &Self| {
            other.names.shares(self.names)
                || self.is_version_of(other, others)
                || other.is_version_of(self, own)
        };
        self.start == self.end || others.iter().filter(is_here).any(is_same)
    }
}
