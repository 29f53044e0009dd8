//! The status of a node, as bytes for JavaScript.

use alloc::vec::Vec;

use raftbare::replica::Problem;
use raftbare::{NodeId, Role};

use super::bootstrap::Heard;
use super::items::Items;
use super::member::Member;

/// The problems that a status can list. A number follows each: that of a node, a version, an index, or 0.
#[derive(Debug, Clone, Copy)]
enum Trouble {
    Other,
    StoreStalled,
    NoLeader,
    MemberSilent,
    MemberLostData,
    /// A first node has not answered yet, so there is no cluster.
    FirstNodeMissing,
    /// A first node has another list.
    OtherList,
    Strangers,
    LostData,
    SnapshotDamaged,
    MemberRejectsSnapshot,
    NotUpgraded,
    Outdated,
    CommandUnreadable,
    MemberStalled,
}

impl Trouble {
    /// In an open cluster, JavaScript has the words and the remedies for these.
    fn is_about_presence(self) -> bool {
        matches!(
            self,
            Self::NoLeader | Self::MemberSilent | Self::MemberLostData | Self::LostData
        )
    }
}

impl Member {
    /// Writes role, leader, term, whether this node is outdated, the number of voters and these, the number of problems
    /// and these.
    pub(super) fn status(&self, now_ms: u64, result: &mut Vec<u8>) {
        let node = self.engine.replica().node();
        result.number(match node.role() {
            Role::Follower => 0,
            Role::Candidate => 1,
            Role::Leader => 2,
        });
        result.number(node.leader_id().map_or(0, NodeId::get));
        result.number(node.current_term().get());
        result.number(self.fault().is_some().into());
        let voters = &node.config().voters;
        result.number(voters.len() as u64);
        voters.iter().for_each(|id| result.number(id.get()));

        let mut problems = self.troubles(now_ms);
        if problems.is_empty() {
            problems = self.engine.replica().problems().map(trouble).collect();
        }
        if self.is_open {
            problems.retain(|it| !it.0.is_about_presence());
        }
        match self.newer {
            Some(version) => problems.push((Trouble::Outdated, version.into())),
            None => problems.extend(self.engine.problems().map(trouble)),
        }
        if self.has_strangers {
            problems.push((Trouble::Strangers, 0));
        }
        result.number(problems.len() as u64);
        for (trouble, id) in problems {
            result.number(trouble as u64);
            result.number(id);
        }
    }

    /// Returns why there is no cluster yet.
    fn troubles(&self, now_ms: u64) -> Vec<(Trouble, u64)> {
        let Some(founding) = &self.founding else {
            return Vec::new();
        };
        let trouble = |id| match founding.heard(id, now_ms) {
            None => Some((Trouble::FirstNodeMissing, id)),
            Some(Heard::OtherList) => Some((Trouble::OtherList, id)),
            Some(Heard::New | Heard::Member) => None,
        };
        founding.others().filter_map(trouble).collect()
    }
}

fn trouble(problem: Problem) -> (Trouble, u64) {
    match problem {
        Problem::StoreStalled => (Trouble::StoreStalled, 0),
        Problem::NoLeader => (Trouble::NoLeader, 0),
        Problem::MemberSilent(id) => (Trouble::MemberSilent, id.get()),
        Problem::MemberLostData(id) => (Trouble::MemberLostData, id.get()),
        Problem::LostData => (Trouble::LostData, 0),
        Problem::SnapshotDamaged => (Trouble::SnapshotDamaged, 0),
        Problem::MemberRejectsSnapshot(id) => (Trouble::MemberRejectsSnapshot, id.get()),
        Problem::MemberTakesNothing(id) => (Trouble::Other, id.get()),
        Problem::NotUpgraded { node, .. } => (Trouble::NotUpgraded, node.get()),
        Problem::Outdated { version } => (Trouble::Outdated, version.into()),
        Problem::CommandUnreadable { index } => (Trouble::CommandUnreadable, index),
        Problem::MemberStalled { node } => (Trouble::MemberStalled, node.get()),
        _ => (Trouble::Other, 0),
    }
}
