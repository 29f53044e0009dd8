//! [`ConsistencyCheck`]: detects members whose state has diverged from the state of this node.

use alloc::collections::{BTreeMap, VecDeque};

use raftbare::NodeId;
use raftbare::replica::{Payload, Problem};

use crate::engine::{Checksum, Engine};
use crate::raw::RawMachine;

/// Compares checksums that nodes with the same version have computed at the same index.
#[derive(Debug, Default)]
pub struct ConsistencyCheck {
    own: RecentChecksums,
    members: BTreeMap<NodeId, Comparison>,
}

#[derive(Debug, Default)]
struct Comparison {
    checksums: RecentChecksums,
    /// The last index at which both states were equal, or 0.
    last_match: u64,
    /// The first index after `last_match` at which the states differed.
    first_mismatch: Option<u64>,
}

/// The last checksums of a node, newest first. Several are kept, because nodes reach an index at different times.
#[derive(Debug, Default)]
struct RecentChecksums(VecDeque<Checksum>);

impl RecentChecksums {
    const LEN: usize = 64;

    /// Returns whether the checksum is new.
    fn push(&mut self, checksum: Checksum) -> bool {
        let is_new = checksum.index != 0 && self.0.front() != Some(&checksum);
        if is_new {
            self.0.push_front(checksum);
            self.0.truncate(Self::LEN);
        }
        is_new
    }

    fn at(&self, index: u64) -> Option<&Checksum> {
        self.0.iter().find(|it| it.index == index)
    }
}

impl Comparison {
    fn compare(&mut self, own: &RecentChecksums, index: u64) {
        match own.at(index).zip(self.checksums.at(index)) {
            _ if index <= self.last_match => {}
            Some((own, other)) if own != other => {
                self.first_mismatch = self.first_mismatch.or(Some(index));
            }
            Some(_) => {
                (self.last_match, self.first_mismatch) =
                    (index, self.first_mismatch.filter(|it| *it > index));
            }
            None => {}
        }
    }
}

impl ConsistencyCheck {
    /// Records a checksum of this node's state, and sends it to the other members.
    pub fn record<M: RawMachine, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        checksum: Checksum,
    ) {
        engine.reports.checksum = checksum;
        engine.report_to_all(false);
        self.own.push(checksum);
        for member in self.members.values_mut() {
            member.compare(&self.own, checksum.index);
        }
    }

    /// Compares the checksums that have arrived. Call this before each turn.
    pub fn step<M: RawMachine, P: Payload>(&mut self, engine: &Engine<M, P>) {
        let same = engine
            .reports
            .iter()
            .filter(|it| it.1.version == engine.own_version());
        for (id, report) in same {
            let member = self.members.entry(id).or_default();
            if member.checksums.push(report.checksum) {
                member.compare(&self.own, report.checksum.index);
            }
        }
        let config = engine.replica().node().config();
        self.members.retain(|id, _| config.contains(*id));
    }

    /// Returns the last index at which a member's state was equal to this node's state, or 0.
    #[must_use]
    pub fn equal_at(&self, id: NodeId) -> u64 {
        self.members.get(&id).map_or(0, |it| it.last_match)
    }

    /// Returns a problem for each member that has diverged.
    pub fn problems(&self) -> impl Iterator<Item = Problem> {
        self.members.iter().filter_map(|(&node, it)| {
            Some(Problem::StatesDiffer {
                node,
                after: it.last_match,
                at: it.first_mismatch?,
            })
        })
    }
}
