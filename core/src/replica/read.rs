//! Linearizable reads (§8).

use super::Replica;
use super::payloads::Payload;
use super::tickets::{ReadTicket, Refusal};

/// # Linearizable reads
impl<P: Payload> Replica<P> {
    /// Starts a linearizable read (§8, thesis §6.4).
    ///
    /// You get `ReadReady` or `ReadLost` with the ticket, see [`Output`](super::Output). A hundred reads
    /// before the next batch cost one message to each follower. To let a follower answer the read, see [`ReadTicket::index`].
    ///
    /// ```
    /// # use raftbare::replica::{Output, Replica, ReplicaOptions};
    /// # use raftbare::NodeId;
    /// # let mut replica = Replica::<Vec<u8>>::start(NodeId::new(1), ReplicaOptions::default());
    /// replica.create_cluster(&[NodeId::new(1)]);
    /// let ticket = replica.read()?;
    /// let mut ready = Vec::new();
    /// while let Some(batch) = replica.next_batch() {
    ///     // ... store the batch ...
    ///     for output in replica.persisted(batch) {
    ///         if let Output::ReadReady(ticket) = output {
    ///             ready.push(ticket);
    ///         }
    ///     }
    /// }
    /// assert_eq!(ready, [ticket]);
    /// # Ok::<(), raftbare::replica::Refusal>(())
    /// ```
    pub fn read(&mut self) -> Result<ReadTicket, Refusal> {
        if self.is_stopped() {
            return Err(Refusal::Stopped);
        }
        let is_full = self.output.reads.len() >= self.output.options.max_waiting;
        if is_full && self.node.role().is_leader() {
            return Err(Refusal::TooManyWaiting);
        }
        let token = self.node.read_index();
        self.follow_request(|_| None);
        let token = token.ok_or(Refusal::NotLeader(self.node.leader_id()))?;
        Ok(self.output.reads.insert(token))
    }
}
