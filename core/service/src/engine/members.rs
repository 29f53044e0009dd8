//! Membership changes: [`PendingChanges`] polls the leader for them, and [`ChangeExecutor`] executes them on the
//! leader.

use alloc::string::String;
use alloc::vec::Vec;

use raftbare::replica::{Payload, Refusal, Replica, Ticket};
use raftbare::{ClusterConfig, LogPosition, NodeId};
use serde::{Deserialize, Serialize};

use super::error::{Error, Refused, RequestId, Response};
use crate::state::entry::Entry;
use crate::state::membership::{Member, MemberState, Membership};

/// The address and the store ID that a node publishes to the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct NodeInfo {
    /// The address at which the other nodes reach this node.
    pub address: String,
    /// The store ID: a random number other than 0, chosen when the store was created.
    pub store: u64,
}

/// A membership change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub enum Change {
    /// Adds a node, first as a learner and then as a voter, or changes the address of a member.
    Add {
        /// The node ID.
        id: u64,
        /// The address at which the other nodes reach the node.
        address: String,
        /// The node's [store ID](NodeInfo::store).
        store: u64,
    },
    /// Removes the node with this ID.
    Remove(u64),
}

/// The leader's response to a change: whether the change is complete, or why it is refused.
pub(super) type Progress = Result<bool, Refused>;

/// The membership changes that this node's clients have requested.
#[derive(Debug, Default)]
pub(super) struct PendingChanges {
    pending: Vec<PendingChange>,
    /// The earliest time at which this node may send its own address to the leader again.
    register_at_ms: u64,
}

#[derive(Debug)]
struct PendingChange {
    id: RequestId,
    change: Change,
    send_at_ms: u64,
    /// When the request times out. Each response of a leader extends this deadline. 0 if the request was cancelled.
    deadline_ms: u64,
}

impl PendingChanges {
    /// A change takes several steps, each with its own log entries, and each poll triggers the next step.
    const POLL_MS: u64 = 100;

    pub(super) fn begin(&mut self, id: RequestId, change: Change, now_ms: u64, timeout_ms: u64) {
        let deadline_ms = now_ms.saturating_add(timeout_ms);
        self.pending.push(PendingChange {
            id,
            change,
            send_at_ms: now_ms,
            deadline_ms,
        });
    }

    /// Makes the oldest request for this change time out now.
    pub(super) fn cancel_change(&mut self, change: &Change) {
        let mut open = self
            .pending
            .iter_mut()
            .filter(|pending| pending.deadline_ms > 0);
        if let Some(pending) = open.find(|pending| pending.change == *change) {
            pending.send_at_ms = u64::MAX;
            pending.deadline_ms = 0;
        }
    }

    /// Returns whether this node, a voter, must send its address to the leader now.
    pub(super) fn must_register(
        &mut self,
        id: u64,
        info: &NodeInfo,
        membership: &Membership,
        now_ms: u64,
    ) -> bool {
        let is_due = now_ms >= self.register_at_ms && !is_registered(id, info, membership);
        if is_due {
            self.register_at_ms = now_ms.saturating_add(Self::POLL_MS);
        }
        is_due
    }

    /// Returns the changes that must be sent to the leader now.
    #[inline]
    pub(super) fn take_due(&mut self, now_ms: u64) -> Vec<(Option<RequestId>, Change)> {
        let mut due = Vec::new();
        for pending in self
            .pending
            .iter_mut()
            .filter(|pending| pending.send_at_ms <= now_ms)
        {
            pending.send_at_ms = now_ms.saturating_add(Self::POLL_MS);
            due.push((Some(pending.id), pending.change.clone()));
        }
        due
    }

    /// Handles the leader's response. Returns the result of the request if the change is complete or refused.
    pub(super) fn on_change_progress(
        &mut self,
        id: RequestId,
        progress: Progress,
        now_ms: u64,
        timeout_ms: u64,
    ) -> Option<Response> {
        let position = self
            .pending
            .iter()
            .position(|pending| pending.id == id && pending.deadline_ms > 0)?;
        if progress == Ok(false) {
            let pending = self.pending.get_mut(position)?;
            pending.deadline_ms = now_ms.saturating_add(timeout_ms);
            return None;
        }
        self.pending.remove(position);
        let end = progress.map(|_| Vec::new());
        Some((id, end.map_err(Error::Refused)))
    }

    /// Fails the changes to which no leader has responded in time.
    #[inline]
    pub(super) fn time_out(&mut self, now_ms: u64, responses: &mut Vec<Response>) {
        if self.pending.is_empty() {
            return;
        }
        self.pending.retain(|pending| {
            let keep = now_ms < pending.deadline_ms;
            if !keep {
                responses.push((pending.id, Err(Error::TimedOut)));
            }
            keep
        });
    }

    /// Returns the time of the next poll or timeout.
    #[inline]
    pub(super) fn deadline(&self, leader: Option<NodeId>) -> u64 {
        let times = self.pending.iter().map(|pending| match leader {
            Some(_) => pending.send_at_ms.min(pending.deadline_ms),
            None => pending.deadline_ms,
        });
        times.min().unwrap_or(u64::MAX)
    }
}

/// Returns whether this voter has nothing to register: its member record is up to date, or it is removed, or its node
/// ID belongs to another store.
fn is_registered(id: u64, info: &NodeInfo, membership: &Membership) -> bool {
    membership.get(id).is_some_and(|listed| {
        let is_same = listed.address == info.address && listed.standing == MemberState::Member;
        is_same || listed.store != info.store || listed.standing == MemberState::Removed
    })
}

/// Executes membership changes on the leader.
///
/// Each step is derived from the current Raft configuration and membership, and the requester polls until the change is
/// complete. So a new leader continues where the old leader has stopped.
#[derive(Debug, Default)]
pub(super) struct ChangeExecutor {
    /// The learner that is being promoted, with the ticket of that change.
    adding: Option<(Ticket, u64)>,
    /// A learner whose addition was undone because it did not respond. The next request to add it is refused.
    unreachable_node: Option<u64>,
    /// The node whose removal this leader has last proposed, with the position of that entry.
    removed: Option<(u64, LogPosition)>,
    /// The node whose removal was last requested, with the cluster time until which it is not added. A concurrent
    /// addition and removal would undo each other's steps.
    leaving: Option<(u64, u64)>,
}

impl ChangeExecutor {
    /// Forgets the deadline that refers to the old clock.
    pub(super) fn on_clock_reset(&mut self) {
        self.leaving = None;
    }

    /// Executes the next step of a change. Returns `None` if this node is not the leader.
    pub(super) fn step<P: Payload>(
        &mut self,
        replica: &mut Replica<P>,
        membership: &Membership,
        change: &Change,
        time_ms: u64,
    ) -> Option<Progress> {
        if !replica.node().role().is_leader() {
            return None;
        }
        Some(match change {
            Change::Add { id, address, store } => {
                let new = Member {
                    id: *id,
                    address: address.clone(),
                    store: *store,
                    standing: MemberState::Joining,
                };
                self.add(replica, membership, new, time_ms)
            }
            Change::Remove(id) => self.remove(replica, membership, *id, time_ms),
        })
    }

    /// Adds a node in three steps: publishes its address, makes it a voter, and records the promotion in the
    /// membership.
    fn add<P: Payload>(
        &mut self,
        replica: &mut Replica<P>,
        membership: &Membership,
        mut new: Member,
        time_ms: u64,
    ) -> Progress {
        let id = NodeId::new(new.id);
        let old = membership.get(new.id);
        if old.is_some_and(|old| old.store != new.store || old.standing == MemberState::Removed) {
            return Err(Refused::NumberUsed);
        }
        let is_leaving = |(id, until_ms)| id == new.id && time_ms < until_ms;
        if self.leaving.is_some_and(is_leaving) || self.is_removing(replica, new.id) {
            return Ok(false);
        }
        if self
            .unreachable_node
            .take_if(|node| *node == new.id)
            .is_some()
        {
            return Err(Refused::Silent);
        }
        let config = replica.node().config();
        let is_voter = config.voters.contains(&id) && !config.is_joint_consensus();
        let has_address = old.is_some_and(|old| old.address == new.address);
        if is_voter {
            let is_done = has_address && old.is_some_and(|old| old.standing == MemberState::Member);
            if !is_done {
                new.standing = MemberState::Member;
                propose_member(replica, new, time_ms);
            }
            return Ok(is_done);
        }
        if !has_address {
            propose_member(replica, new, time_ms);
            return Ok(false);
        }
        match replica.add_member(id) {
            Ok(ticket) => self.adding = Some((ticket, new.id)),
            Err(refusal) => fail_if_permanent(refusal)?,
        }
        Ok(false)
    }

    /// Removes a node in two steps: takes it out of the Raft configuration, and marks it as removed in the membership.
    fn remove<P: Payload>(
        &mut self,
        replica: &mut Replica<P>,
        membership: &Membership,
        id: u64,
        time_ms: u64,
    ) -> Progress {
        // Each poll of the removal renews this time, so it covers a few lost polls.
        self.leaving = Some((id, time_ms.saturating_add(5 * PendingChanges::POLL_MS)));
        let is_out = |config: &ClusterConfig| {
            !config.contains(NodeId::new(id)) && !config.is_joint_consensus()
        };
        if !is_out(replica.node().config())
            && let Err(refusal) = replica.remove_member(NodeId::new(id))
        {
            fail_if_permanent(refusal)?;
        }
        // A learner leaves the configuration at once. It must be marked as removed before its join polls again,
        // or that poll would add it back.
        if !is_out(replica.node().config()) {
            return Ok(false);
        }
        let old = membership.get(id);
        let is_done = old.is_some_and(|old| old.standing == MemberState::Removed);
        let member = Member {
            id,
            address: String::new(),
            store: old.map_or(0, |old| old.store),
            standing: MemberState::Removed,
        };
        if !is_done && !self.is_removing(replica, id) && propose_member(replica, member, time_ms) {
            self.removed = Some((id, replica.node().log().last_position()));
        }
        Ok(is_done)
    }

    /// Returns whether the removal of this node is in the log, but not applied yet.
    fn is_removing<P: Payload>(&self, replica: &Replica<P>, id: u64) -> bool {
        self.removed.is_some_and(|(removed, at)| {
            removed == id
                && at.term == replica.node().current_term()
                && at.index > replica.delivered_index()
        })
    }

    /// Handles the end of an addition that has failed.
    pub(super) fn on_abandoned(&mut self, ticket: Ticket) {
        if let Some((_, id)) = self.adding.take_if(|(addition, _)| *addition == ticket) {
            self.unreachable_node = Some(id);
        }
    }
}

/// Returns a node that has left the Raft configuration, but is not marked as removed. A node that has requested its own
/// removal no longer knows a leader to poll for the last step.
pub(super) fn half_removed(membership: &Membership, config: &ClusterConfig) -> Option<u64> {
    let members = membership
        .members()
        .iter()
        .filter(|member| member.standing == MemberState::Member);
    let gone = members
        .map(|member| member.id)
        .find(|id| !config.contains(NodeId::new(*id)));
    gone.filter(|_| !config.is_joint_consensus())
}

/// Returns an error if a retry cannot succeed.
fn fail_if_permanent(refusal: Refusal) -> Result<(), Refused> {
    match refusal.is_temporary() {
        true => Ok(()),
        false => Err(Refused::Impossible),
    }
}

/// Proposes a member record. Returns `false` if the replica does not accept it now; the next poll retries.
fn propose_member<P: Payload>(replica: &mut Replica<P>, member: Member, time_ms: u64) -> bool {
    Entry::Member { time_ms, member }.propose(replica).is_some()
}
