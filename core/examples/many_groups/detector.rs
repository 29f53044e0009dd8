//! One failure detector per host, in place of the heartbeats of its sleeping groups. Safety does not depend on it.

use std::collections::BTreeMap;

use raftbare::NodeId;

use super::group::Frame;
use crate::simulation::io::Io;

const PING_MS: u64 = 100;
const DOWN_AFTER_MS: u64 = 500;

pub(crate) struct Detector {
    peers: BTreeMap<NodeId, Peer>,
    ping_at: u64,
}

#[derive(Default)]
struct Peer {
    down_at: u64,
    is_up: bool,
}

impl Detector {
    pub(crate) fn new(id: NodeId, hosts: &[NodeId]) -> Self {
        let others = hosts.iter().filter(|&&host| host != id);
        Self {
            peers: others.map(|&host| (host, Peer::default())).collect(),
            ping_at: 0,
        }
    }

    pub(crate) fn record_frame(&mut self, from: NodeId, now: u64) {
        if let Some(peer) = self.peers.get_mut(&from) {
            peer.down_at = now + DOWN_AFTER_MS;
        }
    }

    /// Sends the pings that are due. Returns whether a host has gone down or come up.
    pub(crate) fn update(&mut self, io: &mut Io<Frame>) -> bool {
        if io.now >= self.ping_at {
            self.ping_at = io.now + PING_MS;
            self.peers.keys().for_each(|&to| io.send(to, Frame::Ping));
        }
        let mut has_changed = false;
        for peer in self.peers.values_mut() {
            let is_up = io.now < peer.down_at;
            has_changed |= is_up != peer.is_up;
            peer.is_up = is_up;
        }
        has_changed
    }

    pub(crate) fn is_up(&self, id: NodeId) -> bool {
        self.peers.get(&id).is_some_and(|peer| peer.is_up)
    }
}
