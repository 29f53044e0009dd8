//! [`Peers`]: when this node last heard each peer, and what the peer has reported. All times are on the stall log's
//! clock.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use raftbare::{Node, NodeId};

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
}

impl Peers {
    /// A peer is silent if nothing arrives for this long: more than the report interval, and less than an election
    /// timeout.
    pub(super) const SILENT_MS: u64 = 330;
    /// A health report is valid for this long.
    const FRESH_MS: u64 = 1_500;

    /// Records that bytes have arrived from a peer, with the health report if they were a report.
    pub(super) fn on_packet(&mut self, from: NodeId, report: Option<HealthReport>, now_ms: u64) {
        let peer = self.0.entry(from).or_insert(Peer {
            heard_ms: now_ms,
            silence: Episode::default(),
            report: None,
        });
        let len_ms = now_ms.saturating_sub(core::mem::replace(&mut peer.heard_ms, now_ms));
        if len_ms >= Self::SILENT_MS {
            peer.silence = Episode::until(now_ms, len_ms);
        }
        if let Some(report) = report {
            peer.report = Some((now_ms, report));
        }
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
        self.0.iter().filter_map(move |(id, it)| {
            let (at_ms, report) = it.report.as_ref()?;
            (now_ms.saturating_sub(*at_ms) <= Self::FRESH_MS).then_some((*id, report))
        })
    }

    /// Forgets the nodes that are silent and not members.
    pub(super) fn prune(&mut self, node: &Node, now_ms: u64) {
        self.0.retain(|id, it| {
            node.config().contains(*id) || now_ms.saturating_sub(it.heard_ms) <= Self::FRESH_MS
        });
    }
}
