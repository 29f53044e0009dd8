//! What the checks for progress share: the choice of a bare majority, and the exceptions to the promise that it commits.
//!
//! This interface can change between versions. `guarantees.md` has a line for each [`Exception`].

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use raftbare::{ClusterConfig, Log, LogEntries, LogEntry, LogIndex, Node, NodeId};

use crate::random::Random;

/// A condition under which a healthy, connected majority need not commit at each of its nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Exception {
    /// A pending membership change has gone on, and these nodes are not a majority of its voters.
    MembershipChanged,
    /// A faulty node leads, because it still reaches a quorum. Nodes that it does not reach, or hardly, stay behind.
    LeaderOutsideMajority,
    /// Without stable leadership, a partly connected node can force one election after another.
    DisruptiveNode,
    /// The other nodes commit, and compact the log faster than a follower receives a snapshot.
    WritesOutpaceSnapshot,
    /// Each voter with the newest log of the majority has `never_leads`.
    WinnerNeverLeads,
    /// After `max_log` was lowered, one log exceeds it, and another has no room for that log's entries.
    LogAboveLimit,
    /// The witness refuses its vote to all servers of the majority, because it has stood in for them.
    WitnessIsAhead,
    /// The witness votes only for the holder of its grant, and another server of the majority has a newer log.
    GrantHolderIsBehind,
}

/// Returns the configurations that are in force or can come into force: the committed one, and the later ones in any log.
#[must_use]
pub fn open_configs(logs: &[Log], commit_index: LogIndex) -> Vec<ClusterConfig> {
    // §5.4.1: the newest log has all committed entries.
    let newest = logs.iter().max_by_key(|log| log.last_position());
    let committed = newest.and_then(|log| {
        let index = commit_index.max(log.snapshot_position().index);
        Some(log.get_position_and_config(index)?.1.clone())
    });
    let later = logs
        .iter()
        .flat_map(|log| configs_after(log.entries(), commit_index));
    later.chain(committed).collect()
}

/// Returns the configurations among the entries after this index.
pub fn configs_after(entries: &LogEntries, index: LogIndex) -> impl Iterator<Item = ClusterConfig> {
    entries
        .iter_with_positions()
        .filter_map(move |(position, entry)| match entry {
            LogEntry::ClusterConfig(config) if position.index > index => Some(config),
            _ => None,
        })
}

/// Returns random nodes that are a majority of each set of voters, and would not be without any one of them.
pub fn bare_majority(configs: &[ClusterConfig], random: &mut Random) -> BTreeSet<NodeId> {
    let mut chosen: BTreeSet<NodeId> = voter_sets(configs).flatten().copied().collect();
    let mut order = Vec::from_iter(chosen.iter().copied());
    order.sort_by_cached_key(|_| random.next_u64());
    for id in order {
        chosen.remove(&id);
        if !is_majority(&chosen, configs) {
            chosen.insert(id);
        }
    }
    chosen
}

/// Returns whether these nodes are a majority of each set of voters.
#[must_use]
pub fn is_majority(ids: &BTreeSet<NodeId>, configs: &[ClusterConfig]) -> bool {
    voter_sets(configs).all(|voters| voters.intersection(ids).count() > voters.len() / 2)
}

fn voter_sets(configs: &[ClusterConfig]) -> impl Iterator<Item = &BTreeSet<NodeId>> {
    let sets = configs
        .iter()
        .flat_map(|config| [&config.voters, &config.new_voters]);
    sets.filter(|voters| !voters.is_empty())
}

/// Returns the nodes whose logs are at least as up-to-date as those of all others (§5.4.1).
pub fn with_newest_log<'a>(nodes: &[&'a Node]) -> impl Iterator<Item = &'a Node> {
    let newest = nodes.iter().map(|node| node.log().last_position()).max();
    let is_newest = move |node: &&Node| Some(node.log().last_position()) == newest;
    nodes.iter().copied().filter(is_newest)
}
