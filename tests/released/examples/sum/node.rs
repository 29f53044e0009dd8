//! A node of a replicated sum. The crate root defines its `State`, and `total` to read it.
//!
//! ```text
//! found ID ADDRESS...      one of the first nodes, which have these addresses
//! hold ID ADDRESS...       the same, and the node holds upgrades
//! join ID ADDRESS MEMBER   a new node
//! restore ID ADDRESS       the only node of a new cluster, from the last backup
//! ```
//!
//! The data directory is named after the node ID. Each line of input is a request, and gets a number as its response.

use std::io::stdin;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use raftbare_server::{Builder, Service, restore};

use crate::{State, total};

pub(crate) const TIMEOUT: Duration = Duration::from_secs(100);
const BACKUP: &str = "sum.backup";

/// Lets this file compile with releases before 0.1.5.
#[allow(dead_code, reason = "today's builder has the method itself")]
trait Hold: Sized {
    fn hold_upgrades(self, _: bool) -> Self {
        panic!("this release cannot hold an upgrade")
    }
}

impl Hold for Builder<State> {}

pub(crate) async fn run(arguments: &[&str]) -> Result<()> {
    let builder = |id: &str| anyhow::Ok(Service::builder(id.parse()?, id));
    match *arguments {
        ["found", id, ref all @ ..] => {
            serve(builder(id)?.first_nodes((1..).zip(all.to_vec()))).await
        }
        ["hold", id, ref all @ ..] => {
            serve(
                builder(id)?
                    .first_nodes((1..).zip(all.to_vec()))
                    .hold_upgrades(true),
            )
            .await
        }
        ["join", id, own, member] => serve(builder(id)?.address(own).join(member)).await,
        ["restore", id, own] => {
            restore(BACKUP, id.parse()?, id)?;
            serve(builder(id)?.first_nodes([(id.parse()?, own)])).await
        }
        _ => bail!("unknown arguments: {arguments:?}"),
    }
}

async fn serve(builder: Builder<State>) -> Result<()> {
    let node = builder.timeout(TIMEOUT).start().await?;
    for line in stdin().lines() {
        let line = line?;
        let answer = match line.split_once(' ').unwrap_or((&line, "")) {
            ("add", number) => node.write(number.parse()?).await?,
            ("backup", _) => node.backup(BACKUP).await.map(|()| 0)?,
            ("read", _) => node.read(total).await?,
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
