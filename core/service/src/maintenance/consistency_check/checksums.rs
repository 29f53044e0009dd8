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

/// The last checksums of a node. Several are kept, because nodes reach an index at different times.
#[derive(Debug, Default)]
pub(super) struct RecentChecksums(BTreeMap<Point, u32>);

impl RecentChecksums {
    const LEN: usize = 64;

    /// Returns whether the checksum is new. After a restart or a resync, a node can have another value at the same point.
    pub(super) fn insert(&mut self, at: Point, value: u32) -> bool {
        let is_new = at.index != 0 && self.0.insert(at, value) != Some(value);
        if self.0.len() > Self::LEN {
            self.0.pop_first();
        }
        is_new && self.0.contains_key(&at)
    }

    pub(super) fn at(&self, at: Point) -> Option<u32> {
        self.0.get(&at).copied()
    }

    pub(super) fn newest(&self) -> Option<(Point, u32)> {
        self.0.last_key_value().map(|(&at, &value)| (at, value))
    }
}

#[derive(Debug, Default)]
pub(super) struct Comparison {
    /// The last point at which both states were equal.
    pub(super) last_match: Point,
    /// The first point after `last_match` at which the states differed.
    pub(super) first_mismatch: Option<Point>,
}

impl Comparison {
    pub(super) fn update(&mut self, own: &RecentChecksums, other: &RecentChecksums, at: Point) {
        match own.at(at).zip(other.at(at)) {
            _ if at < self.last_match => {}
            Some((own, other)) if own != other => {
                self.first_mismatch.get_or_insert(at);
                if at.index == self.last_match.index {
                    // The match was with an earlier process, or has covered other rows.
                    self.last_match = Point::default();
                }
            }
            Some(_) => {
                self.last_match = at;
                self.first_mismatch.take_if(|it| *it <= at);
            }
            None => {}
        }
    }

    pub(super) fn is_equal_since(&self, since: Option<Point>) -> bool {
        self.last_match.index > 0 && Some(self.last_match) >= since && self.first_mismatch.is_none()
    }
}
