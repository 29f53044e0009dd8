//! A node of a replicated sum.
//!
//! ```text
//! found ID ADDRESS...      one of the first nodes, which have these addresses
//! hold ID ADDRESS...       the same, and the node holds upgrades
//! peers N ADDRESS...       the node at the N-th address of this peer list
//! join ID ADDRESS MEMBER   a new node
//! restore ID ADDRESS       the only node of a new cluster, from the last backup
//! ```
//!
//! The data directory is named after `ID` or `N`. Each line of input is a request, and gets a number as its response.

use std::io::stdin;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use raftbare_server::{Builder, Service, StateMachine, restore};

pub(crate) const TIMEOUT: Duration = Duration::from_secs(100);
const BACKUP: &str = "sum.backup";

/// A state machine that adds each command to its sum, and answers with the new sum.
pub(crate) trait Total: StateMachine<Command = u64, Answer = u64> + Send {
    fn total(&self) -> u64;
}

/// Returns the amount that a command adds. For 13, node 3 adds 14, so that its state diverges.
pub(crate) fn summand(number: u64) -> u64 {
    let is_third = || std::env::args().any(|argument| argument == "3");
    number + u64::from(number == 13 && is_third())
}

pub(crate) async fn run<M: Total>(arguments: &[&str]) -> Result<()> {
    let builder = |id: &str| anyhow::Ok(Service::<M>::builder(id.parse()?, id));
    let builder = match *arguments {
        ["found", id, ref all @ ..] => builder(id)?.first_nodes((1..).zip(all.to_vec())),
        ["hold", id, ref all @ ..] => builder(id)?
            .first_nodes((1..).zip(all.to_vec()))
            .hold_upgrades(true),
        ["peers", host, ref all @ ..] => {
            Service::<M>::with_peers(host, all.to_vec()).address(all[host.parse::<usize>()? - 1])
        }
        ["join", id, own, member] => builder(id)?.address(own).join(member),
        ["restore", id, own] => {
            restore(BACKUP, id.parse()?, id)?;
            builder(id)?.first_nodes([(id.parse()?, own)])
        }
        _ => bail!("unknown arguments: {arguments:?}"),
    };
    serve(builder).await
}

async fn serve<M: Total>(builder: Builder<M>) -> Result<()> {
    let node = builder.timeout(TIMEOUT).start().await?;
    for line in stdin().lines() {
        let line = line?;
        let answer = match line.split_once(' ').unwrap_or((&line, "")) {
            ("add", number) => node.write(number.parse()?).await?,
            ("backup", _) => node.backup(BACKUP).await.map(|()| 0)?,
            ("read", _) => node.read(M::total).await?,
            ("remove", id) => node.remove_node(id.parse()?).await.map(|()| 0)?,
            ("problems", _) => node.status().problems.len().try_into()?,
            ("metric", name) => {
                let metrics = node.metrics().await;
                let value = metrics.lines().find_map(|line| line.strip_prefix(name));
                value.context("no such metric")?.trim().parse()?
            }
            _ => bail!("unknown request: {line}"),
        };
        println!("{answer}");
    }
    Ok(node.shutdown().await?)
}
