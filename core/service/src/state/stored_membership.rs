//! Reads and writes the membership without applying the log, for nodes that have just started or are offline.

use alloc::vec::Vec;

use raftbare::replica::{Payload, Replica};

use super::entry::Entry;
use super::membership::{Member, Membership};
use super::replicated;
use crate::codec::format::FormatError;

/// Returns the membership, including entries that may not be committed: a node that has just started must recognize its
/// peers before it learns the commit index. `snapshot` is the beginning of the stored snapshot.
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
    // The first member determines the cluster ID, and an uncommitted first entry can still be replaced.
    membership.with_cluster(cluster)
}

/// Returns the payload of a log entry that adds or updates this member.
pub fn member_entry(member: Member) -> Result<Vec<u8>, FormatError> {
    let time_ms = 0; // The cluster time is monotonic, so this leaves it unchanged.
    Entry::Member { time_ms, member }.encode()
}
