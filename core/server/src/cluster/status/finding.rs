//! [`Finding`]: a problem with its remedy.

use std::fmt;

use raftbare::replica::Problem;
use serde::{Deserialize, Deserializer, Serialize};

use super::problem_kind::row_of;
use crate::cluster::problem_table::{Kind, Row, Source, Target};
use crate::{Action, Remedy};

/// A [`Problem`] with its remedy. [`Status::findings`](crate::Status::findings) returns them.
///
/// It displays as the fact, followed by the remedy and its command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Finding {
    /// A stable name, such as `member_silent`. A node of a newer release can send a name that this release does not have.
    pub kind: String,
    /// The node ID that the problem names, if any.
    pub node: Option<u64>,
    /// What is wrong. The wording is not stable.
    pub fact: String,
    /// A step that is safe whatever the other nodes hold.
    #[serde(deserialize_with = "known_remedy")]
    pub remedy: Remedy,
}

impl Finding {
    /// Describes a problem. This is not a stable API.
    #[doc(hidden)]
    #[must_use]
    pub fn of(problem: Problem) -> Self {
        let row = row_of(problem);
        let fields = Fields::of(problem);
        Self {
            kind: row.kind.label().into(),
            node: fields.node,
            fact: fields.fact(row, problem),
            remedy: fields.remedy(row),
        }
    }

    /// Returns the kind for the label, which is [`Kind::Other`] if only a newer release has that label.
    pub(crate) fn known_kind(&self) -> Kind {
        Kind::of_label(&self.kind)
    }
}

/// The values in a [`Problem`]. Those that its variant lacks are 0.
#[derive(Default)]
struct Fields {
    /// The node that the problem names. For a lost link, that is the sender.
    node: Option<u64>,
    to: u64,
    version: u32,
    index: u64,
    after: u64,
    at: u64,
}

impl Fields {
    // `Problem` is non-exhaustive, so only this lint notices a new variant. That variant also needs a row in the table.
    #[deny(clippy::wildcard_enum_match_arm)]
    fn of(problem: Problem) -> Self {
        let mut fields = Self::default();
        match problem {
            Problem::StoreStalled
            | Problem::NoLeader
            | Problem::BeingRemoved
            | Problem::SnapshotDamaged
            | Problem::LostData
            | Problem::LeaderLacksCommits
            | Problem::NotFounded
            | Problem::NotJoined => {}
            Problem::MemberLostData(node)
            | Problem::MemberSilent(node)
            | Problem::MemberTakesNothing(node)
            | Problem::MemberRejectsSnapshot(node)
            | Problem::MemberOutpaced(node)
            | Problem::MemberNeedsCopy(node)
            | Problem::Unreachable { node }
            | Problem::RefusedBy { node }
            | Problem::MemberStalled { node }
            | Problem::WitnessInUse { witness: node }
            | Problem::WitnessAhead { node }
            | Problem::WitnessForeign { witness: node }
            | Problem::WitnessWaits { node }
            | Problem::FetchingDatabase { node } => fields.node = Some(node.get()),
            // A node that waits for its node ID has the ID 0.
            Problem::Troubled { node, .. } => fields.node = Some(node.get()).filter(|id| *id != 0),
            Problem::NotUpgraded { node, version } => {
                fields.node = Some(node.get());
                fields.version = version;
            }
            Problem::Outdated { version } => fields.version = version,
            Problem::CommandUnreadable { index }
            | Problem::CommandPanicked { index }
            | Problem::CommandNotSkipped { index } => fields.index = index,
            Problem::StatesDiffer { node, after, at } => {
                fields.node = Some(node.get());
                fields.after = after;
                fields.at = at;
            }
            Problem::LinkLost { from, to } => {
                fields.node = Some(from.get());
                fields.to = to.get();
            }
            _ => {}
        }
        fields
    }

    fn fact(&self, row: &Row, problem: Problem) -> String {
        match (row.source, self.node) {
            (Source::Problem(_), node) => row.fact_with(&[
                ("node", &node.unwrap_or(0)),
                ("to", &self.to),
                ("version", &self.version),
                ("index", &self.index),
                ("after", &self.after),
                ("at", &self.at),
            ]),
            (Source::Trouble(_), Some(node)) => format!("node {node} {}", row.fact),
            (Source::Trouble(_), None) => format!("this node {}", row.fact),
            // The trouble has the row's fact, with the details filled in.
            (Source::Detailed, Some(_)) => problem.to_string(),
            (Source::Detailed, None) => problem.to_string().replacen("node 0", "this node", 1),
            (Source::Named, _) => row.fact_with(&[("text", &problem)]),
        }
    }

    fn remedy(&self, row: &Row) -> Remedy {
        let action = match row.advice.action {
            Action::InstallVersion { .. } => Action::InstallVersion {
                version: self.version,
            },
            action => action,
        };
        let node = match row.advice.target {
            Target::Reporter => None,
            Target::Node => self.node,
            Target::Receiver => Some(self.to),
        };
        Remedy { action, node }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.remedy.after(&self.fact))
    }
}

/// A newer node can send an action that this version does not have.
fn known_remedy<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Remedy, D::Error> {
    let value = serde_json::Value::deserialize(deserializer)?;
    Ok(Remedy::deserialize(value).unwrap_or(Action::RunDoctor.here()))
}

#[cfg(test)]
mod tests {
    use raftbare::NodeId;
    use raftbare::replica::Trouble;

    use super::*;
    use crate::cluster::problem_table::{CORRUPT_PAGE, ID_USED, NO_ADDRESS};
    use crate::cluster::status::detailed_trouble;

    #[test]
    #[rustfmt::skip]
    fn each_source_gives_a_label_a_fact_and_a_remedy() {
        let [none, two, three] = [0, 2, 3].map(NodeId::new);
        let troubled = |node, trouble| Problem::Troubled { node, trouble };
        let corrupt = detailed_trouble::new(CORRUPT_PAGE, &[("table", &"orders")]);
        for (problem, label, node, remedy, fact) in [
            (Problem::NotUpgraded { node: two, version: 7 }, "not_upgraded", Some(2),
                Action::InstallVersion { version: 7 }.at(2), "version 7 waits for node 2"),
            (Problem::LinkLost { from: two, to: three }, "link_lost", Some(2),
                Action::CheckNetwork.at(3), "node 3 receives no messages from node 2"),
            (Problem::BeingRemoved, "no_leader", None, Action::RunDoctor.here(), "no leader is known, and this node is being"),
            (troubled(two, Trouble::SLOW_DISK), "slow_disk", Some(2), Action::CheckDisk.at(2), "node 2 needs"),
            (troubled(three, ID_USED), "witness_id_used", Some(3), Action::CorrectSettings.here(), "node 3 is"),
            (troubled(none, NO_ADDRESS), "not_joined", None, Action::CorrectSettings.here(), "this node does"),
            (troubled(two, corrupt), "database_corrupt", Some(2),
                Action::RunDoctor.here(), "node 2 has a corrupt page in the table orders"),
            (troubled(two, Trouble::new("is hot")), "other", Some(2), Action::RunDoctor.here(), "node 2 is hot"),
        ] {
            let finding = Finding::of(problem);
            assert_eq!((&*finding.kind, finding.node, finding.remedy), (label, node, remedy));
            assert!(finding.fact.starts_with(fact), "{finding}");
        }
    }
}
