//! [`Program`]: the parts in which the tested servers differ.

use std::time::Duration;

use tokio::process::Command;

use crate::nodes::Nodes;

/// How long a healed cluster may take. The machine may be busy.
pub(crate) const PATIENCE: Duration = Duration::from_secs(120);

pub(crate) trait Program {
    const NAME: &str;
    /// Whether clients use the protocol of the key-value server.
    const IS_KV: bool;
    /// Number of processes at the beginning. The first three create the cluster.
    const NODES: u64;

    fn command(&self, nodes: &Nodes, id: u64) -> Command;

    /// Begins to add or remove a member. `choice` is a random number.
    fn begin_change(&mut self, nodes: &mut Nodes, choice: u64);

    /// Returns "additions" or "removals" if a change has succeeded. Fails if a node has ended without a reason.
    async fn continue_change(&mut self, nodes: &mut Nodes) -> Option<&'static str>;

    fn is_changing(&self) -> bool;

    /// Waits until all voters have everything that is committed.
    async fn expect_agreement(&mut self, nodes: &mut Nodes);
}
