//! Serializes the fields of a [`Status`](super::Status) whose types come from crates without serde.

use raftbare::Role;
use raftbare::replica::Problem;
use raftbare_service::engine::LeaderChange;
use serde::{Serialize, Serializer};

use super::Finding;
use super::problem_kind::shown;

#[derive(Serialize)]
struct Described {
    #[serde(flatten)]
    finding: Finding,
    message: String,
    command: Option<String>,
}

pub(super) fn role<S: Serializer>(role: &Role, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(role)
}

pub(super) fn problems<S: Serializer>(all: &[Problem], serializer: S) -> Result<S::Ok, S::Error> {
    let described = shown(all).map(Finding::of).map(|finding| Described {
        message: finding.to_string(),
        command: finding.remedy.command(),
        finding,
    });
    serializer.collect_seq(Vec::from_iter(described))
}

pub(super) fn leader_changes<S: Serializer>(
    changes: &[LeaderChange],
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(changes.iter().map(LeaderChange::to_string))
}
