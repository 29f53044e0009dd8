//! The storage cycle: `next_batch` returns the data to store; `persisted` releases the outputs that depended on it.

use super::Replica;
use super::batch::{Batch, Rare, RareParts, Store};
use super::last_copy::SEAL;
use super::outputs::{Outputs, Phase};
use super::payloads::Payload;
use super::send_snapshot::may_continue_transfers;
use super::snapshot::Snapshot;
use super::stored::State;
use crate::{LogEntries, Message, Term};

/// # Store, then execute the outputs
impl<P: Payload> Replica<P> {
    /// The next data to store. `None` if there is nothing to do, or if the previous batch was not returned yet.
    ///
    /// Messages, commands to apply and answers are returned when you pass the batch to [`persisted`](Self::persisted).
    /// So there can be batches with nothing to store.
    ///
    /// If you propose while a batch is being stored, as with a store on another thread, turn on
    /// [`asynchronous_storage`](crate::NodeOptions::asynchronous_storage) and call [`outputs`](Self::outputs). Otherwise, a busy
    /// leader sends each follower only one call for each write.
    ///
    /// ```
    /// # use raftbare::replica::{Output, Replica, ReplicaOptions};
    /// # use raftbare::NodeId;
    /// # let mut replica = Replica::<Vec<u8>>::start(NodeId::new(1), ReplicaOptions::default());
    /// assert!(replica.next_batch().is_none());
    /// replica.handle_timeout();
    /// let batch = replica.next_batch().expect("the timer must be set");
    /// assert!(replica.next_batch().is_none());
    /// assert_eq!(replica.persisted(batch).count(), 1);
    /// ```
    #[must_use]
    #[cfg_attr(target_os = "none", inline(never))]
    #[cfg_attr(not(target_os = "none"), inline)]
    pub fn next_batch(&mut self) -> Option<Batch<P>> {
        if self.store != Store::Idle {
            return None;
        }
        let node = &self.node;
        if !self.output.sending.is_empty() {
            self.output
                .sending
                .retain(|id| may_continue_transfers(node) && node.config().contains(id));
        }
        let rare = match self.may_have_rare_parts() {
            true => self.take_rare_parts(),
            false => None,
        };
        if !self.is_asynchronous() {
            self.continue_repairs();
        }
        // Each turn ends with a call that finds nothing, so this test precedes all moves.
        if rare.is_none() && !self.has_work() {
            return None;
        }
        let store = rare.as_ref().map_or(Store::Writing, |rare| rare.store);
        let append = self.take_append(store != Store::Installing);
        if !self.is_asynchronous() {
            self.output.outbox.chunk_reply = None;
            self.take_messages();
            // The only work can have been messages that were not taken, and are dropped now.
            if rare.is_none() && append.is_none() && !self.has_work() {
                return None;
            }
        }
        let mut payloads = core::mem::take(&mut self.spare_payloads);
        if let Some(append) = &append {
            for payload in self.payloads.of(append) {
                payloads.push(payload.clone());
            }
        }
        self.batches = self.batches.saturating_add(1);
        self.store = store;
        Some(Batch {
            owner: self.node.id(),
            number: self.batches,
            append,
            payloads,
            rare,
        })
    }

    /// Call this when the batch is durably stored. Returns the next things for you to do.
    ///
    /// Precondition: the complete batch is stored, and would survive a power failure now. If storing failed or its
    /// outcome is unknown, call [`storage_failed`](Self::storage_failed) instead.
    ///
    /// Precondition: the batch came from this replica. Only its node ID and its sequence number are checked, and those can be
    /// equal in another group on the same host. If they differ, there are no outputs.
    #[cfg_attr(target_os = "none", inline(never))]
    #[cfg_attr(not(target_os = "none"), inline)]
    pub fn persisted(&mut self, mut batch: Batch<P>) -> Outputs<'_, P> {
        let is_proof = !matches!(self.store, Store::Idle | Store::Failed)
            && batch.number == self.batches
            && batch.owner == self.node.id();
        if is_proof {
            self.report_stored(&mut batch);
            self.spare_payloads = batch.payloads;
            self.spare_payloads.clear();
            if let Some(rare) = batch.rare {
                if let Some(state) = &rare.state {
                    self.has_stored_seal = state.voted_for == Some(SEAL);
                }
                if let Some(reply) = rare.chunk_reply {
                    self.output.outbox.chunk_reply = Some(reply);
                }
            }
            self.release();
        }
        self.outputs_if(is_proof)
    }

    /// Returns the outputs that do not depend on the current batch (thesis §10.2.1). Call this after each input, whether
    /// or not a batch is being stored. Otherwise an idle leader sends a lagging follower only one call in each round trip.
    ///
    /// This needs [`asynchronous_storage`](crate::NodeOptions::asynchronous_storage) in
    /// [`ReplicaOptions::node`](super::ReplicaOptions::node); without it, all outputs wait for the batch. With
    /// this option, the node itself holds back votes and acknowledgements until they are stored. A leader's calls and
    /// heartbeats, the timer, and entries that others have committed need not wait.
    ///
    /// ```
    /// use raftbare::replica::{Output, Replica, ReplicaOptions};
    /// use raftbare::NodeId;
    ///
    /// let mut options = ReplicaOptions::default();
    /// options.node.asynchronous_storage = true;
    /// let mut replica = Replica::<Vec<u8>>::start(NodeId::new(1), options);
    /// replica.create_cluster(&[NodeId::new(1)]);
    /// let batch = replica.next_batch().expect("the term must be stored");
    /// // ... the store is at work ...
    /// assert!(matches!(replica.outputs().next(), Some(Output::SetTimer(_))));
    /// // ... and done.
    /// for _output in replica.persisted(batch) {}
    /// assert!(replica.node().role().is_leader());
    /// ```
    pub fn outputs(&mut self) -> Outputs<'_, P> {
        let may = self.is_asynchronous() && self.store != Store::Installing;
        if may && !self.is_stopped() {
            self.continue_repairs();
            self.take_messages();
            self.release();
        }
        self.outputs_if(may)
    }

    /// Returns all outputs if the condition holds and the store has not failed, and none if not.
    fn outputs_if(&mut self, may: bool) -> Outputs<'_, P> {
        let is_changing = matches!(self.store, Store::WritingSnapshot | Store::Installing)
            || self.own_snapshot.is_finished();
        Outputs {
            node: (may && !self.is_stopped()).then_some(&self.node),
            payloads: &self.payloads,
            output: &mut self.output,
            is_snapshot_readable: !is_changing,
            phase: Phase::Sending,
            served: 0,
            fitting: None,
        }
    }

    /// Call this if storing a batch failed or its outcome is unknown. The replica stops and produces no more output. Do
    /// not try to store the batch again, because after a failed fsync the content of the disk is unknown, and the error
    /// is reported only once. Restart the replica from its store.
    ///
    /// ```
    /// # use raftbare::replica::{Output, Replica, ReplicaOptions};
    /// # use raftbare::NodeId;
    /// # let mut replica = Replica::<Vec<u8>>::start(NodeId::new(1), ReplicaOptions::default());
    /// replica.create_cluster(&[NodeId::new(1)]);
    /// let batch = replica.next_batch().expect("there is something to store");
    /// replica.storage_failed(batch);
    /// assert!(replica.is_stopped());
    /// ```
    pub fn storage_failed(&mut self, batch: Batch<P>) {
        drop(batch);
        self.store = Store::Failed;
    }

    /// Returns whether any action or output is pending.
    #[cfg_attr(target_pointer_width = "64", inline(always))]
    fn has_work(&self) -> bool {
        !self.node.actions().is_empty() || self.output.has_outputs(&self.node)
    }

    /// Returns `false` if [`take_rare_parts`](Self::take_rare_parts) has nothing to do.
    fn may_have_rare_parts(&self) -> bool {
        let actions = self.node.actions();
        actions.save_current_term
            || actions.save_voted_for
            || self.incoming.is_some()
            || self.own_snapshot.is_finished()
            || self.chunk_reply.is_some()
    }

    /// Takes the hard state, the parts of snapshots and the reply to a chunk, if any of them is pending.
    #[cold]
    #[allow(clippy::useless_conversion, reason = "bare metal has no box")]
    fn take_rare_parts(&mut self) -> Option<Rare> {
        let (chunk, mut snapshot) = self.take_chunk();
        let installs = self.is_asynchronous() && snapshot.is_some();
        self.drop_overtaken_snapshot();
        if let Some(finished) = self.own_snapshot.take_finished() {
            if !self.is_asynchronous() {
                self.output.replace_snapshot(finished.clone());
            }
            snapshot = Some(finished);
        }
        let actions = self.node.actions_mut();
        let saves_term = core::mem::take(&mut actions.save_current_term);
        let saves_vote = core::mem::take(&mut actions.save_voted_for);
        let saves_hard_state = saves_term || saves_vote;
        let is_changed = saves_hard_state || snapshot.is_some();
        let writes_snapshot = chunk.is_some() || snapshot.is_some();
        if !is_changed && !writes_snapshot && self.chunk_reply.is_none() {
            return None;
        }
        Some(Rare::from(RareParts {
            store: match writes_snapshot {
                true if installs => Store::Installing,
                true => Store::WritingSnapshot,
                false => Store::Writing,
            },
            state: is_changed.then(|| self.state(snapshot.as_ref())),
            saves_hard_state,
            chunk,
            snapshot,
            chunk_reply: self.chunk_reply.take(),
        }))
    }

    /// §7: drops an incoming snapshot whose entries have arrived in another way. It would block local snapshots.
    pub(super) fn drop_overtaken_snapshot(&mut self) {
        if let Some(incoming) = &self.incoming
            && incoming.snapshot().position().index <= self.node.commit_index()
        {
            self.incoming = None;
        }
    }

    /// Takes the entries that the node wants to store, unless they must wait.
    ///
    /// thesis §10.2.1: a broadcast depends on no append. So it goes first, in a batch of its own, and the followers
    /// write at the same time as this node. But not twice in a row, or a busy leader would never write. With
    /// asynchronous storage, none of the node's messages depend on the batch.
    fn take_append(&mut self, may_append: bool) -> Option<LogEntries> {
        let is_asynchronous = self.is_asynchronous();
        let actions = self.node.actions_mut();
        let has_both = actions.broadcast_message.is_some() && actions.append_log_entries.is_some();
        self.append_waits = has_both && !self.append_waits && !is_asynchronous;
        actions
            .append_log_entries
            .take_if(|_| may_append && !self.append_waits)
    }

    /// Moves the node's pending messages to the outbox, except those that must follow a pending append. Drops any
    /// unsent messages that are still in the outbox.
    #[cfg_attr(target_pointer_width = "64", inline(always))]
    fn take_messages(&mut self) {
        let actions = self.node.actions_mut();
        let outbox = &mut self.output.outbox;
        outbox.set_timer |= core::mem::take(&mut actions.set_election_timeout);
        // Mostly, there is nothing to move. Testing that is cheaper than moving an empty value.
        if outbox.broadcast.is_some() || actions.broadcast_message.is_some() {
            outbox.broadcast = actions.broadcast_message.take();
        }
        // Unlike `clear`, this keeps the memory of the map, which the node gets in exchange.
        while !outbox.sends.is_empty() {
            outbox.sends.pop_first();
        }
        if !self.append_waits && !actions.send_messages.is_empty() {
            core::mem::swap(&mut outbox.sends, &mut actions.send_messages);
        }
        let has_snapshots =
            !outbox.snapshots_to.is_empty() || !actions.install_snapshots.is_empty();
        if !self.append_waits && has_snapshots {
            core::mem::swap(&mut outbox.snapshots_to, &mut actions.install_snapshots);
        }
        while let Some((to, call)) = self.output.witnesses.next_call(&mut self.node) {
            outbox.sends.insert(to, call);
        }
    }

    /// Records that this batch is stored. thesis §10.2.1: reports this to the node, if storage is asynchronous.
    pub(crate) fn report_stored(&mut self, batch: &mut Batch<P>) {
        let store = core::mem::replace(&mut self.store, Store::Idle);
        if !self.is_asynchronous() {
            return self.follow_log(|_| None);
        }
        if let Some((term, vote)) = batch.hard_state() {
            self.node.handle_hard_state_persisted(term, vote);
        }
        if let Some(append) = &batch.append {
            self.node.handle_log_persisted(append.last_position());
        }
        if let Some(snapshot) = batch.rare.as_mut().and_then(|rare| rare.snapshot.take()) {
            // Only a received snapshot can be inconsistent with the log. In that case, the store can no longer be trusted.
            if store != Store::Installing {
                self.output.replace_snapshot(snapshot);
            } else if !self.install(snapshot) {
                self.store = Store::Failed;
            }
        }
        self.follow_log(|_| None);
        self.continue_repairs();
        self.take_messages();
    }

    /// The data that is stored in addition to the log.
    pub(crate) fn state(&self, new: Option<&Snapshot>) -> State {
        State {
            current_term: self.node.current_term(),
            voted_for: self.node.voted_for(),
            snapshot: new.or(self.output.snapshot.as_ref()).cloned(),
        }
    }

    /// §5.3: lets the node send one more call to each follower that is behind and has room for it in flight.
    #[cfg_attr(target_pointer_width = "64", inline(always))]
    fn continue_repairs(&mut self) {
        if !self.node.role().is_leader() {
            return;
        }
        // Each broadcast drops the flows of former members, but a leader without followers sends none.
        if self.node.peers().next().is_none() {
            return self.output.flows.retain(|_| false);
        }
        let actions = self.node.actions();
        let end = match actions
            .broadcast_message
            .as_ref()
            .and_then(Message::entries)
        {
            Some(entries) => entries.prev_position().index,
            None => self.node.log().last_position().index,
        };
        let window = self.output.options.max_calls_in_flight;
        let term = self.node.current_term();
        for (to, sent) in self.output.flows.unfinished_repairs(term, end, window) {
            self.node.continue_repair(to, sent);
        }
    }

    /// Prepares the flows and the snapshot transfers for the messages in the outbox, which may be sent now.
    #[cfg_attr(not(target_pointer_width = "64"), inline)]
    #[cfg_attr(target_pointer_width = "64", inline(always))]
    fn release(&mut self) {
        if let Some(message) = &self.output.outbox.broadcast
            && !self.output.flows.are_for(message.term(), self.node.peers())
        {
            self.renew_flows(message.term());
        }
        if !self.output.outbox.snapshots_to.is_empty() {
            self.begin_transfers();
        }
    }

    /// Gives each peer a flow of this term, and drops the flows of former members.
    #[cold]
    fn renew_flows(&mut self, term: Term) {
        let config = self.node.config();
        let own = self.node.id();
        let repair_start = |id| {
            // The calls to a witness are not repairs, and bypass flow control.
            if self.output.witnesses.contains(id) {
                return None;
            }
            let taken = self.output.outbox.sends.get(&id);
            let repair = taken.or_else(|| self.node.actions().send_messages.get(&id))?;
            Some(repair.entries()?.prev_position().index)
        };
        let flows = &mut self.output.flows;
        flows.add_followers(term, self.node.peers(), repair_start);
        flows.retain(|id| id != own && config.contains(id));
    }

    /// §7: begins to send the snapshot to the followers for which the node has asked.
    #[cold]
    fn begin_transfers(&mut self) {
        if self.node.role().is_leader() {
            let len = self.output.snapshot.as_ref().map_or(0, Snapshot::len);
            for &to in &self.output.outbox.snapshots_to {
                self.output.sending.begin(to, len);
                self.output.flows.pause_for_snapshot(to);
            }
        }
        self.output.outbox.snapshots_to.clear();
    }
}
