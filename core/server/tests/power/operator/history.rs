//! [`History`]: the acknowledged writes, and which of them the cluster must still have.

use std::collections::{BTreeMap, BTreeSet};

use super::binary::LINEAGES;
use crate::bugs::WRONG;

#[derive(Default)]
pub(super) struct History {
    /// The lineage that the owner of the service wants to continue.
    pub(super) wanted: u32,
    /// The file name of a backup from before this round's faults.
    pub(super) backup: String,
    /// How many volumes this round's faults have taken from the cluster, for a while or for good.
    pub(super) volumes_hit: u64,
    /// Whether this round has a command that no binary can apply.
    pub(super) has_poison: bool,
    /// Whether the operator has run `finalize-upgrade`.
    pub(super) is_finalized: bool,
    /// The commands of this round that a node has applied wrongly.
    pub(super) distorted: Vec<u32>,
    acknowledged: BTreeMap<u32, BTreeSet<u32>>,
    /// The writes that all servers and the backup had before this round's faults.
    settled: BTreeSet<u32>,
}

impl History {
    pub(super) fn new(wanted: u32) -> Self {
        Self {
            wanted,
            ..Self::default()
        }
    }

    pub(super) fn acknowledge(&mut self, lineage: u32, number: u32) {
        self.acknowledged.entry(lineage).or_default().insert(number);
    }

    pub(super) fn required(&self) -> BTreeSet<u32> {
        self.acknowledged
            .get(&self.wanted)
            .cloned()
            .unwrap_or_default()
    }

    /// Continues with a lineage that a command with `--accept-data-loss` has begun. Only this round's writes may be lost.
    pub(super) fn accept_loss(&mut self, lineage: u32) {
        self.wanted = lineage;
        self.acknowledged.insert(lineage, self.settled.clone());
    }

    /// Checks a state that was read after the `required` writes, and ends the round.
    pub(super) fn settle(
        &mut self,
        mut required: BTreeSet<u32>,
        state: &[u32],
    ) -> Result<(), String> {
        let mut found = BTreeSet::new();
        let mut writes = state
            .iter()
            .filter(|it| **it != WRONG && !LINEAGES.contains(it));
        if let Some(number) = writes.find(|it| !found.insert(**it)) {
            return Err(format!("write {number} was applied twice"));
        }
        // Without one of the good copies, no majority shows which state is wrong.
        for number in self.distorted.drain(..).filter(|_| self.volumes_hit > 0) {
            required.remove(&number);
            self.acknowledged
                .entry(self.wanted)
                .or_default()
                .remove(&number);
        }
        let lost = Vec::from_iter(required.difference(&found));
        if !lost.is_empty() {
            return Err(format!("acknowledged writes are lost: {lost:?}"));
        }
        (self.settled, self.volumes_hit, self.has_poison) = (required, 0, false);
        Ok(())
    }
}
