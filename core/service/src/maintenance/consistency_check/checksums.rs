//! The recent checksums of a server, and their comparison with those of this node.

use alloc::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Where a checksum was taken. Only checksums of the same point are comparable.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Point {
    pub(super) index: u64,
    /// Whether writes had ended. A database then reads other rows than for a periodic checksum at the same index.
    is_idle: bool,
}

impl Point {
    pub(super) fn periodic(index: u64) -> Self {
        Self {
            index,
            is_idle: false,
        }
    }

    pub(super) fn idle(index: u64) -> Self {
        Self {
            index,
            is_idle: true,
        }
    }
}

/// A checksum with its point. The order of the fields is a wire format.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Sample {
    pub(super) at: Point,
    pub(super) value: u32,
}

/// What a node has computed from its state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Hashes {
    pub(super) checksum: u32,
    /// `None` until the announcement with the digest arrives.
    pub(super) digest: Option<u64>,
}

impl Hashes {
    /// Returns whether two states are equal, if these hashes tell. Equal states can have different checksums, so only digests
    /// show a difference.
    pub(super) fn equals(self, other: Self) -> Option<bool> {
        match self.checksum == other.checksum {
            true => Some(true),
            false => Some(self.digest? == other.digest?),
        }
    }
}

/// The last checksums of a node. Several are kept, because nodes reach an index at different times.
///
/// Invariants: there are at most [`LEN`](Self::LEN) checksums, and none has the index 0, which stands for "no checksum".
#[derive(Debug, Default)]
pub(super) struct RecentChecksums(BTreeMap<Point, Hashes>);

impl RecentChecksums {
    const LEN: usize = 64;

    /// Returns whether the checksum is new. After a restart or a resync, a node can have another value at the same point.
    pub(super) fn insert(&mut self, at: Point, mut value: Hashes) -> bool {
        if at.index == 0 {
            return false;
        }
        // A report repeats the checksum without its digest.
        let known = self.at(at).filter(|known| known.checksum == value.checksum);
        value.digest = value.digest.or(known.and_then(|known| known.digest));
        let old_value = self.0.insert(at, value);
        if self.0.len() > Self::LEN {
            self.0.pop_first();
        }
        debug_assert!(self.0.len() <= Self::LEN);
        // A checksum that is older than all others can have been evicted at once.
        old_value != Some(value) && self.0.contains_key(&at)
    }

    pub(super) fn at(&self, at: Point) -> Option<Hashes> {
        self.0.get(&at).copied()
    }

    pub(super) fn newest(&self) -> Option<(Point, Hashes)> {
        let (&at, &value) = self.0.last_key_value()?;
        Some((at, value))
    }
}

/// Whether a member's state equals this node's state. Unlike a verdict, a comparison does not say which state is wrong.
///
/// The states differ from a mismatch on, until they match at the same point or a later one.
///
/// Invariant: `first_mismatch` is after `last_match`.
#[derive(Debug, Default)]
pub(super) struct Comparison {
    /// The last point at which both states were equal. Its index is 0 if no such point is known.
    pub(super) last_match: Point,
    /// The first point after `last_match` at which the states differed.
    pub(super) first_mismatch: Option<Point>,
}

impl Comparison {
    /// Compares the checksums at this point, if both nodes have one, and they are comparable.
    pub(super) fn update(&mut self, own: &RecentChecksums, other: &RecentChecksums, at: Point) {
        let both = own.at(at).zip(other.at(at));
        let Some(is_equal) = both.and_then(|(own, other)| own.equals(other)) else {
            return;
        };
        if at < self.last_match {
            return;
        }
        if is_equal {
            self.last_match = at;
            self.first_mismatch.take_if(|it| *it <= at);
        } else {
            self.first_mismatch.get_or_insert(at);
            if at.index == self.last_match.index {
                // The match was with an earlier process, or has covered other rows.
                self.last_match = Point::default();
            }
        }
        debug_assert!(self.first_mismatch.is_none_or(|it| it > self.last_match));
    }

    /// Returns whether the states have matched at `since` or later, and have not differed afterwards.
    pub(super) fn is_equal_since(&self, since: Option<Point>) -> bool {
        self.last_match.index > 0 && Some(self.last_match) >= since && self.first_mismatch.is_none()
    }
}
