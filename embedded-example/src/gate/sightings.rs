//! [`Sightings`]: what kind of board was last heard at each address. They guide the operator, and safety depends on none.

use core::fmt;

use crate::link::{MAX_ADDRESS, NodeSet};

const TICK_MS: u64 = 500;

/// A sighting expires after this many ticks. A board that needs attention speaks at least once a second.
const LIFE: u8 = 5;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sighting {
    /// A board that this node admits.
    Peer { generation: u8 },
    /// A board without data.
    Blank { nonce: u32 },
    /// A board whose messages this node refuses.
    Stranger,
}

pub(crate) struct Sightings {
    last: [Sighting; MAX_ADDRESS as usize + 1],
    /// An entry of `last` is valid while this is above 0.
    ticks_left: [u8; MAX_ADDRESS as usize + 1],
    /// The same for a peer's report that its store is damaged.
    damage_ticks_left: [u8; MAX_ADDRESS as usize + 1],
    /// The strangers whose last message was that of a stopped board.
    stopped: NodeSet,
    next_tick_ms: u64,
}

impl Sightings {
    pub(super) const NONE: Self = Self {
        last: [Sighting::Stranger; _],
        ticks_left: [0; _],
        damage_ticks_left: [0; _],
        stopped: NodeSet::EMPTY,
        next_tick_ms: 0,
    };

    pub(crate) fn record(&mut self, address: u8, sighting: Sighting) {
        if address <= MAX_ADDRESS {
            self.last[usize::from(address)] = sighting;
            self.ticks_left[usize::from(address)] = LIFE;
            self.stopped = self.stopped.without(NodeSet(1 << address));
        }
    }

    /// Notes that the stranger which was just recorded cannot use its store.
    pub(super) fn record_stop(&mut self, address: u8) {
        self.stopped.insert(address);
    }

    pub(super) fn record_damage(&mut self, address: u8) {
        if let Some(ticks) = self.damage_ticks_left.get_mut(usize::from(address)) {
            *ticks = LIFE;
        }
    }

    /// Lets old sightings expire. Call this in each turn. Returns `true` about twice a second, when it is time to renew the
    /// sightings of other boards.
    pub(crate) fn tick(&mut self, now_ms: u64) -> bool {
        let is_due = now_ms >= self.next_tick_ms;
        if is_due {
            self.next_tick_ms = now_ms + TICK_MS;
            for ticks in self
                .ticks_left
                .iter_mut()
                .chain(&mut self.damage_ticks_left)
            {
                *ticks = ticks.saturating_sub(1);
            }
        }
        is_due
    }

    pub(crate) fn get(&self, address: u8) -> Option<Sighting> {
        let at = usize::from(address);
        (*self.ticks_left.get(at)? > 0).then(|| self.last[at])
    }

    pub(crate) fn peers(&self) -> NodeSet {
        self.matching(|sighting| matches!(sighting, Sighting::Peer { .. }))
    }

    pub(crate) fn blanks(&self) -> NodeSet {
        self.matching(|sighting| matches!(sighting, Sighting::Blank { .. }))
    }

    pub(crate) fn strangers(&self) -> NodeSet {
        self.matching(|sighting| matches!(sighting, Sighting::Stranger))
    }

    /// Returns the strangers that are running nodes, and not just boards that cannot use their stores.
    pub(crate) fn running_strangers(&self) -> NodeSet {
        self.strangers().without(self.stopped)
    }

    pub(crate) fn has_running_stranger(&self) -> bool {
        !self.running_strangers().is_empty()
    }

    pub(crate) fn damaged(&self) -> NodeSet {
        (1..MAX_ADDRESS + 1)
            .filter(|&address| self.damage_ticks_left[usize::from(address)] > 0)
            .collect()
    }

    fn matching(&self, matches: fn(Sighting) -> bool) -> NodeSet {
        (1..MAX_ADDRESS + 1)
            .filter(|&address| self.get(address).is_some_and(matches))
            .collect()
    }
}

/// The response to `format yes` at a voter that has a leader, is needed for the quorum, and hears a stranger. That voter
/// has just advised the command for the stranger.
pub(crate) const NOT_ERASED: &str = "not erased: a working cluster needs this board for its quorum. Did you mean the console \
                                     of the board that this one ignores? To erase this board anyway, unplug its links first";

/// The report on a [`Sighting::Stranger`] at this address. Neither side can know whose data matters: the single board can
/// be the last survivor among two spares.
pub(crate) struct Stranger(pub(crate) u8);

impl fmt::Display for Stranger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "node {} belongs to another cluster or was removed, or cannot use its store or firmware, and is ignored: see its \
             console. Either side can have the last copy, so read the data at both. Only at a board whose data you do not need: `format yes`",
            self.0
        )
    }
}
