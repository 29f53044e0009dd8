//! Deprecated names that version 0.1.4 exported. May import every module; no module imports this one.

use alloc::vec::Vec;

use raftbare::NodeId;
use raftbare::replica::{Payload, Replica};

use crate::codec::format::FormatError;
use crate::driver::GracefulShutdown;
use crate::engine::{
    Change, Checksum, ConsistencyCheck, Diagnostics, Engine, Error, Member, MemberState,
    Membership, MetadataRows, NodeInfo, PoisonRecovery, Proposal, Rejection, Replicated, RequestId,
    SessionExpiry, member_entry, membership_in_log,
};
use crate::raw::RawMachine;

// The compiler ignores `deprecated` on a re-export, and a trait has no other kind of alias.
#[doc(hidden)]
pub use crate::engine::Admission as Judge;

#[deprecated = "renamed to `NodeInfo`"]
#[doc(hidden)]
pub type About = NodeInfo;

#[deprecated = "renamed to `ConsistencyCheck`"]
#[doc(hidden)]
pub type Comparing = ConsistencyCheck;

#[deprecated = "renamed to `Diagnostics`"]
#[doc(hidden)]
pub type Explaining = Diagnostics;

#[deprecated = "renamed to `PoisonRecovery`"]
#[doc(hidden)]
pub type Healing = PoisonRecovery;

#[deprecated = "renamed to `GracefulShutdown`"]
#[doc(hidden)]
pub type Leaving = GracefulShutdown;

#[deprecated = "renamed to `MetadataRows`"]
#[doc(hidden)]
pub type LedgerRows = MetadataRows;

#[deprecated = "renamed to `Membership`"]
#[doc(hidden)]
pub type Roster = Membership;

#[deprecated = "renamed to `MemberState`"]
#[doc(hidden)]
pub type Standing = MemberState;

#[deprecated = "renamed to `SessionExpiry`"]
#[doc(hidden)]
pub type Tidying = SessionExpiry;

#[deprecated = "renamed to `Proposal`"]
#[doc(hidden)]
pub type Trial<'a, M, P> = Proposal<'a, M, P>;

#[deprecated = "renamed to `Rejection`"]
#[doc(hidden)]
pub type Veto = Rejection;

#[deprecated = "renamed to `member_entry`"]
#[doc(hidden)]
pub fn entry_of(member: Member) -> Result<Vec<u8>, FormatError> {
    member_entry(member)
}

#[deprecated = "renamed to `membership_in_log`"]
#[doc(hidden)]
pub fn roster_in_log<P: Payload>(replica: &Replica<P>, snapshot: &[u8]) -> Membership {
    membership_in_log(replica, snapshot)
}

impl<M: RawMachine, P: Payload> Engine<M, P> {
    #[deprecated = "renamed to `bootstrap`"]
    #[doc(hidden)]
    pub fn found(&mut self, voters: &[NodeId]) -> bool {
        self.bootstrap(voters)
    }

    #[deprecated = "renamed to `propose_member`"]
    #[doc(hidden)]
    pub fn list(&mut self, member: Member, now_ms: u64) -> bool {
        self.propose_member(member, now_ms)
    }

    #[deprecated = "renamed to `set_node_info`"]
    #[doc(hidden)]
    pub fn set_about(&mut self, info: NodeInfo) {
        self.set_node_info(info);
    }

    #[deprecated = "renamed to `cancel_change`"]
    #[doc(hidden)]
    pub fn withdraw(&mut self, change: &Change) {
        self.cancel_change(change);
    }

    #[deprecated = "renamed to `session_and_seq`"]
    #[doc(hidden)]
    pub fn name_in_log(&self, id: RequestId) -> Option<(u64, u64)> {
        self.session_and_seq(id)
    }

    #[deprecated = "renamed to `check_version`"]
    #[doc(hidden)]
    pub fn check_program(&self) -> Result<(), Error> {
        self.check_version()
    }

    #[deprecated = "renamed to `is_poisoned`"]
    #[doc(hidden)]
    pub fn is_spoiled(&self) -> bool {
        self.is_poisoned()
    }

    #[deprecated = "renamed to `halt_before`"]
    #[doc(hidden)]
    pub fn avoid(&mut self, index: u64) -> u64 {
        self.halt_before(index)
    }

    #[deprecated = "renamed to `request_skip`"]
    #[doc(hidden)]
    pub fn order_skip(&mut self, index: u64) -> bool {
        self.request_skip(index)
    }

    #[deprecated = "renamed to `acknowledge`"]
    #[doc(hidden)]
    pub fn drop_answers(&mut self, session: u64, first_unacked: u64, now_ms: u64) {
        self.acknowledge(session, first_unacked, now_ms);
    }
}

impl<M: RawMachine> Replicated<M> {
    #[deprecated = "renamed to `membership`"]
    #[doc(hidden)]
    pub fn roster(&self) -> &Membership {
        self.membership()
    }
}

impl ConsistencyCheck {
    #[deprecated = "renamed to `record`"]
    #[doc(hidden)]
    pub fn note<M: RawMachine, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        checksum: Checksum,
    ) {
        self.record(engine, checksum);
    }
}

impl Diagnostics {
    #[deprecated = "renamed to `on_packet`"]
    #[doc(hidden)]
    pub fn hear(&mut self, from: NodeId, bytes: &[u8]) {
        self.on_packet(from, bytes);
    }

    #[deprecated = "renamed to `on_shutdown`"]
    #[doc(hidden)]
    pub fn note_shutdown(&mut self) {
        self.on_shutdown();
    }
}
