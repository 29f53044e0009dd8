//! A [`Member`] whose program is too old for the data of its cluster.

use alloc::vec::Vec;

use raftbare_service::engine::Fault;

use super::items::{Items, Kind, Reason};
use super::member::Member;

impl Member {
    /// Returns why the state cannot follow the log.
    pub(super) fn fault(&self) -> Option<Fault> {
        let stall = self.engine.stall().map(|it| it.fault);
        self.newer.map(Fault::Newer).or(stall)
    }

    /// Returns why this node must stop, and a version or 0. Only a program with `needsVersion` expects to run without a
    /// state.
    pub(super) fn must_stop(&self) -> Option<(Reason, u32)> {
        match self.fault()? {
            _ if self.engine.machine().agrees() => None,
            Fault::Newer(version) => Some((Reason::Newer, version)),
            _ => Some((Reason::Unreadable, 0)),
        }
    }

    /// Writes the agreed version, if there is one. JavaScript needs it before it saves its state.
    pub(super) fn note_version(&self, items: &mut Vec<u8>) {
        let version = self.engine.replicated().version();
        if version > 0 {
            items.kind(Kind::Agreed);
            items.number(version.into());
        }
    }
}
