//! [`Coverage`]: proves that the seeds exercise each remedy and each check.

use std::collections::{BTreeMap, BTreeSet};

use raftbare_server::remedy::Action;
use serde::Deserialize as _;
use serde::de::value::{Error, MapDeserializer};

/// The operator on real nodes exercises these kinds of remedies. The simulator must exercise all others.
const ON_REAL_NODES: [&str; 6] = [
    "correct_settings",
    "renew_certificate",
    "replace_database",
    "restart",
    "restart_machine",
    "restore",
];

/// Returns all kinds of remedies. No `match` can, because `Action` is non-exhaustive, but an error of serde lists them.
fn kinds() -> Vec<String> {
    let unknown = MapDeserializer::<_, Error>::new([("action", "?")].into_iter());
    let error = Action::deserialize(unknown)
        .expect_err("no such action")
        .to_string();
    error
        .split('`')
        .skip(3)
        .step_by(2)
        .map(String::from)
        .collect()
}

/// A check that applies only in some seeds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Check {
    TwoClusters,
    Fence,
    Rollback,
    Finalization,
    OddState,
    /// The seed is exempt from healing.
    OnlyADamagedCopy,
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
        let mut missing = kinds();
        assert!(
            ON_REAL_NODES
                .iter()
                .all(|kind| missing.iter().any(|it| it == kind)),
            "{missing:?} is incomplete"
        );
        missing.retain(|kind| {
            !self
                .remedies
                .keys()
                .any(|it| it.eq_ignore_ascii_case(&kind.replace('_', "")))
        });
        missing.retain(|it| !ON_REAL_NODES.contains(&it.as_str()));
        // These remedies follow a planned removal or a first start, and no fault. The server's tests of normal operation have them.
        missing.retain(|kind| kind != "unlist" && kind != "init");
        // Only a database can be corrupt. The tests of SQLite follow this remedy.
        missing.retain(|kind| kind != "keep_state");
        assert!(missing.is_empty(), "no seed follows {missing:?}");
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
