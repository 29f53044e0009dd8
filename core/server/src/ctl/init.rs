//! `init`: lets the running nodes bootstrap a cluster. The permission ends with this process.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::output::{Failure, Outcome, print, spinner};
use super::status::findings;
use super::target::Target;
use crate::admin::protocol::{MemberReport, NodeReport, REPORT_TIMEOUT, Request, State};

const POLL_PAUSE: Duration = Duration::from_millis(100);

/// The arguments of `init`.
///
/// The command needs the first peer in sorted order, and names that peer at any other empty node. At a member, it changes
/// nothing.
#[derive(Debug, clap::Args)]
pub struct Init {
    /// Fail if the nodes have no cluster after this time
    #[arg(long, default_value_t = 60, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(1..))]
    timeout: u32,
    #[command(flatten)]
    target: Target,
}

impl Init {
    pub(super) async fn run(self, service: &str) -> Outcome {
        let patience = Duration::from_secs(self.timeout.into());
        let progress = spinner("waiting until all peers answer, and have no data");
        let ordered = timeout(patience, self.order(service)).await;
        drop(progress);
        match ordered {
            Ok(result) => result.map(print),
            Err(_) => Err(self.explain(service).await?),
        }
    }

    /// Returns the text for the operator.
    async fn order(&self, service: &str) -> Outcome<&'static str> {
        let mut was_empty = false;
        loop {
            match self.target.connect(service).await {
                Ok(mut session) if session.node.id == 0 => {
                    was_empty = true;
                    // The first peer sends no response. It closes the connection when it gets a store.
                    let first = session.request::<String>(Request::Init, Duration::MAX);
                    if let Ok(first) = first.await {
                        return Err(Failure::usage(format!(
                            "only the first peer in sorted order creates the cluster: run `init` with the data directory of {first}"
                        )));
                    }
                }
                Ok(_) if !was_empty => {
                    return Ok("This node has a store already. Nothing has changed.");
                }
                // Until its first election, a bootstrap can still be abandoned, and then needs the permission again.
                Ok(mut session) => {
                    let report = session.request::<NodeReport>(Request::Node, REPORT_TIMEOUT);
                    if report.await.is_ok_and(|report| report.state == State::Ok) {
                        return Ok("This node is a member of a cluster that serves.");
                    }
                }
                Err(failure) if failure.may_be_starting || was_empty => {
                    drop(failure.into_transient()?);
                }
                Err(failure) => return Err(failure),
            }
            sleep(POLL_PAUSE).await;
        }
    }

    async fn explain(&self, service: &str) -> Outcome<Failure> {
        let mut session = self.target.connect(service).await?;
        let members: Vec<MemberReport> = session.request(Request::Cluster, REPORT_TIMEOUT).await?;
        let problems = members.iter().flat_map(|member| findings(&member.node));
        let problems = String::from_iter(problems.map(|problem| format!("\n{problem}")));
        Ok(Failure::failed(format!(
            "after {} s, this node is not a member of a cluster that serves: see the logs of all peers{problems}",
            self.timeout
        )))
    }
}
