//! Deliberate bugs around a witness, which the explorer must find.

/// A bug in the runtime around the real `Witness` or `Witnesses`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum WitnessFlaw {
    /// Each call has the newest stored position, even while the other server keeps up.
    PositionsAtOnce,
    /// While the witness stands in, each call has the end of the log, even if the leader has not stored it.
    PositionsBeforeOwnDisk,
    /// The witness sends its vote, and then stores it.
    VotesBeforeStoring,
    /// The witness acknowledges a position, and then stores it.
    AcknowledgesBeforeStoring,
    /// The witness alternates between two slots, and cannot read the newer record after a crash.
    LosesNewestRecord,
    /// The witness gives a grant, but stores only the position.
    ForgetsGrant,
    /// The leader ends a grant at the position where it began.
    EndsGrantAtItsStart,
    /// Under a grant, the leader takes any reply for the reply to its newest call.
    CountsOldReply,
    /// Under a grant, the leader counts the witness without a reply.
    GrantOutlivesRecover,
    /// The witness does not store its dismissal.
    ForgetsDismissal,
    /// `recover` makes the witness leave without naming the recovering server.
    DismissalNamesNoServer,
    /// The witness ends a grant at a delayed call with an earlier position.
    LateCallEndsGrant,
    /// A grant stops the witness from voting for server 2, but not for a server that is added later.
    GrantIgnoresNewServer,
}
