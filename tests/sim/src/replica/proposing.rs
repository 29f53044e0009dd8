//! Requests of clients, and checks of whether they are accepted or rejected correctly.

use alloc::format;

use raftbare::replica::{Refusal, Refused, Replica, Ticket};
use raftbare::{ClusterConfig, LogEntry, LogIndex, LogPosition, Node, Term};

use super::clients::RawViolation;
use super::flaw::ReplicaFlaw;
use super::{Command, ReplicaServer};
use crate::integration::Answer;

impl<P: Command> ReplicaServer<P> {
    /// The term that this server leads.
    pub(super) fn leader_term(&self) -> Option<Term> {
        let node = self.replica.as_ref()?.node();
        node.role().is_leader().then(|| node.current_term())
    }

    /// Proposes a command. If the replica refuses it, the position is invalid, and nothing changes.
    pub(super) fn propose_to_replica(&mut self, command: u64) -> Result<LogPosition, RawViolation> {
        let Some(replica) = &mut self.replica else {
            return Ok(LogPosition::INVALID);
        };
        let before = replica.node().log().last_position();
        let proposed = replica.propose(P::of(command));
        let is_unchanged = replica.node().log().last_position() == before;
        match proposed {
            Ok(ticket) => {
                self.check_bounds()?;
                self.clients.propose(ticket, Some(command))?;
                Ok(ticket.position())
            }
            Err(refused) if is_unchanged => {
                self.counters.refused += u64::from(self.leader_term().is_some());
                self.check_refusal(&refused, command)
            }
            Err(refused) => Err((
                JUSTIFIED_REFUSAL,
                format!("{refused}, and the log is longer"),
            )),
        }
    }

    /// Returns the number of uncommitted entries, as far as the node knows.
    fn uncommitted(&self) -> u64 {
        let node = self.replica.as_ref().map(Replica::node);
        node.map_or(0, |node| {
            let last = node.log().last_position().index.get();
            last.saturating_sub(node.commit_index().get())
        })
    }

    /// How many entries are in the log after the snapshot.
    fn log_len(&self) -> u64 {
        let log = self.replica.as_ref().map(|it| it.node().log());
        log.map_or(0, |log| {
            let start = log.snapshot_position().index.get();
            log.last_position().index.get().saturating_sub(start)
        })
    }

    /// Number of commands in the log. If a command was accepted, C_new may have come before it.
    fn commands_in_log(&self) -> u64 {
        let log = self.replica.as_ref().map(|it| it.node().log());
        let entries = log.into_iter().flat_map(|log| log.entries().iter());
        entries.filter(|it| *it == LogEntry::Command).count() as u64
    }

    /// Checks the limits after a command was accepted, before its ticket is recorded.
    fn check_bounds(&self) -> Result<(), RawViolation> {
        let options = &self.settings.options;
        let uncommitted = self.uncommitted();
        let waiting = self.clients.pending_indexes();
        let configs = self.clients.pending_configs();
        let is_over_limit =
            uncommitted > options.max_uncommitted || waiting >= options.max_waiting + configs;
        let commands = self.commands_in_log();
        if is_over_limit || commands > options.max_log {
            let detail =
                format!("{uncommitted} uncommitted, {waiting} wait, {commands} in the log");
            Err(("Few enough wait", detail))
        } else {
            Ok(())
        }
    }

    fn check_refusal(
        &self,
        refused: &Refused<P>,
        command: u64,
    ) -> Result<LogPosition, RawViolation> {
        let options = &self.settings.options;
        let is_valid = match refused.reason {
            Refusal::NotLeader(_) => self.leader_term().is_none(),
            Refusal::TooManyUncommitted => self.uncommitted() >= options.max_uncommitted,
            Refusal::LogFull => self.log_len() >= options.max_log,
            Refusal::TooManyWaiting => self.clients.pending_indexes() >= options.max_waiting,
            Refusal::Stopped => self.has_disk_failed,
            Refusal::ChangeInProgress => self.is_removed(),
            Refusal::Transferring(target) => {
                let node = self.replica.as_ref().map(Replica::node);
                node.and_then(Node::transfer_target) == Some(target)
            }
            _ => false,
        };
        if is_valid && P::read(refused.payload.as_ref()) == Some(command) {
            Ok(LogPosition::INVALID)
        } else {
            Err((JUSTIFIED_REFUSAL, format!("{refused:?}")))
        }
    }

    /// Whether the configuration in force is final and lacks this server.
    fn is_removed(&self) -> bool {
        let node = self.replica.as_ref().map(Replica::node);
        node.is_some_and(|node| {
            let config = node.config();
            !config.is_joint_consensus() && !config.voters.contains(&node.id())
        })
    }

    /// Proposes a configuration. The position is invalid if it is refused.
    pub(super) fn propose_config_to_replica(&mut self, config: ClusterConfig) -> LogPosition {
        let replica = self.replica.as_mut();
        let proposed = replica.and_then(|it| it.propose_config(config).ok());
        if let Some(ticket) = proposed
            && let Err(violation) = self.clients.propose(ticket, None)
        {
            self.fail(violation);
        }
        proposed.map_or(LogPosition::INVALID, Ticket::position)
    }

    /// Begins a read, which must include all entries up to `bound`.
    pub(super) fn read_from_replica(&mut self, bound: LogIndex) {
        let Some(replica) = &mut self.replica else {
            return;
        };
        if self.flaw == Some(ReplicaFlaw::ReadsAtOnce) {
            let seen = self.state.applied;
            self.answers.push_back(Answer::Read { bound, seen });
            return;
        }
        let Ok(ticket) = replica.read() else { return };
        let term = replica.node().current_term();
        if let Err(violation) = self.clients.read(ticket, bound, term) {
            self.fail(violation);
        }
        let pending_reads = self.clients.pending_reads();
        if pending_reads > self.settings.options.max_waiting {
            self.fail(("Few enough wait", format!("{pending_reads} reads")));
        }
    }
}

const JUSTIFIED_REFUSAL: &str = "What is refused has its reason";
