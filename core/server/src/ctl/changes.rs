//! `transfer`, `remove`, `resync`, `take-snapshot` and `skip`: the subcommands that change a running cluster.

use std::time::Duration;

use super::output::{Failure, Outcome, print, spinner};
use super::status::findings;
use super::target::Target;
use crate::admin::protocol::{RESYNC_TIMEOUT, Request};
use crate::cluster::problem_table::Kind;

/// Longer than the usual timeout of a node, whose own error says more.
pub(super) const PATIENCE: Duration = Duration::from_secs(120);

/// The arguments of `transfer`.
#[derive(Debug, clap::Args)]
pub struct Transfer {
    /// The node ID of the new leader
    id: u64,
    #[command(flatten)]
    target: Target,
}

impl Transfer {
    pub(super) async fn run(self, service: &str) -> Outcome {
        let (to, is_forwarded) = (self.id, false);
        let mut session = self.target.connect(service).await?;
        let progress = spinner(format!("waiting until node {to} leads"));
        let request = Request::Transfer { to, is_forwarded };
        session.request::<()>(request, PATIENCE).await?;
        drop(progress);
        print(format_args!("Node {to} leads."));
        if let Ok(mut session) = self.target.connect(service).await
            && let Ok(report) = session.request(Request::Node, PATIENCE).await
            && findings(&report)
                .iter()
                .any(|it| it.known_kind() == Kind::Diverged && it.node == Some(to))
        {
            print(format_args!(
                "Warning: node {to} has diverged from the majority. If it is quarantined, it hands the leadership on at once."
            ));
        }
        Ok(())
    }
}

/// The arguments of `remove`.
#[derive(Debug, clap::Args)]
pub struct Remove {
    /// The node ID of the member. It can never be used again
    id: u64,
    #[command(flatten)]
    target: Target,
}

impl Remove {
    pub(super) async fn run(self, service: &str) -> Outcome {
        let id = self.id;
        let mut session = self.target.connect(service).await?;
        let progress = spinner(format!("removing node {id}"));
        session
            .request::<()>(Request::Remove { id }, PATIENCE)
            .await?;
        drop(progress);
        print(format_args!("Node {id} is removed. You can switch it off."));
        Ok(())
    }
}

/// The arguments of `resync`.
#[derive(Debug, clap::Args)]
pub struct Resync {
    /// The node ID of the server whose state is wrong
    id: u64,
    /// Without a majority: the server whose state is right. If that is the diverged node itself, it keeps its state
    #[arg(long, value_name = "ID")]
    from: Option<u64>,
    /// Confirm --from
    #[arg(long, requires = "from")]
    accept_data_loss: bool,
    #[command(flatten)]
    target: Target,
}

impl Resync {
    pub(super) async fn run(self, service: &str) -> Outcome {
        let (id, from) = (self.id, self.from);
        let mut session = self.target.connect(service).await?;
        if let Some(from) = from.filter(|_| !self.accept_data_loss) {
            return Err(Failure::unconfirmed(&format!(
                "--from declares the state of node {from} right, without evidence. If that state is wrong, the cluster \
                 loses the effects of acknowledged writes"
            )));
        }
        let progress = spinner(format!("resynchronizing node {id}"));
        let file: Option<String> = session
            .request(Request::Resync { id, from }, RESYNC_TIMEOUT)
            .await?;
        drop(progress);
        print(match file {
            Some(file) => {
                format!("Node {id} is resynchronized. Its old state is on its machine, in {file}")
            }
            None if from != Some(id) => format!("Node {id} is resynchronized."),
            None => format!("Node {id} keeps its state, and no longer counts as diverged."),
        });
        if from != Some(id) {
            print(
                "The other members report the old difference until they have compared new checksums. That takes a few \
                 seconds, or longer for a large state. Wait that long before you run `doctor`.",
            );
        }
        Ok(())
    }
}

/// The arguments of `take-snapshot`.
#[derive(Debug, clap::Args)]
pub struct TakeSnapshot {
    #[command(flatten)]
    target: Target,
}

impl TakeSnapshot {
    pub(super) async fn run(self, service: &str) -> Outcome {
        let mut session = self.target.connect(service).await?;
        let id = session.node.id;
        let progress = spinner(format!("node {id} takes a snapshot"));
        // The node has its own timeout, apart from the time for writing the snapshot.
        let request = session.request(Request::TakeSnapshot, Duration::MAX);
        let index: u64 = request.await?;
        drop(progress);
        print(format_args!(
            "Node {id} has a snapshot up to log index {index}, and has deleted the log before it."
        ));
        Ok(())
    }
}

/// The arguments of `skip`.
#[derive(Debug, clap::Args)]
pub struct Skip {
    /// The log index of the command, from `status`
    index: u64,
    /// Skip the command. Without this flag, only show it
    #[arg(long)]
    accept_data_loss: bool,
    #[command(flatten)]
    target: Target,
}

impl Skip {
    pub(super) async fn run(self, service: &str) -> Outcome {
        let (index, is_confirmed) = (self.index, self.accept_data_loss);
        let mut session = self.target.connect(service).await?;
        let progress = spinner(format!("waiting until this node is past command {index}"));
        let request = Request::Skip {
            index,
            is_confirmed,
        };
        let command: String = session.request(request, PATIENCE).await?;
        drop(progress);
        if !is_confirmed {
            return Err(Failure::unconfirmed(&format!(
                "skipping drops command {index} on all nodes, even if its sender was told that it succeeded. A corrected \
                 binary would keep it. The command is: {command}"
            )));
        }
        print(format_args!(
            "The cluster is past command {index}: {command}"
        ));
        Ok(())
    }
}
