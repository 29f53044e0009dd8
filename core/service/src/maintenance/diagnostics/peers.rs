//! [`Contacts`]: when this node has heard the others, and what they have reported. All times are those of the diary.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use raftbare::{Node, NodeId};

use super::health_report::Pulse;
use super::stall_log::Spell;

#[derive(Debug, Default)]
pub(super) struct Contacts(BTreeMap<NodeId, Contact>);

#[derive(Debug)]
struct Contact {
    heard_ms: u64,
    /// The last silence that has ended.
    silence: Spell,
    /// The last pulse, and when it arrived.
    pulse: Option<(u64, Pulse)>,
}

impl Contacts {
    /// A node is silent if nothing arrives for this time: more than between two pulses, less than an election timeout.
    pub(super) const SILENT_MS: u64 = 330;
    /// A pulse is valid for this time.
    const FRESH_MS: u64 = 1_500;

    /// Notes that bytes have arrived from a node, which can be a pulse.
    pub(super) fn on_packet(&mut self, from: NodeId, pulse: Option<Pulse>, now_ms: u64) {
        let contact = self.0.entry(from).or_insert(Contact {
            heard_ms: now_ms,
            silence: Spell::default(),
            pulse: None,
        });
        let len_ms = now_ms.saturating_sub(core::mem::replace(&mut contact.heard_ms, now_ms));
        if len_ms >= Self::SILENT_MS {
            contact.silence = Spell::until(now_ms, len_ms);
        }
        if let Some(pulse) = pulse {
            contact.pulse = Some((now_ms, pulse));
        }
    }

    /// Returns the length of a node's present silence, or of one that has ended within the window, or else 0. `None`: this
    /// process has never heard the node.
    pub(super) fn silence_ms(&self, id: NodeId, window_ms: u64, now_ms: u64) -> Option<u64> {
        let contact = self.0.get(&id)?;
        let present = Some(now_ms.saturating_sub(contact.heard_ms));
        let present = present.filter(|it| *it >= Self::SILENT_MS).unwrap_or(0);
        Some(present.max(contact.silence.within(window_ms, now_ms)))
    }

    /// As [`silence_ms`](Self::silence_ms), for the voters that this node needs for a majority.
    pub(super) fn majority_silence_ms(&self, node: &Node, window_ms: u64, now_ms: u64) -> u64 {
        let silence = |&id: &NodeId| match id == node.id() {
            true => 0,
            false => self.silence_ms(id, window_ms, now_ms).unwrap_or(now_ms),
        };
        let mut silences: Vec<_> = node.config().voters.iter().map(silence).collect();
        silences.sort_unstable();
        silences.get(silences.len() / 2).copied().unwrap_or(0)
    }

    /// Returns the valid pulses, with their senders.
    pub(super) fn pulses(&self, now_ms: u64) -> impl Iterator<Item = (NodeId, &Pulse)> {
        self.0.iter().filter_map(move |(id, it)| {
            let (at_ms, pulse) = it.pulse.as_ref()?;
            (now_ms.saturating_sub(*at_ms) <= Self::FRESH_MS).then_some((*id, pulse))
        })
    }

    /// Forgets the nodes that are silent and not members.
    pub(super) fn tidy(&mut self, node: &Node, now_ms: u64) {
        self.0.retain(|id, it| {
            node.config().contains(*id) || now_ms.saturating_sub(it.heard_ms) <= Self::FRESH_MS
        });
    }
}
