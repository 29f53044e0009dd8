//! The status of a node, as bytes for JavaScript. `items` says why the codes have explicit numbers.
#![allow(unreachable_pub, reason = "wasm-bindgen exports only public enums")]

use alloc::vec::Vec;

use raftbare::replica::Problem;
use raftbare::{NodeId, Role};
use wasm_bindgen::prelude::wasm_bindgen;

use super::bootstrap::PeerState;
use super::items::Items;
use super::member::Member;

/// The code of a [`Role`].
#[wasm_bindgen]
#[derive(Debug, Clone, Copy)]
pub enum MemberRole {
    Follower = 0,
    Candidate = 1,
    Leader = 2,
}

/// The problems that a status can list. Each has an argument: a node ID, a version, an index, or 0.
#[wasm_bindgen]
#[derive(Debug, Clone, Copy)]
pub enum ProblemCode {
    MemberTakesNothing = 0,
    StoreStalled = 1,
    NoLeader = 2,
    MemberSilent = 3,
    MemberLostData = 4,
    /// An initial node has not responded yet, so there is no cluster.
    FirstNodeMissing = 5,
    /// An initial node is configured with another initial cluster.
    OtherFirstNodes = 6,
    OtherCluster = 7,
    LostData = 8,
    SnapshotDamaged = 9,
    MemberRejectsSnapshot = 10,
    NotUpgraded = 11,
    Outdated = 12,
    CommandUnreadable = 13,
    MemberStalled = 14,
    /// A problem that only other runtimes should have.
    Unknown = 15,
    MemberOutpaced = 16,
    LeaderLacksCommits = 17,
}

impl ProblemCode {
    /// Returns whether JavaScript reports this problem itself when the membership is dynamic.
    fn is_reported_by_javascript(self) -> bool {
        matches!(
            self,
            Self::NoLeader | Self::MemberSilent | Self::MemberLostData | Self::LostData
        )
    }
}

impl Member {
    /// Writes the role, the leader, the term, whether this node is outdated, the list of voters, and the list of
    /// problems. Each list starts with its length.
    pub(super) fn status(&self, now_ms: u64, result: &mut Vec<u8>) {
        let node = self.engine.replica().node();
        let role = match node.role() {
            Role::Follower => MemberRole::Follower,
            Role::Candidate => MemberRole::Candidate,
            Role::Leader => MemberRole::Leader,
        };
        result.number(role as u64);
        result.number(node.leader_id().map_or(0, NodeId::get));
        result.number(node.current_term().get());
        result.number(self.fault().is_some().into());
        let voters = &node.config().voters;
        result.number(voters.len() as u64);
        voters.iter().for_each(|id| result.number(id.get()));

        let mut problems = self.bootstrap_problems(now_ms);
        if problems.is_empty() {
            problems = self.engine.replica().problems().map(problem_code).collect();
        }
        if self.is_dynamic {
            problems.retain(|(code, _)| !code.is_reported_by_javascript());
        }
        match self.newer_version {
            Some(version) => problems.push((ProblemCode::Outdated, version.into())),
            None => problems.extend(self.engine.problems().map(problem_code)),
        }
        if self.sees_other_cluster {
            problems.push((ProblemCode::OtherCluster, 0));
        }
        result.number(problems.len() as u64);
        for (code, argument) in problems {
            result.number(code as u64);
            result.number(argument);
        }
    }

    /// Returns why there is no cluster yet.
    fn bootstrap_problems(&self, now_ms: u64) -> Vec<(ProblemCode, u64)> {
        let Some(bootstrap) = &self.bootstrap else {
            return Vec::new();
        };
        let problem = |id| match bootstrap.peer_state(id, now_ms) {
            None => Some((ProblemCode::FirstNodeMissing, id)),
            Some(PeerState::OtherFirstNodes) => Some((ProblemCode::OtherFirstNodes, id)),
            Some(PeerState::New | PeerState::Member) => None,
        };
        bootstrap.peer_ids().filter_map(problem).collect()
    }
}

// The enum is not exhaustive, so only this lint finds a variant that has no code.
#[deny(clippy::wildcard_enum_match_arm)]
fn problem_code(problem: Problem) -> (ProblemCode, u64) {
    match problem {
        Problem::StoreStalled => (ProblemCode::StoreStalled, 0),
        // JavaScript learns of a removal from the other members, and reports it itself.
        Problem::NoLeader | Problem::BeingRemoved => (ProblemCode::NoLeader, 0),
        Problem::MemberSilent(id) => (ProblemCode::MemberSilent, id.get()),
        Problem::MemberLostData(id) => (ProblemCode::MemberLostData, id.get()),
        Problem::LostData => (ProblemCode::LostData, 0),
        Problem::LeaderLacksCommits => (ProblemCode::LeaderLacksCommits, 0),
        Problem::SnapshotDamaged => (ProblemCode::SnapshotDamaged, 0),
        Problem::MemberRejectsSnapshot(id) => (ProblemCode::MemberRejectsSnapshot, id.get()),
        Problem::MemberTakesNothing(id) => (ProblemCode::MemberTakesNothing, id.get()),
        Problem::MemberOutpaced(id) => (ProblemCode::MemberOutpaced, id.get()),
        Problem::NotUpgraded { node, .. } => (ProblemCode::NotUpgraded, node.get()),
        Problem::Outdated { version } => (ProblemCode::Outdated, version.into()),
        Problem::CommandUnreadable { index } => (ProblemCode::CommandUnreadable, index),
        Problem::MemberStalled { node } => (ProblemCode::MemberStalled, node.get()),
        Problem::WitnessInUse { .. }
        | Problem::MemberNeedsCopy(_)
        | Problem::Unreachable { .. }
        | Problem::RefusedBy { .. }
        | Problem::NotFounded
        | Problem::NotJoined
        | Problem::CommandPanicked { .. }
        | Problem::CommandNotSkipped { .. }
        | Problem::StatesDiffer { .. }
        | Problem::WitnessAhead { .. }
        | Problem::WitnessForeign { .. }
        | Problem::WitnessWaits { .. }
        | Problem::FetchingDatabase { .. }
        | Problem::Troubled { .. }
        | Problem::LinkLost { .. } => (ProblemCode::Unknown, 0),
        _ => (ProblemCode::Unknown, 0),
    }
}
