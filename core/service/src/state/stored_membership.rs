//! The roster in a log, for nodes that have just started and for those that are stopped.

use alloc::vec::Vec;

use raftbare::replica::{Payload, Replica};

use super::entry::Entry;
use super::membership::{Member, Membership};
use super::replicated;
use crate::codec::format::FormatError;

/// Returns who is who, also from entries in the log that may not be committed: a node that has just started must recognise
/// the others before it knows what is committed. `snapshot` is the beginning of the stored snapshot.
pub fn membership_in_log<P: Payload>(replica: &Replica<P>, snapshot: &[u8]) -> Membership {
    let mut membership = replicated::membership_in_snapshot(snapshot).unwrap_or_default();
    let cluster = membership.cluster();
    let entries = replica.node().log().entries().iter_with_positions();
    let payloads = entries.filter_map(|(position, _)| replica.payload(position));
    for payload in payloads {
        if let Ok(Entry::Member { member, .. }) = Entry::decode(payload.as_ref()) {
            membership.update(member);
        }
    }
    // If these entries are not committed, another node may be the first one, which gives the cluster its identity.
    membership.with_cluster(cluster)
}

/// Returns the payload with which the log says this of a node.
pub fn member_entry(member: Member) -> Result<Vec<u8>, FormatError> {
    let time_ms = 0; // The time of the cluster never goes back.
    Entry::Member { time_ms, member }.encode()
}
