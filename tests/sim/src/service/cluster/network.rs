//! [`Network`]: links with delay, bandwidth and faults.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::witness::WITNESS;
use crate::random::Random;

/// A packet in flight.
#[derive(Debug, Clone)]
pub struct Packet {
    pub from: u64,
    pub to: u64,
    pub bytes: Vec<u8>,
    pub arrives_ms: u64,
}

/// One direction of a connection. Packets queue for it.
#[derive(Debug, Clone, Default)]
pub struct Link {
    /// `None`: unlimited.
    pub bytes_per_second: Option<u64>,
    /// How long each packet occupies the link, in addition to the time for its bytes.
    pub packet_ms: u64,
    pub sent_bytes: usize,
    free_us: u64,
}

/// The links between all nodes. The witness has serial links.
#[derive(Debug)]
pub struct Network {
    /// The minimum and the maximum latency of a packet after it has left the queue of its link.
    pub delay_ms: (u64, u64),
    /// The bandwidth of links that have not been used yet. `None`: unlimited.
    pub bytes_per_second: Option<u64>,
    /// The share of packets that are lost. A serial link corrupts one of their bytes instead.
    pub loss_per_mille: u64,
    /// The share of packets that take up to 500 ms. A fifth as many are duplicated.
    pub late_per_mille: u64,
    /// The links that lose everything, by sender and receiver.
    pub cuts: BTreeSet<(u64, u64)>,
    /// Selects further packets to lose.
    pub drops: fn(&Packet) -> bool,
    /// Whether a receiver learns every 50 ms that a part of a packet has arrived.
    pub reports_progress: bool,
    pub links: BTreeMap<(u64, u64), Link>,
    /// The packets in flight, in the order in which they were sent.
    pub packets: Vec<Packet>,
}

impl Default for Network {
    fn default() -> Self {
        Self {
            delay_ms: (1, 1),
            bytes_per_second: None,
            loss_per_mille: 0,
            late_per_mille: 0,
            cuts: BTreeSet::new(),
            drops: |_| false,
            reports_progress: false,
            links: BTreeMap::new(),
            packets: Vec::new(),
        }
    }
}

impl Network {
    /// 115,200 baud, with ten bits for a byte.
    const SERIAL_BYTES_PER_SECOND: u64 = 11_520;
    const MAX_LATE_MS: u64 = 500;
    const PROGRESS_INTERVAL_MS: u64 = 50;

    pub fn link(&mut self, from: u64, to: u64) -> &mut Link {
        let serial = is_serial(from, to).then_some(Self::SERIAL_BYTES_PER_SECOND);
        self.links.entry((from, to)).or_insert(Link {
            bytes_per_second: serial.or(self.bytes_per_second),
            ..Link::default()
        })
    }

    pub(super) fn send(&mut self, mut packet: Packet, now_ms: u64, random: &mut Random) {
        let from = packet.from;
        let to = packet.to;
        let len = packet.bytes.len();
        if len == 0 || self.cuts.contains(&(from, to)) || (self.drops)(&packet) {
            return;
        }
        if random.chance(self.loss_per_mille) {
            if !is_serial(from, to) {
                return;
            }
            packet.bytes[random.below(len as u64) as usize] = random.next_u64() as u8;
        }
        let link = self.link(from, to);
        let bytes_us = (link.bytes_per_second).map_or(0, |it| len as u64 * 1_000_000 / it);
        link.free_us = link.free_us.max(now_ms * 1_000) + bytes_us + link.packet_ms * 1_000;
        link.sent_bytes += len;
        let leaves_ms = link.free_us / 1_000;
        let duplicate = (random.chance(self.late_per_mille / 5)).then(|| packet.clone());
        for mut packet in duplicate.into_iter().chain([packet]) {
            let is_late = random.chance(self.late_per_mille);
            let (min_ms, usual_max_ms) = self.delay_ms;
            let max_ms = if is_late {
                Self::MAX_LATE_MS
            } else {
                usual_max_ms
            };
            packet.arrives_ms = leaves_ms + random.between(min_ms, max_ms);
            self.packets.push(packet);
        }
    }

    /// Returns the packets that arrive now, with sender and receiver. Empty bytes signal that a part of a packet has
    /// arrived.
    pub(super) fn arrivals(&mut self, now_ms: u64) -> Vec<(u64, u64, Vec<u8>)> {
        let arrived = self.packets.extract_if(.., |it| it.arrives_ms <= now_ms);
        let mut arrivals: Vec<_> = arrived.map(|it| (it.from, it.to, it.bytes)).collect();
        if self.reports_progress && now_ms.is_multiple_of(Self::PROGRESS_INTERVAL_MS) {
            let busy = self
                .links
                .iter()
                .filter(|(_, link)| link.free_us > now_ms * 1_000);
            arrivals.extend(busy.map(|(&(from, to), _)| (from, to, Vec::new())));
        }
        arrivals
    }
}

fn is_serial(from: u64, to: u64) -> bool {
    from == WITNESS || to == WITNESS
}
