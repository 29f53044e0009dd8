//! [`Exception`]: the known ways in which a majority is up and elects no leader.

/// An exception to the property "A server can be elected"; see [`elections`](crate::elections).
///
/// A *candidate* is a server that would campaign.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exception {
    /// A node is down, and the others would elect a server that has `never_leads`.
    WinnerNeverLeads,
    /// A witness refuses every candidate that is up, because of its position or its grant, and would vote for a candidate
    /// that is down.
    WitnessIsAhead,
    /// A node is down, and a witness has stored a grant for a candidate that is up. Another server that is up has more entries
    /// of the grant's term, so it refuses that candidate, and is itself refused by the witness.
    GrantHolderIsBehind,
    /// As `GrantHolderIsBehind`, but with all nodes up: the grant's holder is the only server among the old voters of a
    /// change that adds or removes more than one voter. For example, one change replaces the witness with a server.
    OnlyServerChangesSeveralVoters,
    /// A leader proposes its own removal while `Witnesses::may_be_ahead` is true, which their documentation forbids. A search
    /// leaves out this step.
    LeaderRemovesItself,
}

impl Exception {
    pub(crate) const ALL: [Self; 5] = [
        Self::WinnerNeverLeads,
        Self::WitnessIsAhead,
        Self::GrantHolderIsBehind,
        Self::OnlyServerChangesSeveralVoters,
        Self::LeaderRemovesItself,
    ];
}
