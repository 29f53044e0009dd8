//! [`Peers`]: when this node last heard each peer, and what the peer has reported. Times are on the stall log's
//! clock, unless they are called process time.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use raftbare::{Node, NodeId};

use super::clock_offsets::{ClockOffsets, Shift};
use super::health_report::HealthReport;
use super::stall_log::Episode;

#[derive(Debug, Default)]
pub(super) struct Peers(BTreeMap<NodeId, Peer>);

#[derive(Debug)]
struct Peer {
    heard_ms: u64,
    /// The last silence that has ended.
    silence: Episode,
    /// The arrival time and the content of the last health report.
    report: Option<(u64, HealthReport)>,
    /// When a part of a long packet last arrived.
    part_ms: Option<u64>,
    clock: ClockOffsets,
}

impl Peers {
    /// A peer is silent if nothing arrives for this long: more than the report interval, and less than an election
    /// timeout.
    pub(super) const SILENT_MS: u64 = 330;
    /// A health report is valid for this long.
    const FRESH_MS: u64 = 1_500;

    /// Records that bytes have arrived from a peer.
    pub(super) fn on_bytes(&mut self, from: NodeId, now_ms: u64) {
        let peer = self.0.entry(from).or_insert(Peer {
            heard_ms: now_ms,
            silence: Episode::default(),
            report: None,
            part_ms: None,
            clock: ClockOffsets::default(),
        });
        let len_ms = now_ms.saturating_sub(core::mem::replace(&mut peer.heard_ms, now_ms));
        if len_ms >= Self::SILENT_MS {
            peer.silence = Episode::until(now_ms, len_ms);
        }
    }

    /// Records that the last bytes of a peer were this health report.
    pub(super) fn on_report(&mut self, from: NodeId, report: HealthReport) {
        if let Some(peer) = self.0.get_mut(&from) {
            peer.report = Some((peer.heard_ms, report));
        }
    }

    /// Records that the last bytes of a peer were only a part of a packet.
    pub(super) fn on_part(&mut self, from: NodeId) {
        if let Some(peer) = self.0.get_mut(&from) {
            peer.part_ms = Some(peer.heard_ms);
        }
    }

    /// Compares the clocks in the new reports with this process time.
    pub(super) fn compare_clocks(&mut self, process_ms: u64) {
        for peer in self.0.values_mut() {
            if let Some(sent_ms) = peer.report.as_mut().and_then(|it| it.1.sent_ms.take()) {
                peer.clock.push(process_ms, sent_ms);
            }
        }
    }

    /// Returns how this node's clock has moved across this process time, for each peer that was heard since.
    pub(super) fn shifts_across(&self, process_ms: u64) -> impl Iterator<Item = Shift> {
        (self.0.values()).filter_map(move |it| it.clock.shift_across(process_ms))
    }

    /// Returns whether the clock of a peer suggests that this node's clock has recently stood still.
    pub(super) fn has_missed_time(&self) -> bool {
        (self.0.values()).any(|it| matches!(it.clock.shift(), Shift::Missed(_)))
    }

    /// Returns the peers that send reports, and whose links work. On a slow link, reports queue behind the leader's entries
    /// and behind long packets.
    pub(super) fn heard(
        &self,
        leader: Option<NodeId>,
        now_ms: u64,
    ) -> impl Iterator<Item = NodeId> {
        self.0.iter().filter_map(move |(&id, peer)| {
            let report_ms = peer.report.as_ref()?.0;
            let last_ms = match leader == Some(id) {
                true => peer.heard_ms,
                false => report_ms.max(peer.part_ms.unwrap_or(0)),
            };
            (now_ms.saturating_sub(last_ms) <= Self::FRESH_MS).then_some(id)
        })
    }

    /// Returns the length of a peer's current silence, or of a silence that has ended within the window, and otherwise
    /// 0. Returns `None` if this process has never heard the peer.
    pub(super) fn silence_ms(&self, id: NodeId, window_ms: u64, now_ms: u64) -> Option<u64> {
        let peer = self.0.get(&id)?;
        let current = Some(now_ms.saturating_sub(peer.heard_ms));
        let current = current.filter(|it| *it >= Self::SILENT_MS).unwrap_or(0);
        Some(current.max(peer.silence.within(window_ms, now_ms)))
    }

    /// Like [`silence_ms`](Self::silence_ms), for the voters that this node needs for a majority.
    pub(super) fn majority_silence_ms(&self, node: &Node, window_ms: u64, now_ms: u64) -> u64 {
        let silence = |&id: &NodeId| match id == node.id() {
            true => 0,
            false => self.silence_ms(id, window_ms, now_ms).unwrap_or(now_ms),
        };
        let mut silences: Vec<_> = node.config().voters.iter().map(silence).collect();
        silences.sort_unstable();
        silences.get(silences.len() / 2).copied().unwrap_or(0)
    }

    /// Returns the valid health reports, with their senders.
    pub(super) fn reports(&self, now_ms: u64) -> impl Iterator<Item = (NodeId, &HealthReport)> {
        self.0.iter().filter_map(move |(id, peer)| {
            let (at_ms, report) = peer.report.as_ref()?;
            (now_ms.saturating_sub(*at_ms) <= Self::FRESH_MS).then_some((*id, report))
        })
    }

    /// Forgets the nodes that are silent and not members.
    pub(super) fn prune(&mut self, node: &Node, now_ms: u64) {
        self.0.retain(|id, peer| {
            node.config().contains(*id) || now_ms.saturating_sub(peer.heard_ms) <= Self::FRESH_MS
        });
    }
}
