//! [`Divergence`]: exchanges the checksums of single tables, so that an alarm of the consistency check can name them.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use raftbare::NodeId;
use raftbare_service::decode;
use raftbare_service::engine::PeerFrame;

use super::Checksums;
use crate::cluster::problem_table::TABLE_DIFFERS;
use crate::cluster::status::detailed_trouble;
use crate::net::frames::Frame;
use crate::net::peers::Peers;
use crate::{Problem, Trouble};

/// The number of checksums that are kept for each node, because nodes reach an index at different times.
const RECENT: usize = 64;
const SCHEMA: &str = "sqlite_schema";

pub(in crate::backend::sqlite) struct Divergence {
    id: NodeId,
    peers: Arc<Peers>,
    own: VecDeque<Checksums>,
    members: BTreeMap<NodeId, Member>,
}

#[derive(Default)]
struct Member {
    recent: VecDeque<Checksums>,
    divergent: BTreeMap<String, Trouble>,
}

impl Divergence {
    pub(crate) fn new(id: NodeId, peers: Arc<Peers>) -> Self {
        Self {
            id,
            peers,
            own: VecDeque::new(),
            members: BTreeMap::new(),
        }
    }

    /// Records checksums of this node, and sends them to the other servers.
    pub(crate) fn record(&mut self, own: Checksums, servers: &[NodeId]) {
        self.members.retain(|id, _| servers.contains(id));
        let frame = (PeerFrame::TABLE_CHECKSUMS, self.id.get(), &own);
        let bytes = postcard::to_allocvec(&frame).unwrap_or_default();
        for id in servers {
            let frame = Frame::new(|it| it.extend(&bytes));
            self.peers.links.send(id.get(), frame);
        }
        self.members.values_mut().for_each(|it| it.compare(&own));
        self.own.push_front(own);
        self.own.truncate(RECENT);
    }

    /// Handles the body of a [`PeerFrame::TableChecksums`]: a node ID and that node's [`Checksums`].
    pub(crate) fn receive(&mut self, body: &[u8]) {
        let Some((from, theirs)) = decode::<(u64, Checksums)>(body) else {
            return;
        };
        let own = at(&self.own, theirs.total.index);
        let member = self.members.entry(NodeId::new(from)).or_default();
        member.recent.push_front(theirs);
        member.recent.truncate(RECENT);
        if let Some(own) = own {
            member.compare(own);
        }
    }

    /// Adds the tables to the alarms that are among the problems.
    pub(crate) fn add_problems(&self, problems: &mut Vec<Problem>) {
        for (&node, member) in &self.members {
            let is_alarm =
                |it: &_| matches!(it, Problem::StatesDiffer { node: id, .. } if *id == node);
            if problems.iter().any(is_alarm) {
                let troubles = member.divergent.values();
                problems.extend(troubles.map(|&trouble| Problem::Troubled { node, trouble }));
            }
        }
    }
}

impl Member {
    fn compare(&mut self, own: &Checksums) {
        let Some(theirs) = at(&self.recent, own.total.index) else {
            return;
        };
        if own.total == theirs.total {
            self.divergent.clear();
        }
        for name in own.divergent_tables(theirs) {
            let entry = self.divergent.entry(name.to_owned());
            entry.or_insert_with(|| trouble(name));
        }
    }
}

impl Checksums {
    pub(super) fn divergent_tables(&self, other: &Self) -> Vec<&str> {
        // With another schema, the tables have their turns at other indexes.
        if self.schema != other.schema {
            return vec![SCHEMA];
        }
        let tables = self.tables.iter();
        tables
            .filter(|(name, own)| {
                other
                    .tables
                    .get(*name)
                    .is_some_and(|checksum| checksum != *own)
            })
            .map(|it| it.0.as_str())
            .collect()
    }
}

fn at(recent: &VecDeque<Checksums>, index: u64) -> Option<&Checksums> {
    recent.iter().find(|it| it.total.index == index)
}

fn trouble(table: &str) -> Trouble {
    detailed_trouble::new(TABLE_DIFFERS, &[("table", &format!("{table:?}"))])
}
