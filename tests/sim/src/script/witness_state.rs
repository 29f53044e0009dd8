//! [`WitnessState`]: the memory of a script's witnesses, and of the servers about them.

use alloc::collections::BTreeMap;

use raftbare::NodeId;
use raftbare::witness::{Witness, Witnesses};

/// The witnesses. Each is also among the servers of the world, with a copy of its node, and its record as the disk.
#[derive(Debug, Default, Clone)]
pub(super) struct WitnessState {
    /// Each witness that was ever started; `None` while it is down.
    pub(super) witnesses: BTreeMap<NodeId, Option<Witness>>,
    /// For each witness, the leader that has its grant.
    pub(super) grant_holders: BTreeMap<NodeId, Option<NodeId>>,
    /// The view that each running server has of them.
    views: BTreeMap<NodeId, Witnesses>,
}

impl WitnessState {
    pub(super) fn view(&mut self, server: NodeId) -> &mut Witnesses {
        self.views.entry(server).or_insert_with(|| {
            let mut view = Witnesses::default();
            view.set(self.witnesses.keys().copied());
            view
        })
    }

    /// Adds a witness that is down, and makes it known to all servers.
    pub(super) fn add(&mut self, id: NodeId) {
        self.witnesses.insert(id, None);
        for view in self.views.values_mut() {
            view.set(self.witnesses.keys().copied());
        }
    }

    /// Forgets everything that this server or witness had in memory.
    pub(super) fn crash(&mut self, id: NodeId) {
        self.views.remove(&id);
        self.witnesses.entry(id).and_modify(|it| *it = None);
    }
}
