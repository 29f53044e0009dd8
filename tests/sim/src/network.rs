//! The links between servers: which are cut, and how long packets wait.

use alloc::collections::{BTreeMap, BTreeSet};

use raftbare::NodeId;

use crate::random::Random;

/// The links of the simulated network. Each direction is a link of its own.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Network {
    cut: BTreeSet<(NodeId, NodeId)>,
    /// The links that have carried a packet, if the bandwidth is limited.
    links: BTreeMap<(NodeId, NodeId), Link>,
}

/// One direction of a link with limited bandwidth. Times are in microseconds.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Link {
    /// When the last packet will have left.
    free_at: u64,
    /// When the last packet will arrive.
    arrives_at: u64,
}

impl Link {
    /// Sends a packet that occupies the link for `time`, after those before it. Returns when it will have left.
    pub(crate) fn send(&mut self, now: u64, time: u64) -> u64 {
        self.free_at = self.free_at.max(now) + time;
        self.free_at
    }

    /// Returns when a packet arrives that would take until `at`: not before those that were sent before it. Others can
    /// overtake a straggler.
    pub(crate) fn arrive(&mut self, at: u64, is_straggler: bool) -> u64 {
        if is_straggler {
            return at;
        }
        self.arrives_at = self.arrives_at.max(at);
        self.arrives_at
    }
}

impl Network {
    /// Returns whether a message from `from` reaches `to`.
    #[must_use]
    pub fn connects(&self, from: NodeId, to: NodeId) -> bool {
        !self.cut.contains(&(from, to))
    }

    /// Returns the link in this direction.
    pub(crate) fn link(&mut self, from: NodeId, to: NodeId) -> &mut Link {
        self.links.entry((from, to)).or_default()
    }

    /// Cuts the link in one direction.
    pub fn cut(&mut self, from: NodeId, to: NodeId) {
        self.cut.insert((from, to));
    }

    /// Repairs all links.
    pub fn heal(&mut self) {
        self.cut.clear();
    }

    /// Repairs the links between these servers.
    pub(crate) fn heal_among(&mut self, servers: &BTreeSet<NodeId>) {
        self.cut
            .retain(|(from, to)| !(servers.contains(from) && servers.contains(to)));
    }

    /// Creates a random partition: one isolated server, two halves, two halves with a bridge, or single links that fail in
    /// one direction.
    pub fn cut_by_chance(&mut self, servers: &[NodeId], random: &mut Random) {
        let Some(&chosen) = random.pick(servers) else {
            return;
        };
        let kind = random.below(4);
        // One random bit for each server.
        let sides = random.next_u64();
        let side = |id: NodeId| sides >> (id.get() % 64) & 1;
        for &from in servers {
            let is_sender_faulty = random.chance(500);
            for &to in servers {
                let is_cut = match kind {
                    // The chosen server is isolated.
                    0 => from == chosen || to == chosen,
                    // Two halves.
                    1 => side(from) != side(to),
                    // Two halves, with the chosen server as their bridge.
                    2 => from != chosen && to != chosen && side(from) != side(to),
                    // Asymmetric failures of single links.
                    _ => is_sender_faulty && random.chance(300),
                };
                if is_cut && from != to {
                    self.cut(from, to);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends packets that occupy a link for 100 us each, at these times and with these delays. Returns when they arrive.
    fn arrivals<const N: usize>(packets: [(u64, u64, bool); N]) -> [u64; N] {
        let mut link = Link::default();
        packets.map(|(now, delay, is_straggler)| {
            let sent = link.send(now, 100);
            link.arrive(sent + delay, is_straggler)
        })
    }

    #[test]
    fn packets_wait_for_those_before_them() {
        let sent_at = [0, 0, 50, 1_000].map(|now| (now, 5, false));
        assert_eq!(arrivals(sent_at), [105, 205, 305, 1_105]);
    }

    #[test]
    fn only_stragglers_are_overtaken() {
        let packets = [
            (0, 500, false),
            (0, 5, false),
            (0, 5_000, true),
            (0, 5, false),
        ];
        assert_eq!(arrivals(packets), [600, 600, 5_300, 600]);
    }
}
