//! A replicated sum, as a node or as a client, for `tests/upgrade/services.rs`.
//!
//! `cargo xtask released` also builds this program on version 0.1.3, so it must use nothing newer.
//!
//! ```text
//! sum found ID ADDRESS...      one of the first nodes, which have these addresses
//! sum join ID ADDRESS MEMBER   a new node
//! sum restore ID ADDRESS       the only node of a new cluster, from the last backup
//! sum client ADDRESS...
//! ```
//!
//! The folder of a node has its number as its name. Each line of input is a request, and gets a number as its answer.

use std::io::stdin;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use raftbare_server::{Builder, Client, Context, Service, StateMachine, restore};
use serde::{Deserialize, Serialize};

const TIMEOUT: Duration = Duration::from_secs(100);
const BACKUP: &str = "sum.backup";

#[derive(Default, Serialize, Deserialize)]
struct Sum(u64);

impl StateMachine for Sum {
    type Command = u64;
    type Answer = u64;

    fn apply(&mut self, number: u64, _: &Context) -> u64 {
        self.0 += number;
        self.0
    }
}

#[tokio::main(worker_threads = 1)]
async fn main() -> Result<()> {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    let arguments: Vec<_> = arguments.iter().map(String::as_str).collect();
    let builder = |id: &str| anyhow::Ok(Service::builder(id.parse()?, id));
    match arguments[..] {
        ["found", id, ref all @ ..] => {
            node(builder(id)?.first_nodes((1..).zip(all.to_vec()))).await
        }
        ["join", id, own, member] => node(builder(id)?.address(own).join(member)).await,
        ["restore", id, own] => {
            restore(BACKUP, id.parse()?, id)?;
            node(builder(id)?.first_nodes([(id.parse()?, own)])).await
        }
        ["client", ref addresses @ ..] => client(addresses).await,
        _ => bail!("unknown arguments: {arguments:?}"),
    }
}

async fn node(builder: Builder<Sum>) -> Result<()> {
    let node = builder.timeout(TIMEOUT).start().await?;
    for line in stdin().lines() {
        let line = line?;
        let answer = match line.split_once(' ').unwrap_or((&line, "")) {
            ("add", number) => node.write(number.parse()?).await?,
            ("backup", _) => node.backup(BACKUP).await.map(|()| 0)?,
            ("read", _) => node.read(|sum| sum.0).await?,
            ("remove", id) => node.remove_node(id.parse()?).await.map(|()| 0)?,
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

async fn client(addresses: &[&str]) -> Result<()> {
    let client = Client::<Sum>::connect(addresses.to_vec()).await?;
    let client = client.with_timeout(TIMEOUT);
    let mut watch = client.watch();
    for line in stdin().lines() {
        let line = line?;
        let answer = match line.split_once(' ').unwrap_or((&line, "")) {
            ("add", number) => client.write(number.parse()?).await?,
            ("read", _) => client.read(|sum| sum.0).await?,
            ("watch", _) => watch.next().await?.0,
            _ => bail!("unknown request: {line}"),
        };
        println!("{answer}");
    }
    Ok(())
}
