//! [`Census`]: which members of one cluster were found, and which of them the cluster can do without.

use std::ops::Deref;

use super::{Answer, MemberView, Observation, Step, View};
use crate::cluster::problem_table::Kind;
use crate::{Action, Finding, Remedy};

// Groups of problem kinds.
/// The node's thread does not run, so the rest of its status is out of date.
pub(super) const BLOCKED: &[Kind] = &[Kind::Hung, Kind::LongWork, Kind::LongCommand];
pub(super) const SILENT: &[Kind] = &[Kind::MemberSilent, Kind::Unreachable];
pub(super) const LOST_DATA: &[Kind] = &[Kind::MemberLostData, Kind::LostData];
/// A witness answers, but does not vote.
pub(super) const NO_VOTE: &[Kind] = &[
    Kind::RefusedBy,
    Kind::WitnessForeign,
    Kind::WitnessSuperseded,
    Kind::RecoveryUnfinished,
];
pub(super) const BAD_DISK: &[Kind] = &[
    Kind::StoreStalled,
    Kind::StalledDisk,
    Kind::WitnessStorageFailed,
];
/// The node's data directory is not a complete copy.
pub(super) const BAD_COPY: &[Kind] = &[Kind::StoreMissing, Kind::DatabaseCorrupt, Kind::NoDonor];
pub(super) const DIVERGED: &[Kind] = &[Kind::Diverged];

/// A server that has answered.
#[derive(Clone, Copy)]
pub(super) struct Server<'a> {
    pub(super) address: &'a str,
    pub(super) view: &'a View,
}

impl Deref for Server<'_> {
    type Target = View;

    fn deref(&self) -> &View {
        self.view
    }
}

impl<'a> Server<'a> {
    /// Returns each server once, even if it has several addresses.
    pub(super) fn all(observations: &'a [Observation]) -> Vec<Self> {
        let mut all = Vec::<Self>::new();
        for Observation { address, answer } in observations {
            let Answer::Server(view) = answer else {
                continue;
            };
            // Nodes without a store ID cannot be told apart, so each of their addresses counts.
            let is_same = |known: &Self| known.id == view.id && known.store == view.store;
            if view.store == 0 || !all.iter().any(is_same) {
                all.push(Self { address, view });
            }
        }
        all
    }

    pub(super) fn node(&self) -> Option<u64> {
        Some(self.id).filter(|it| *it != 0)
    }

    pub(super) fn name(&self) -> String {
        match (self.id, self.address) {
            (0, "") => "this node".into(),
            (0, address) => format!("the node at {address}"),
            (id, _) => format!("node {id}"),
        }
    }

    pub(super) fn step(&self, action: Action) -> Step {
        Step::new(
            Remedy {
                action,
                node: self.node(),
            },
            self.address,
        )
    }

    /// Returns the fact of one of this server's problems, so that it is clear who "this node" is.
    pub(super) fn quote(&self, problem: &Finding) -> String {
        let (name, fact) = (self.name(), &problem.fact);
        match fact.strip_prefix("this node") {
            Some(rest) => format!("{name}{rest}"),
            None if problem.node.is_some() && !fact.to_lowercase().contains("this ") => {
                fact.clone()
            }
            None => format!("{name} reports: {fact}"),
        }
    }
}

/// A problem, with the server that reports it.
#[derive(Clone, Copy)]
pub(super) struct Reported<'a> {
    pub(super) by: Server<'a>,
    pub(super) problem: &'a Finding,
}

impl Reported<'_> {
    /// Returns the node that the problem concerns.
    pub(super) fn subject(&self) -> u64 {
        self.problem.node.unwrap_or(self.by.id)
    }
}

/// The members of one cluster, as its most up-to-date server lists them, and what each has said.
///
/// `reference` is one of `servers`. It has data, and has given its status. If any server serves, `reference` does.
pub(super) struct Census<'a> {
    observations: &'a [Observation],
    /// The servers that have answered, except removed ones.
    pub(super) servers: Vec<Server<'a>>,
    /// The server whose membership is most up to date.
    pub(super) reference: Server<'a>,
}

impl<'a> Census<'a> {
    /// Returns `None` unless a server with data has given its status.
    pub(super) fn take(observations: &'a [Observation], all: &[Server<'a>]) -> Option<Self> {
        let mut servers = all.to_vec();
        servers.retain(|server| {
            !(server.has_data() && all.iter().any(|other| other.removed.contains(&server.id)))
        });
        let candidates = servers
            .iter()
            .filter(|it| it.has_data() && it.serves.is_some());
        // Among equals, the first wins, which is the asking node.
        let reference = *candidates
            .rev()
            .max_by_key(|it| (it.serves(), it.last_entry))?;
        Some(Self {
            observations,
            servers,
            reference,
        })
    }

    pub(super) fn serves(&self) -> bool {
        self.reference.serves()
    }

    pub(super) fn members(&self) -> impl Iterator<Item = &'a MemberView> + Clone {
        self.reference.view.members.iter()
    }

    pub(super) fn member(&self, id: u64) -> Option<&'a MemberView> {
        self.members().find(|it| it.id == id)
    }

    /// Returns a member, if it has answered with its own store.
    pub(super) fn server(&self, id: u64) -> Option<Server<'a>> {
        let member = self.member(id)?;
        self.servers.iter().copied().find(|it| it.is(member))
    }

    pub(super) fn answer_at(&self, address: &str) -> Option<&'a Answer> {
        let found = self.observations.iter().find(|it| it.address == address);
        found.map(|it| &it.answer)
    }

    /// Returns the current problems of the members.
    pub(super) fn problems(&self) -> impl Iterator<Item = Reported<'a>> {
        let servers = self.members().filter_map(|member| self.server(member.id));
        servers.flat_map(|by| {
            // A blocked node cannot update its status. But a bad copy stays bad, and must keep that node from a restart.
            let is_current = move |problem: &&Finding| {
                let kind = problem.known_kind();
                !by.reports(BLOCKED) || BLOCKED.contains(&kind) || BAD_COPY.contains(&kind)
            };
            let current = by.view.problems.iter().filter(is_current);
            current.map(move |problem| Reported { by, problem })
        })
    }

    /// Returns a problem of one of these kinds that concerns node `id`, whoever reports it.
    pub(super) fn find(&self, id: u64, kinds: &[Kind]) -> Option<Reported<'a>> {
        self.problems()
            .find(|it| it.subject() == id && kinds.contains(&it.problem.known_kind()))
    }

    /// Returns whether a problem of one of these groups concerns node `id`.
    pub(super) fn has(&self, id: u64, groups: &[&[Kind]]) -> bool {
        groups.iter().any(|kinds| self.find(id, kinds).is_some())
    }

    /// Returns whether node `id` has found a corrupt page in its own database.
    pub(super) fn is_corrupt(&self, id: u64) -> bool {
        let mut own = self
            .problems()
            .filter(|it| it.by.id == id && it.subject() == id);
        own.any(|it| it.problem.known_kind() == Kind::DatabaseCorrupt)
    }

    /// Returns whether a member does not answer, or answers without a valid vote.
    pub(super) fn is_missing(&self, member: &MemberView) -> bool {
        if member.is_witness {
            // The doctor cannot ask a witness, so it relies on the servers.
            self.has(member.id, &[SILENT, NO_VOTE, LOST_DATA])
        } else {
            self.server(member.id).is_none() || self.has(member.id, &[LOST_DATA])
        }
    }

    /// Returns whether a member can take part in a commit now. A member without its store still can, although it is not a copy.
    fn can_commit(&self, member: &MemberView) -> bool {
        let others = [
            Kind::MemberSilent,
            Kind::MemberRejectsEntries,
            Kind::MemberRejectsSnapshot,
        ];
        !self.is_missing(member) && !self.has(member.id, &[BLOCKED, BAD_DISK, &others])
    }

    /// Returns a voter other than node `id` that has just proved to hold all acknowledged writes.
    pub(super) fn other_copy(&self, id: u64) -> Option<Server<'a>> {
        let voters = self
            .members()
            .filter(|it| it.id != id && it.is_voter && self.can_commit(it));
        voters
            .filter_map(|it| self.server(it.id))
            .find(|it| it.serves() && !self.has(it.id, &[BAD_COPY, DIVERGED]))
    }

    /// Returns whether the cluster keeps its data and a quorum without node `id`, before and after a removal.
    pub(super) fn can_spare(&self, id: u64) -> bool {
        let voters = self.members().filter(|voter| voter.is_voter);
        let remaining = voters.clone().filter(|voter| voter.id != id);
        // A node that still serves can help to commit its own removal.
        let helps = self.server(id).is_some_and(|server| server.serves());
        let can_remove = is_majority(voters, |voter| {
            self.can_commit(voter) || (voter.id == id && helps)
        });
        self.other_copy(id).is_some()
            && can_remove
            && is_majority(remaining, |voter| self.can_commit(voter))
    }

    pub(super) fn step(&self, action: Action, id: u64) -> Step {
        let address = self.server(id).map(|it| it.address);
        let address = address.or_else(|| Some(&self.member(id)?.address));
        Step::new(action.at(id), address.unwrap_or_default())
    }

    /// Returns a step that takes a member or its data out of the cluster, if that is safe now.
    pub(super) fn take_out(&self, action: Action, id: u64) -> Option<Step> {
        let helper = self.servers.iter().find(|it| it.id != id && it.serves())?;
        self.can_spare(id)
            .then(|| self.step(action, id).run_at(helper.address))
    }
}

pub(super) fn is_majority<T>(
    all: impl Iterator<Item = T> + Clone,
    counts: impl Fn(&T) -> bool,
) -> bool {
    2 * all.clone().filter(counts).count() > all.count()
}
