//! [`WriteOrigins`]: remembers on the leader which nodes wait for the results of the writes that they have forwarded.

use alloc::collections::VecDeque;

use raftbare::NodeId;

use super::write_index::{WriteIndex, WriteKey};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Origin {
    key: WriteKey,
    from: NodeId,
}

#[derive(Debug)]
pub(super) struct WriteOrigins {
    /// Oldest first, without duplicates. A client can send one write through several nodes, so keys can repeat.
    origins: VecDeque<Origin>,
    /// The keys of `origins`.
    index: WriteIndex,
    /// The limit for `origins`. An evicted origin retries.
    max: usize,
}

impl WriteOrigins {
    pub(super) fn new(max: usize) -> Self {
        Self {
            origins: VecDeque::new(),
            index: WriteIndex::default(),
            max,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.origins.is_empty()
    }

    pub(super) fn insert(&mut self, key: WriteKey, from: NodeId) {
        let origin = Origin { key, from };
        if self.index.contains(key) && self.origins.contains(&origin) {
            return;
        }
        self.origins.push_back(origin);
        self.index.insert(key);
        if self.origins.len() > self.max {
            self.remove(0);
        }
    }

    /// Removes and returns the first node that has forwarded this write.
    pub(super) fn take(&mut self, key: WriteKey) -> Option<NodeId> {
        if !self.index.contains(key) {
            return None;
        }
        let position = self.origins.iter().position(|origin| origin.key == key)?;
        self.remove(position)
    }

    fn remove(&mut self, position: usize) -> Option<NodeId> {
        let origin = self.origins.remove(position)?;
        self.index.remove(origin.key);
        Some(origin.from)
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;
    use crate::random::Random;

    #[test]
    fn the_index_agrees_with_a_plain_list() {
        let mut random = Random::new(1);
        for max in [0, 1, 5, 100] {
            let mut origins = WriteOrigins::new(max);
            let mut plain: Vec<Origin> = Vec::new();
            for _ in 0..2_000 {
                let key = WriteKey {
                    session: random.below(3),
                    seq: random.below(3),
                };
                let from = NodeId::new(random.below(3));
                if random.below(3) == 0 {
                    let position = plain.iter().position(|origin| origin.key == key);
                    assert_eq!(
                        origins.take(key),
                        position.map(|position| plain.remove(position).from)
                    );
                } else {
                    origins.insert(key, from);
                    if !plain.contains(&Origin { key, from }) {
                        plain.push(Origin { key, from });
                    }
                    plain.drain(..plain.len().saturating_sub(max));
                }
                assert_eq!(origins.origins, plain);
                assert_eq!(origins.index.len(), plain.len());
            }
        }
    }
}
