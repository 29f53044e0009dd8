//! Checks Raft's guarantees (figure 3) and the obligations of an integration after every step.
//!
//! The checker observes servers and messages from outside, and compares them with the history. It is incremental, so its
//! cost depends only on what has changed. The rules of the paper are those of [`raftbare_rules::rules`].
//!
//! A [`Violation`] has the name of its property:
//!
//! | Property | Meaning |
//! |---|---|
//! | Election Safety | no term has two leaders (§5.2) |
//! | Leader Append-Only | a leader keeps all entries of its log (§5.3) |
//! | Log Matching | all machines have the same entry and the same command at a position (§5.3) |
//! | Leader Completeness | a leader has all entries that were committed in earlier terms (§5.4) |
//! | State Machine Safety | only one entry is committed at an index, and all state machines are equal after it (§5.4.3) |
//! | Persist before send | the term, vote and entries that a message promises are on the disk |
//! | One vote per term | also across restarts (§5.2) |
//! | Election Restriction | a vote goes only to a candidate whose log is at least as up-to-date (§5.4.1) |
//! | Disk equals memory after a drain | once `next_effect` has returned `None`, a restart would find the same node |
//! | Stored term never goes back | also across restarts |
//! | Term never goes back, Commit index never goes back | between two restarts |
//! | Committed entries can be applied | `apply_next` finds the entry and its command |
//! | Each index is applied | `apply_next` advances `state` by one index, also for an entry without a command |
//! | A command is stored as proposed, A command is sent as proposed | under its position, and without other commands |
//! | Applied is what was committed | one by one, in the order of the log |
//! | Committed is final, Rejected is final | the node never changes its answer about a proposal |
//! | Reads are linearizable | a read sees everything that was committed before it began (§8) |
//! | No entry is sent twice without a loss | replication does not repeat itself |
//! | Liveness | within ten election timeouts after the last fault, the cluster commits a new entry and all members are equal |

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use raftbare::{
    CommitStatus, Log, LogEntries, LogEntry, LogIndex, LogPosition, Node, NodeId, ReadStatus, Term,
};
use raftbare_rules::rules;

use crate::integration::{Durable, Integration};
use crate::state::State;

mod clients;
mod messages;

pub use crate::violation::{Verdict, Violation};

/// An entry with the command that belongs to it.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Content {
    entry: LogEntry,
    command: Option<u64>,
}

/// An entry that is known to be committed.
#[derive(Debug, Clone)]
struct Committed {
    position: LogPosition,
    /// The term of the first server that knew of the commit.
    in_term: Term,
}

/// State of a server after its last step.
#[derive(Debug, Clone, Default)]
struct Observed {
    current_term: Option<Term>,
    commit_index: Option<LogIndex>,
    /// As a leader: its term and the end of its log.
    leading: Option<(Term, LogPosition)>,
    /// The highest term ever stored.
    stored_term: Option<Term>,
    /// The end of its log.
    end: Option<LogPosition>,
    /// Its latest vote.
    vote: Option<Vote>,
}

#[derive(Debug, Clone, Copy)]
struct Vote {
    term: Term,
    candidate: NodeId,
    /// The end of the voter's log when it decided.
    log_end: LogPosition,
}

impl Observed {
    /// Remembers the log on which a new vote is based. That log can change before the vote is sent.
    fn record_vote(&mut self, node: &Node) {
        let term = node.current_term();
        let end = node.log().last_position();
        let before = self.end.replace(end);
        if let Some(candidate) = node.voted_for()
            && self
                .vote
                .is_none_or(|vote| vote.term != term || vote.candidate != candidate)
        {
            // A vote from before the start was based on an unknown log.
            let log_end = before.map_or(LogPosition::ZERO, |before| before.min(end));
            self.vote = Some(Vote {
                term,
                candidate,
                log_end,
            });
        }
    }
}

/// Keeps the history of a run, and checks each step against it.
#[derive(Debug, Clone, Default)]
pub struct Checker {
    leaders: BTreeMap<Term, NodeId>,
    /// The vote of each server in each term.
    votes: BTreeMap<(Term, NodeId), NodeId>,
    /// The end of the log with which each candidate has asked for votes in each term.
    candidates: BTreeMap<(Term, NodeId), LogPosition>,
    /// Every entry that was ever stored, with the term of the entry before it.
    stored: BTreeMap<(LogIndex, Term), (Term, Content)>,
    /// Number of entries that were committed before the checker started.
    base_index: u64,
    /// The committed entries after that.
    committed: Vec<Committed>,
    /// The state after each index.
    digests: Vec<u64>,
    observed: BTreeMap<NodeId, Observed>,
    /// The commands as clients have proposed them.
    proposed: BTreeMap<LogPosition, u64>,
    /// Positions that a server has reported as rejected.
    rejected: BTreeMap<LogIndex, Vec<Term>>,
}

fn violation(property: &'static str, detail: String) -> Verdict {
    Err(Violation { property, detail })
}

impl Checker {
    /// The highest index that any server has known to be committed.
    #[must_use]
    pub fn commit_index(&self) -> LogIndex {
        LogIndex::new(self.base_index + self.committed.len() as u64)
    }

    /// Assumes that all entries up to `index` are committed, for a history that begins with a snapshot there. Call this
    /// before the first commit is observed. A later call has no effect.
    pub fn begin_after(&mut self, index: LogIndex) {
        if self.committed.is_empty() {
            self.base_index = self.base_index.max(index.get());
        }
    }

    /// The committed entry at `index`, if it is known.
    fn committed_at(&self, index: LogIndex) -> Option<&Committed> {
        let offset = index.get().checked_sub(self.base_index)?;
        self.committed.get(offset.checked_sub(1)? as usize)
    }

    /// How many terms have had a leader.
    #[must_use]
    pub fn leaders_seen(&self) -> u64 {
        self.leaders.len() as u64
    }

    /// Checks a running server after one of its steps, alone and against the other servers.
    pub fn check_server(&mut self, server: &impl Integration) -> Verdict {
        let Some(node) = server.node() else {
            return Ok(());
        };
        // The state of a `Replica` is behind its snapshot until it has loaded that. A witness's position is not committed.
        let snapshot = node.log().snapshot_position().index;
        let commit_index = server.commit_index().max(snapshot.min(node.commit_index()));
        self.check_monotonic(node, commit_index)?;
        self.check_state_machine_safety(node, commit_index)?;
        self.check_leader(node, || server.durable().current_term)
    }

    /// Records that a server has crashed, and forgets its volatile state.
    pub fn note_crash(&mut self, id: NodeId) {
        let observed = self.observed.entry(id).or_default();
        *observed = Observed {
            stored_term: observed.stored_term,
            ..Observed::default()
        };
    }

    /// Between two restarts, the term and the commit index never decrease.
    fn check_monotonic(&mut self, node: &Node, commit_index: LogIndex) -> Verdict {
        let observed = self.observed.entry(node.id()).or_default();
        let term = node.current_term();
        rules::term_never_goes_back(observed.current_term.unwrap_or(term), term, node)?;
        let before = observed.commit_index.unwrap_or(commit_index);
        rules::commit_never_goes_back(before, commit_index, node)?;
        observed.current_term = Some(term);
        observed.record_vote(node);
        Ok(())
    }

    /// State Machine Safety: no two servers commit different entries at one index.
    fn check_state_machine_safety(&mut self, node: &Node, commit_index: LogIndex) -> Verdict {
        let observed = self.observed.entry(node.id()).or_default();
        let start = observed.commit_index.unwrap_or(LogIndex::ZERO);
        observed.commit_index = Some(commit_index);
        // Compacted entries cannot be compared, so the check resumes at the snapshot's position.
        let first = start.max(node.log().snapshot_position().index.min(commit_index));
        if start < first || start == LogIndex::ZERO {
            self.check_committed(node, first)?;
        }
        let mut index = first;
        while index < commit_index {
            index += LogIndex::new(1);
            self.check_committed(node, index)?;
        }
        Ok(())
    }

    fn check_committed(&mut self, node: &Node, index: LogIndex) -> Verdict {
        if index.get() <= self.base_index {
            return Ok(());
        }
        let position = rules::commits_own_entry(index, node.log().entries().get_term(index), node)?;
        match self.committed_at(index) {
            Some(known) => rules::state_machine_safety(known.position, position, node),
            None if index != self.commit_index() + LogIndex::new(1) => violation(
                "State Machine Safety",
                format!(
                    "{position} is committed on {node}, and index {} nowhere",
                    self.commit_index() + LogIndex::new(1)
                ),
            ),
            None => self.record_committed(node, position),
        }
    }

    /// State Machine Safety: all state machines with the same applied index are equal.
    pub fn check_applied(&mut self, id: NodeId, state: State) -> Verdict {
        let Some(before) = (state.applied.get() as usize).checked_sub(1) else {
            return Ok(());
        };
        match self.digests.get(before) {
            Some(&digest) if digest == state.digest => Ok(()),
            None if self.digests.len() == before => {
                self.digests.push(state.digest);
                Ok(())
            }
            None => violation(
                "Each index is applied",
                format!(
                    "{id} has skipped index {}: apply entries one by one, also those without a command",
                    self.digests.len() + 1
                ),
            ),
            digest => violation(
                "State Machine Safety",
                format!(
                    "after {} the state of {id} is {}, and another's {digest:?}",
                    state.applied, state.digest
                ),
            ),
        }
    }

    /// Records a new committed entry, which all later leaders must have.
    fn record_committed(&mut self, node: &Node, position: LogPosition) -> Verdict {
        if self
            .rejected
            .get(&position.index)
            .is_some_and(|terms| terms.contains(&position.term))
        {
            return violation(
                "Rejected is final",
                format!("{position} is committed on {node}"),
            );
        }
        self.committed.push(Committed {
            position,
            in_term: node.current_term(),
        });
        let later = self
            .observed
            .iter()
            .filter_map(|(id, observed)| Some((id, observed.leading?)));
        for (id, (term, end)) in later {
            if term > node.current_term() {
                let leader = format_args!("{id}, which leads term {term} up to {end},");
                rules::leader_completeness((position, node.current_term()), &end, &leader)?;
            }
        }
        Ok(())
    }

    /// Election Safety, Leader Append-Only, Leader Completeness.
    ///
    /// A server that is the only voter leads at once, before its term is stored. Until then no other server can know of
    /// it, and a crash undoes it.
    fn check_leader(&mut self, node: &Node, stored_term: impl FnOnce() -> Term) -> Verdict {
        let term = node.current_term();
        let end = node.log().last_position();
        let observed = self.observed.entry(node.id()).or_default();
        if !node.role().is_leader() || stored_term() < term {
            observed.leading = None;
            return Ok(());
        }
        let before = observed.leading.replace((term, end));
        match before {
            Some((led, old_end)) if led == term => {
                rules::leader_append_only(old_end, node.log().entries(), node)
            }
            _ => self.check_new_leader(node),
        }
    }

    /// Compares a new leader with the leader of its term, and with the last commit of an earlier term.
    fn check_new_leader(&mut self, node: &Node) -> Verdict {
        let term = node.current_term();
        let id = node.id();
        let previous = self.leaders.insert(term, id);
        rules::election_safety(term, previous.unwrap_or(id), id)?;
        let earlier = self.committed.iter().rfind(|entry| entry.in_term < term);
        earlier.map_or(Ok(()), |last| {
            rules::leader_completeness((last.position, last.in_term), node.log().entries(), node)
        })
    }

    /// Log Matching: two logs with the same position are identical up to it (§5.3). Each stored entry, with the term of its
    /// predecessor, is compared with the first entry that was stored at that position.
    pub fn check_stored(
        &mut self,
        entries: &LogEntries,
        command_at: impl Fn(LogPosition) -> Option<u64>,
    ) -> Verdict {
        let mut prev_term = entries.prev_position().term;
        for (position, entry) in entries.iter_with_positions() {
            let command = match entry {
                LogEntry::Command => command_at(position),
                _ => None,
            };
            let is_new = !self.stored.contains_key(&(position.index, position.term));
            if is_new && entry != LogEntry::Command {
                // If the only voter crashes before its term is stored, it may use a position again.
                self.proposed.remove(&position);
            }
            let proposed = self.proposed.get(&position).copied();
            if proposed.is_some() && proposed != command {
                return violation(
                    "A command is stored as proposed",
                    format!("{position}: {proposed:?} was proposed, {entry:?} {command:?} stored"),
                );
            }
            let content = (prev_term, Content { entry, command });
            let known = self
                .stored
                .entry((position.index, position.term))
                .or_insert_with(|| content.clone());
            rules::log_matching(position, &*known, &content)?;
            prev_term = position.term;
        }
        Ok(())
    }

    /// Disk equals memory, once all actions are executed.
    pub fn check_drained(server: &impl Integration) -> Verdict {
        let Some(node) = server.node() else {
            return Ok(());
        };
        let durable = server.durable();
        if durable.equals_memory(node) {
            return Ok(());
        }
        let term = durable.current_term;
        let vote = durable.voted_for;
        let log = Log::new(
            durable.snapshot_config.into_owned(),
            durable.entries.into_owned(),
        );
        violation(
            "Disk equals memory after a drain",
            format!("{node}\ndisk: term {term} vote {vote:?} {log}"),
        )
    }

    /// The stored term never decreases, even across restarts.
    pub fn check_disk(&mut self, id: NodeId, durable: &Durable<'_>) -> Verdict {
        let observed = self.observed.entry(id).or_default();
        if observed
            .stored_term
            .is_some_and(|term| durable.current_term < term)
        {
            return violation(
                "Stored term never goes back",
                format!("{id}: {}", durable.current_term),
            );
        }
        observed.stored_term = Some(durable.current_term);
        Ok(())
    }

    /// Reads are linearizable (§8): a read includes all entries that any server knew to be committed when it began.
    pub fn check_read(id: NodeId, bound: LogIndex, status: ReadStatus) -> Verdict {
        match status {
            ReadStatus::Ready(index) if index < bound => violation(
                "Reads are linearizable",
                format!("{id} reads at {index} what began after {bound} was committed"),
            ),
            _ => Ok(()),
        }
    }

    /// A node's answer about a proposal must agree with the committed entries, and must never change.
    pub fn check_status(&mut self, position: LogPosition, status: CommitStatus) -> Verdict {
        let committed = self.committed_at(position.index);
        let committed = committed.map(|entry| entry.position);
        match status {
            _ if position.index.get() <= self.base_index => Ok(()),
            CommitStatus::Committed if committed != Some(position) => violation(
                "Committed is final",
                format!("{position}, but {committed:?} is committed"),
            ),
            CommitStatus::Rejected if committed == Some(position) => {
                violation("Rejected is final", format!("{position} is committed"))
            }
            CommitStatus::Rejected if committed.is_none() => {
                self.rejected
                    .entry(position.index)
                    .or_default()
                    .push(position.term);
                Ok(())
            }
            _ => Ok(()),
        }
    }
}
