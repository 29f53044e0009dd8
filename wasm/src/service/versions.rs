//! Versions: the finalized version of a [`Member`], and what happens if its application is too old.

use alloc::vec::Vec;

use raftbare_service::engine::Fault;

use super::items::{Items, Kind, Reason};
use super::member::Member;

impl Member {
    /// Returns why apply is halted, if it is.
    pub(super) fn fault(&self) -> Option<Fault> {
        let stall = self.engine.stall().map(|stall| stall.fault);
        self.newer_version.map(Fault::Newer).or(stall)
    }

    /// Returns why this node must stop, with a version or 0. Only an application with `needsVersion` keeps running
    /// while apply is halted.
    pub(super) fn must_stop(&self) -> Option<(Reason, u32)> {
        match self.fault()? {
            _ if self.engine.machine().finalizes_versions() => None,
            Fault::Newer(version) => Some((Reason::Newer, version)),
            _ => Some((Reason::Unreadable, 0)),
        }
    }

    /// Writes the finalized version, if there is one. JavaScript needs it before it takes a snapshot.
    pub(super) fn put_version(&self, items: &mut Vec<u8>) {
        let version = self.engine.replicated().version();
        if version > 0 {
            items.kind(Kind::Finalized);
            items.number(version.into());
        }
    }
}
