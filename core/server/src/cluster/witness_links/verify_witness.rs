//! [`Verdict`]: whether the witness on a link is the witness that the cluster expects.
//!
//! A witness's [`Seat`] is its identity: cluster ID, node ID and store ID.

use raftbare::replica::Problem;
use raftbare::witness;
use raftbare_service::engine::{MemberState, Membership};
use raftbare_service::witness::{Record, Seat};

/// What the task of a link reports about its witness.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct WitnessReport {
    pub(crate) problem: Option<Problem>,
    /// What is wrong with the witness's certificate, or with the TLS handshake.
    pub(crate) tls_problem: Option<Problem>,
    /// The witness's persistent Raft state, if it is a member.
    pub(crate) record: Option<witness::Record>,
    /// The number of records that the witness's flash can still take, if it is a board.
    pub(crate) writes_left: Option<u64>,
    /// The storage latency that the witness reports, if it is a member.
    pub(crate) store_ms: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The witness has the expected seat, with this store ID. The cluster may still be adding it.
    Seated(u64),
    /// The witness is unassigned, and can take the seat.
    Free,
    /// The witness still has the seat of a removed member, with this store ID. It must leave that seat first.
    Former(u64),
    /// This node does not know its own cluster yet.
    Unknown,
    /// The member has lost its record, or a blank witness has replaced it.
    Erased,
    /// A `recover` on the server with this node ID has dismissed the witness.
    Dismissed(u64),
    /// The witness has left, or has a seat in this cluster that this node does not know. Another server has removed the
    /// witness, or was recovered.
    Superseded,
    /// The witness has this unrelated seat.
    Foreign(Seat),
}

/// Returns whether a seat belongs to the cluster with this membership. The cluster ID is the store ID of the first member,
/// but a restarted node knows its members before it knows which was first, so any member matches.
pub(crate) fn is_of_cluster(seat: Seat, membership: &Membership) -> bool {
    membership
        .members()
        .iter()
        .any(|it| it.store == seat.cluster)
}

impl Verdict {
    /// Classifies the record of the witness that responds at the endpoint of node `id`.
    pub(crate) fn of(id: u64, record: Option<Record>, membership: &Membership) -> Self {
        let is_listed = |seat: Seat| {
            membership
                .get(seat.id)
                .filter(|member| member.store == seat.store)
        };
        let Some(record @ Record { seat, has_left, .. }) = record else {
            return membership.get(id).map_or(Self::Free, |_| Self::Erased);
        };
        match (membership.get(id), is_listed(seat)) {
            (Some(_), Some(_)) if seat.id == id && has_left => record
                .dismissed_by()
                .map_or(Self::Superseded, Self::Dismissed),
            (Some(_), Some(_)) if seat.id == id => Self::Seated(seat.store),
            (Some(_), None) if is_of_cluster(seat, membership) => Self::Superseded,
            (Some(_), _) => Self::Foreign(seat),
            (None, _) if has_left => Self::Free,
            (None, Some(it)) if it.standing == MemberState::Removed => Self::Former(seat.store),
            (None, _) => match membership.cluster() {
                None => Self::Unknown,
                Some(cluster) if (cluster, id) == (seat.cluster, seat.id) => {
                    Self::Seated(seat.store)
                }
                Some(_) => Self::Foreign(seat),
            },
        }
    }
}
