//! Requests to a leader: commands, configurations, and transfers of leadership (thesis §3.10).
//!
//! A leader appends a command to its log, and returns a ticket. The command is then stored and sent like any other
//! entry. When it is committed, [`outputs`](super::outputs) returns the ticket with the outcome.

use super::Replica;
use super::outputs::Answer;
use super::payloads::Payload;
use super::tickets::{Refusal, Refused, Ticket};
use crate::{ClusterConfig, LogPosition, NodeId};

/// # Proposals and leadership transfer
impl<P: Payload> Replica<P> {
    /// Number of configurations that may wait beyond
    /// [`ReplicaOptions::max_uncommitted`](super::ReplicaOptions::max_uncommitted), and be in the log beyond
    /// [`ReplicaOptions::max_log`](super::ReplicaOptions::max_log).
    const RESERVE: u64 = 16;

    /// Proposes a command (§5.3).
    ///
    /// The outcome is returned with the ticket, as `Apply`, `Rejected` or `Unknown`: see
    /// [`Output`](super::Output). If the proposal is rejected at once, you get the payload back, and nothing
    /// changes.
    ///
    /// ```
    /// # use raftbare::replica::{Output, Replica, ReplicaOptions};
    /// # use raftbare::NodeId;
    /// # let mut replica = Replica::<Vec<u8>>::start(NodeId::new(1), ReplicaOptions::default());
    /// use raftbare::replica::Refusal;
    ///
    /// let refused = replica.propose(b"too early".to_vec()).expect_err("it does not lead");
    /// assert_eq!(refused.reason, Refusal::NotLeader(None));
    /// assert_eq!(refused.payload, b"too early");
    /// ```
    #[cfg_attr(target_os = "none", inline(never))]
    pub fn propose(&mut self, payload: P) -> Result<Ticket, Refused<P>> {
        let refusal = self.refusal(payload.as_ref().len());
        if let Some(reason) = refusal {
            return Err(Refused { payload, reason });
        }
        let position = self.node.propose_command();
        // Nearly always, the log has grown by this command alone.
        if self.payloads.is_next(position) {
            self.payloads.push_command(position.term, payload);
            return Ok(self.wait_for(position));
        }
        let mut payload = Some(payload);
        self.follow_request(|at| match at == position {
            true => payload.take(),
            false => None,
        });
        match payload {
            None => Ok(self.wait_for(position)),
            // The node has just stepped down, or its log is full.
            Some(payload) => Err(Refused {
                payload,
                reason: Refusal::NotLeader(self.node.leader_id()),
            }),
        }
    }

    /// Proposes a configuration (§6); see [`Node::propose_config`](crate::Node::propose_config).
    ///
    /// To add or remove a member, use [`add_member`](Self::add_member) and [`remove_member`](Self::remove_member)
    /// instead: they take all steps in a safe order. If you use this method, do not add a voter that is not running or
    /// has not caught up, and do not switch off a removed one too early. While a majority of the new voters is missing,
    /// nothing can be committed, and the change cannot be undone. With a witness, a leader must also
    /// [take care](crate::witness::Witnesses) when it removes itself.
    ///
    /// The ticket ends with `ConfigCommitted`, `Rejected` or `Unknown`, see [`Output`](super::Output). **If
    /// `new_voters` is not empty, this is not the end of the change:** the leader then proposes the final
    /// configuration, and the change is complete when you get `ConfigCommitted` for that one, without a ticket. If the
    /// leader is not in the final configuration, it rejects further commands, transfers leadership to another voter,
    /// and steps down.
    ///
    /// A few configurations are accepted even if commands are rejected because too many are uncommitted, or because the
    /// log is full. No set may have more members than [`Limits::members`](crate::codec::Limits::members) in
    /// [`ReplicaOptions::limits`](super::ReplicaOptions::limits), because the followers would reject it.
    ///
    /// ```
    /// # use raftbare::replica::{Output, Replica, ReplicaOptions};
    /// # use raftbare::NodeId;
    /// # let mut replica = Replica::<Vec<u8>>::start(NodeId::new(1), ReplicaOptions::default());
    /// replica.create_cluster(&[NodeId::new(1)]);
    /// let joint = replica.node().config().to_joint_consensus(&[NodeId::new(2)], &[]);
    /// assert!(replica.propose_config(joint).is_ok());
    /// ```
    pub fn propose_config(&mut self, new_config: ClusterConfig) -> Result<Ticket, Refusal> {
        self.check_leader()?;
        if self.output.change.is_some() {
            return Err(Refusal::ChangeInProgress);
        }
        let position = self.append_config(new_config)?;
        Ok(self.wait_for(position))
    }

    /// Appends a configuration to the log of this leader.
    pub(crate) fn append_config(&mut self, config: ClusterConfig) -> Result<LogPosition, Refusal> {
        self.check_leader()?;
        self.check_size(&config)?;
        let options = &self.output.options;
        if self.uncommitted() >= options.max_uncommitted.saturating_add(Self::RESERVE) {
            return Err(Refusal::TooManyUncommitted);
        }
        if self.log_len() >= options.max_log.saturating_add(Self::RESERVE) {
            return Err(Refusal::LogFull);
        }
        if let Some(target) = self.node.transfer_target() {
            return Err(Refusal::Transferring(target));
        }
        let position = self.node.propose_config(config);
        self.follow_log(|_| None);
        if !position.is_invalid() {
            return Ok(position);
        }
        Err(match self.node.role().is_leader() {
            true => Refusal::Config,
            // The node has just stepped down.
            false => Refusal::NotLeader(self.node.leader_id()),
        })
    }

    /// Ends the wait for a proposal, for example because its client has timed out. Its place among
    /// [`max_waiting`](super::ReplicaOptions::max_waiting) is free again.
    ///
    /// The command or the change itself stays: it can still be committed, now or later. Returns `true` if the outcome
    /// was still pending; it is then returned without the ticket, or not at all. Returns `false` if the ticket has
    /// already ended, or belongs to another replica.
    ///
    /// ```
    /// # use raftbare::replica::{Output, Replica, ReplicaOptions};
    /// # use raftbare::NodeId;
    /// # let mut replica = Replica::<Vec<u8>>::start(NodeId::new(1), ReplicaOptions::default());
    /// replica.create_cluster(&[NodeId::new(1)]);
    /// let ticket = replica.propose(b"hello".to_vec())?;
    /// assert!(replica.forget(ticket));
    /// assert!(!replica.forget(ticket));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn forget(&mut self, ticket: Ticket) -> bool {
        self.output.forget(ticket)
    }

    /// Returns an error if this replica does not lead, or its store has failed.
    pub(crate) fn check_leader(&self) -> Result<(), Refusal> {
        if self.is_stopped() {
            return Err(Refusal::Stopped);
        }
        match self.node.role().is_leader() {
            true => Ok(()),
            false => Err(Refusal::NotLeader(self.node.leader_id())),
        }
    }

    /// Returns an error if a set of this configuration has more members than a follower accepts.
    pub(crate) fn check_size(&self, config: &ClusterConfig) -> Result<(), Refusal> {
        let sets = [&config.voters, &config.new_voters, &config.non_voters];
        let max = self.output.options.limits.members;
        match sets.iter().all(|set| set.len() <= max) {
            true => Ok(()),
            false => Err(Refusal::Config),
        }
    }

    /// Tracks a proposal until its outcome is known.
    #[cfg_attr(target_pointer_width = "64", inline(always))]
    pub(crate) fn wait_for(&mut self, position: LogPosition) -> Ticket {
        if let Some(oldest) = self.output.proposals.insert(position) {
            self.output.answers.push_back(Answer::Unknown(oldest));
        }
        Ticket(position)
    }

    /// How many entries are in the log and not committed.
    fn uncommitted(&self) -> u64 {
        let last_index = self.node.log().last_position().index;
        last_index.distance_from(self.node.commit_index())
    }

    /// How many entries are in the log after the snapshot.
    pub(crate) fn log_len(&self) -> u64 {
        let log = self.node.log();
        log.last_position()
            .index
            .distance_from(log.snapshot_position().index)
    }

    /// Returns the reason to refuse a command of this length now, if any. A runtime asks this before an expensive dry run.
    #[doc(hidden)]
    #[must_use]
    pub fn refusal(&self, len: usize) -> Option<Refusal> {
        let options = &self.output.options;
        // An upper bound for the uncommitted entries, which is cheaper than a leader's commit index.
        let unapplied = self
            .node
            .log()
            .last_position()
            .index
            .distance_from(self.output.applied);
        if self.is_stopped() {
            Some(Refusal::Stopped)
        } else if !self.node.role().is_leader() {
            Some(Refusal::NotLeader(self.node.leader_id()))
        } else if let Some(target) = self.node.transfer_target() {
            Some(Refusal::Transferring(target))
        } else if self.node.is_leaving() {
            Some(Refusal::ChangeInProgress)
        } else if len > options.max_call_bytes {
            Some(Refusal::TooLong(options.max_call_bytes))
        } else if unapplied >= options.max_uncommitted
            && self.uncommitted() >= options.max_uncommitted
        {
            Some(Refusal::TooManyUncommitted)
        } else if self.log_len() >= options.max_log {
            Some(Refusal::LogFull)
        } else if self.output.proposals.len() >= options.max_waiting {
            Some(Refusal::TooManyWaiting)
        } else {
            None
        }
    }

    /// Starts to transfer leadership to another voter (thesis §3.10); see
    /// [`Node::transfer_leadership`](crate::Node::transfer_leadership). Until the transfer ends, proposals are
    /// rejected, but reads are accepted. That holds for a target that is down too, so check [`problems`](Self::problems) first.
    ///
    /// ```
    /// # use raftbare::replica::{Refusal, Replica, ReplicaOptions};
    /// # use raftbare::NodeId;
    /// # let mut replica = Replica::<Vec<u8>>::start(NodeId::new(1), ReplicaOptions::default());
    /// replica.create_cluster(&[NodeId::new(1)]);
    /// let refused = replica.transfer_leadership(NodeId::new(2));
    /// assert_eq!(refused, Err(Refusal::Target(NodeId::new(2)))); // no voter
    /// ```
    pub fn transfer_leadership(&mut self, target: NodeId) -> Result<(), Refusal> {
        self.check_leader()?;
        let begins = !self.is_witness(target) && self.node.transfer_leadership(target);
        self.follow_log(|_| None);
        match begins {
            true => Ok(()),
            false => Err(Refusal::Target(target)),
        }
    }

    /// Aborts the current transfer. Returns whether there was one. See
    /// [`Node::abort_transfer`](crate::Node::abort_transfer).
    pub fn abort_transfer(&mut self) -> bool {
        self.node.abort_transfer()
    }
}
