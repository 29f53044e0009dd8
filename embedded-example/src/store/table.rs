//! [`Table`]: the in-memory index of the live items.

use alloc::collections::VecDeque;
use core::ops::Range;

use super::item::{Item, Kind};

#[derive(Debug, Default)]
pub(super) struct Table {
    /// One run for each kind but `Truncate` and `Metadata`.
    runs: [Run; 5],
    /// The address of the newest [`Kind::Metadata`] item.
    pub(super) metadata: Option<u32>,
    /// The key of the newest [`Kind::State`] item.
    pub(super) state: u64,
}

impl Table {
    /// Enters the newest item.
    pub(super) fn insert(&mut self, item: &Item<'_>, address: u32) {
        match item.kind {
            Kind::Truncate => self.keep(Kind::Record, 0..item.key),
            Kind::Metadata => self.metadata = Some(address),
            Kind::State => {
                self.state = item.key;
                self.runs[run_of(Kind::State)].put(0, address);
                self.keep(Kind::Record, item.key / 2 + 1..u64::MAX);
            }
            kind => self.runs[run_of(kind)].put(item.key, address),
        }
    }

    /// Forgets the items of this kind whose keys are outside the range.
    pub(super) fn keep(&mut self, kind: Kind, keys: Range<u64>) {
        let run = &mut self.runs[run_of(kind)];
        while run.first < keys.start && run.addresses.pop_front().is_some() {
            run.first += 1;
        }
        while run.keys().end > keys.end && run.addresses.pop_back().is_some() {}
    }

    pub(super) fn keys(&self, kind: Kind) -> Range<u64> {
        self.runs[run_of(kind)].keys()
    }

    pub(super) fn address(&self, kind: Kind, key: u64) -> Option<u32> {
        let run = &self.runs[run_of(kind)];
        let offset = usize::try_from(key.checked_sub(run.first)?).ok()?;
        run.addresses
            .get(offset)
            .copied()
            .filter(|&address| address != GAP)
    }

    pub(super) fn addresses(&self) -> impl Iterator<Item = u32> {
        let all = self.runs.iter().flat_map(|run| &run.addresses);
        all.chain(&self.metadata)
            .copied()
            .filter(|&address| address != GAP)
    }

    /// The slot that holds the current snapshot.
    pub(super) fn slot(&self) -> Kind {
        Kind::slot(self.state)
    }

    pub(super) fn spare_slot(&self) -> Kind {
        Kind::slot(!self.state)
    }
}

fn run_of(kind: Kind) -> usize {
    match kind {
        Kind::Types => 4,
        kind => kind as usize,
    }
}

/// No item has this address.
const GAP: u32 = 0;

/// The addresses of items with consecutive keys. There are gaps during a mount, because copies come after newer items.
#[derive(Debug, Default)]
struct Run {
    first: u64,
    addresses: VecDeque<u32>,
}

impl Run {
    fn keys(&self) -> Range<u64> {
        self.first..self.first + self.addresses.len() as u64
    }

    fn put(&mut self, key: u64, address: u32) {
        if self.addresses.is_empty() {
            self.first = key;
        }
        while key < self.first {
            self.addresses.push_front(GAP);
            self.first -= 1;
        }
        while key >= self.keys().end {
            self.addresses.push_back(GAP);
        }
        self.addresses[(key - self.first) as usize] = address;
    }
}
