//! One function for each rule. The callers remember the past; `node` only names a node in the description of a violation.
//!
//! No rule uses the core's own comparisons or majorities, so a mistake there cannot hide.

use alloc::collections::BTreeSet;
use alloc::format;
use core::fmt::{Debug, Display};

use raftbare::{ClusterConfig, LogIndex, LogPosition, Message, NodeId, Term};

use crate::positions::Positions;
use crate::rule::Rule;
use crate::violation::{Verdict, Violation};

/// The data that a node finds after a restart.
#[derive(Debug)]
pub struct Stored<'a, L> {
    /// The stored term.
    pub term: Term,
    /// The stored vote.
    pub vote: Option<NodeId>,
    /// The stored log.
    pub log: &'a L,
}

/// Figure 2: the term, vote and entries that a message promises are on the disk of its sender.
///
/// Once a node knows the `leader` of the term, its stored vote names that leader: no other node can win. A pre-vote promises
/// nothing.
pub fn persist_before_send(
    (from, to): (NodeId, NodeId),
    message: &Message,
    stored: &Stored<'_, impl Positions>,
    leader: impl FnOnce() -> Option<NodeId>,
) -> Verdict {
    let is_of_term = stored.term == message.term();
    let (holds, what) = match message {
        _ if message.kind().is_pre_vote() => return Ok(()),
        _ if stored.term < message.term() => (false, "the term is not stored"),
        Message::RequestVoteCall { .. } => (
            !is_of_term || stored.vote == Some(from),
            "the own vote is not stored",
        ),
        Message::RequestVoteReply {
            vote_granted: true, ..
        } => (
            !is_of_term
                || stored.vote == Some(to)
                || stored.vote.is_some_and(|vote| Some(vote) == leader()),
            "the vote is not stored",
        ),
        Message::AppendEntriesReply { last_position, .. } => (
            stored.log.covers(*last_position),
            "the acknowledged entries are not stored",
        ),
        Message::RequestVoteReply { .. } | Message::AppendEntriesCall { .. } => return Ok(()),
    };
    Rule::PersistBeforeSend.demands(holds, || format!("{what}: {from} sends {message}"))
}

/// §5.1: the term of a running node only rises.
#[inline]
pub fn term_never_goes_back(before: Term, now: Term, node: &dyn Display) -> Verdict {
    Rule::TermNeverGoesBack.demands(before <= now, || format!("{node}"))
}

/// Figure 2: the commit index of a running node only rises.
#[inline]
pub fn commit_never_goes_back(before: LogIndex, now: LogIndex, node: &dyn Display) -> Verdict {
    Rule::CommitNeverGoesBack.demands(before <= now, || format!("{node}"))
}

/// §5.2: a node votes for at most one candidate in a term, also across restarts.
pub fn one_vote_per_term(term: Term, voter: NodeId, first: NodeId, second: NodeId) -> Verdict {
    Rule::OneVotePerTerm.demands(first == second, || {
        format!("{voter} votes for {first} and {second} in term {term}")
    })
}

/// §5.4.1: a node votes only for a candidate whose log is at least as up-to-date as its own.
///
/// Voter and candidate each come with the last position of their log.
pub fn election_restriction(
    term: Term,
    (voter, own): (NodeId, LogPosition),
    (candidate, last): (NodeId, LogPosition),
) -> Verdict {
    let holds = (last.term, last.index) >= (own.term, own.index);
    Rule::ElectionRestriction.demands(holds, || {
        format!(
            "{voter} has {own}, and votes in term {term} for {candidate}, whose log ends at {last}"
        )
    })
}

/// §5.2: a candidate needs the votes of a majority to lead; in a joint configuration, of both majorities (§6).
pub fn elected_by_majority(
    term: Term,
    leader: NodeId,
    config: &ClusterConfig,
    has_voted: impl Fn(NodeId) -> bool,
) -> Verdict {
    Rule::ElectedByMajority.demands(is_majority(config, has_voted), || {
        format!("{leader} leads term {term} without the votes of a majority of {config}")
    })
}

/// §5.3: a leader commits an entry only when a majority has stored it, in one of the `configs` that it has used meanwhile.
pub fn committed_by_majority(
    position: LogPosition,
    leader: NodeId,
    configs: &[&ClusterConfig],
    has_stored: impl Fn(NodeId) -> bool,
) -> Verdict {
    let holds = configs
        .iter()
        .any(|config| is_majority(config, &has_stored));
    Rule::CommittedByMajority.demands(holds, || {
        format!("{leader} commits {position}, which no majority has acknowledged")
    })
}

fn is_majority(config: &ClusterConfig, counts: impl Fn(NodeId) -> bool) -> bool {
    let of = |voters: &BTreeSet<NodeId>| {
        voters.iter().filter(|&&id| counts(id)).count() > voters.len() / 2
    };
    of(&config.voters) && (config.new_voters.is_empty() || of(&config.new_voters))
}

/// §5.4.2: a leader moves its commit index only to an entry of its own term (figure 8).
pub fn commits_own_term(term: Term, leader: NodeId, position: LogPosition) -> Verdict {
    Rule::CommitsOwnTerm.demands(position.term == term, || {
        format!("{leader} leads term {term}, and commits {position} by counting")
    })
}

/// §5.2: a term has at most one leader.
pub fn election_safety(term: Term, first: NodeId, second: NodeId) -> Verdict {
    Rule::ElectionSafety.demands(first == second, || {
        format!("{first} and {second} lead term {term}")
    })
}

/// §5.3: a leader never overwrites or deletes entries.
pub fn leader_append_only(
    old_end: LogPosition,
    log: &impl Positions,
    node: &dyn Display,
) -> Verdict {
    let holds = log.covers(old_end) && old_end.index <= log.last().index;
    Rule::LeaderAppendOnly.demands(holds, || format!("{old_end} is gone from {node}"))
}

/// §5.3: two logs with the same position are identical up to it.
///
/// An entry includes the term of the entry before it, so the rule follows by induction.
pub fn log_matching<E: PartialEq + Debug>(position: LogPosition, first: &E, second: &E) -> Verdict {
    Rule::LogMatching.demands(first == second, || {
        format!("{position} is {first:?} and {second:?}")
    })
}

/// §5.4: an entry that was committed in a term is in the log of each leader of a later term.
pub fn leader_completeness(
    (committed, in_term): (LogPosition, Term),
    log: &impl Positions,
    node: &dyn Display,
) -> Verdict {
    Rule::LeaderCompleteness.demands(log.covers(committed), || {
        format!("{committed} was committed in term {in_term}, and {node} lacks it")
    })
}

/// §5.4.3: all committed entries fit into one log, so no two nodes apply different entries at an index.
#[inline]
pub fn state_machine_safety(
    first: LogPosition,
    second: LogPosition,
    node: &dyn Display,
) -> Verdict {
    let holds =
        first.term == second.term || first.term.cmp(&second.term) == first.index.cmp(&second.index);
    Rule::StateMachineSafety.demands(holds, || {
        format!("{first} and {second} are both committed, the latter on {node}")
    })
}

/// §5.4.3: a node commits only entries that it has. Returns the position at `index`, given the term of the entry there.
#[inline]
pub fn commits_own_entry(
    index: LogIndex,
    term: Option<Term>,
    node: &dyn Display,
) -> Result<LogPosition, Violation> {
    let detail = || format!("index {index} is not in the log of {node}");
    Rule::StateMachineSafety.demands(term.is_some(), detail)?;
    let term = term.unwrap_or(Term::ZERO);
    Ok(LogPosition { term, index })
}
