//! [`Founding`]: how a node with an empty store finds its cluster.

use alloc::vec::Vec;

use super::packet::Hello;

/// The first nodes, as far as this one has heard of them.
///
/// The node with the lowest number creates the cluster, once all of them are up, new, and have the same list. If fewer were
/// enough, a node that has lost its data could create a second cluster while the others are down.
#[derive(Debug)]
pub(super) struct Founding {
    id: u64,
    /// Numbers rising.
    list: Vec<u64>,
    /// The last answer of each node, and when it came.
    heard: Vec<(u64, u64, Heard)>,
    ask_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Heard {
    New,
    OtherList,
    /// It belongs to a cluster, which will contact this node.
    Member,
}

impl Founding {
    const ASK_MS: u64 = 200;
    /// Answers are valid for this time. Browsers let a tab in the background ask only once in a second.
    const FRESH_MS: u64 = 3_000;

    pub(super) fn new(id: u64, list: Vec<u64>) -> Self {
        Self {
            id,
            list,
            heard: Vec::new(),
            ask_ms: 0,
        }
    }

    pub(super) fn list(&self) -> &[u64] {
        &self.list
    }

    pub(super) fn others(&self) -> impl Iterator<Item = u64> {
        let id = self.id;
        self.list.iter().copied().filter(move |it| *it != id)
    }

    /// When the others must be asked again.
    pub(super) fn deadline(&self) -> u64 {
        self.ask_ms
    }

    /// Returns whether the others must be asked now.
    pub(super) fn must_ask(&mut self, now_ms: u64) -> bool {
        let is_due = now_ms >= self.ask_ms;
        if is_due {
            self.ask_ms = now_ms.saturating_add(Self::ASK_MS);
        }
        is_due
    }

    pub(super) fn note(&mut self, from: u64, hello: &Hello, now_ms: u64) {
        let heard = match hello {
            Hello { is_new: false, .. } => Heard::Member,
            Hello { list, .. } if *list == self.list => Heard::New,
            Hello { .. } => Heard::OtherList,
        };
        self.heard.retain(|it| it.0 != from);
        self.heard.push((from, now_ms, heard));
    }

    /// Returns the last answer of a node, if it is new enough.
    pub(super) fn heard(&self, id: u64, now_ms: u64) -> Option<Heard> {
        let found = self.heard.iter().find(|it| it.0 == id);
        found
            .filter(|it| now_ms.saturating_sub(it.1) <= Self::FRESH_MS)
            .map(|it| it.2)
    }

    /// Returns whether this node must create the cluster now.
    pub(super) fn is_complete(&self, now_ms: u64) -> bool {
        self.list.first() == Some(&self.id)
            && self
                .others()
                .all(|id| self.heard(id, now_ms) == Some(Heard::New))
    }
}
