//! [`Coverage`]: proves that the seeds exercise each remedy and each check.

use std::collections::{BTreeMap, BTreeSet};

use raftbare_server::Action;

/// The kinds of remedies that simulated faults call for. The operator on real nodes covers the others.
const REMEDIES: &str = "Wait RunDoctor Start Stop FreeDiskSpace CheckDisk CheckNetwork ReduceLoad MountVolume InstallVersion \
    CorrectBinary FinalizeUpgrade Backup Remove Replace Rejoin Resync Skip Recover";

/// A check that applies only in some seeds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Check {
    TwoClusters,
    Fence,
    Rollback,
    Finalization,
    OddState,
}

#[derive(Debug, Default)]
pub(super) struct Coverage {
    /// How often each kind of remedy was followed with success.
    remedies: BTreeMap<String, u64>,
    /// In how many seeds each check has applied.
    checks: BTreeMap<Check, u64>,
}

impl Coverage {
    pub(super) fn add(&mut self, followed: &[Action], checked: &BTreeSet<Check>) {
        for action in followed {
            let kind = format!("{action:?}")
                .chars()
                .take_while(|it| *it != ' ')
                .collect();
            *self.remedies.entry(kind).or_default() += 1;
        }
        checked
            .iter()
            .for_each(|it| *self.checks.entry(*it).or_default() += 1);
    }

    pub(super) fn assert_complete(&self) {
        for kind in REMEDIES.split(' ') {
            assert!(self.remedies.contains_key(kind), "no seed follows {kind}");
        }
        for check in [
            Check::TwoClusters,
            Check::Fence,
            Check::Rollback,
            Check::Finalization,
            Check::OddState,
        ] {
            assert!(self.checks.contains_key(&check), "no seed checks {check:?}");
        }
    }
}
