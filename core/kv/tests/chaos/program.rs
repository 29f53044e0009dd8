//! [`Program`]: the parts in which the tested servers differ.

use raftbare_kit::kv::Addresses;
use raftbare_server::internal::disk::SNAPSHOT_LOADED;
use raftbare_sim::random::Random;

use crate::nodes::Nodes;

/// The clients of a program, and the checks of their answers.
pub(crate) trait Load {
    /// Makes the first writes, before anything is broken.
    async fn prepare(addresses: Addresses) -> Self;

    fn start(&mut self, random: &mut Random);

    fn counts(&self) -> String;

    /// Ends the clients, checks everything that they have seen, and returns a summary.
    async fn end(self) -> String;
}

pub(crate) trait Program {
    type Load: Load;
    const NAME: &str;
    /// Number of processes at the beginning. The first three create the cluster.
    const NODES: u64;

    /// The line in the log of a node that takes a whole state.
    const LOADED: &str = SNAPSHOT_LOADED;

    /// Starts or restarts the process of a node.
    fn start(&self, nodes: &mut Nodes, id: u64);

    /// Begins to add or remove a member. `choice` is a random number.
    fn begin_change(&mut self, nodes: &mut Nodes, choice: u64);

    /// Returns "additions" or "removals" if a change has succeeded. Fails if a node has ended without a reason.
    async fn continue_change(&mut self, nodes: &mut Nodes) -> Option<&'static str>;

    fn is_changing(&self) -> bool;

    /// Returns the voters of a cluster without faults, and without a membership change in progress.
    async fn voters(&mut self, nodes: &mut Nodes) -> Vec<u64>;

    /// Waits until each of these nodes has applied a new write, without asking any other node.
    async fn expect_writes(&mut self, nodes: &mut Nodes, ids: &[u64]);

    /// Waits until all voters have everything that is committed.
    async fn expect_agreement(&mut self, nodes: &mut Nodes);
}
