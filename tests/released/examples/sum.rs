//! A replicated sum, as a node or as a client, for `tests/upgrade`.
//!
//! `cargo xtask released` also builds this program on the last release, so it must use nothing newer.
//!
//! `sum client ADDRESS...` starts a client. [`node`] has the other arguments.

#[path = "sum/node.rs"]
mod node;

use std::io::stdin;

use anyhow::{Result, bail};
use node::{TIMEOUT, Total, summand};
use raftbare_server::{Client, Context, StateMachine};
use serde::{Deserialize, Serialize};

#[derive(Default, Serialize, Deserialize)]
struct Sum(u64);

impl StateMachine for Sum {
    type Command = u64;
    type Answer = u64;

    fn apply(&mut self, number: u64, _: &Context) -> u64 {
        self.0 += summand(number);
        self.0
    }
}

impl Total for Sum {
    fn total(&self) -> u64 {
        self.0
    }
}

#[tokio::main(worker_threads = 1)]
async fn main() -> Result<()> {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    let arguments: Vec<_> = arguments.iter().map(String::as_str).collect();
    match arguments[..] {
        ["client", ref addresses @ ..] => client(addresses).await,
        _ => node::run::<Sum>(&arguments).await,
    }
}

async fn client(addresses: &[&str]) -> Result<()> {
    let client = Client::<Sum>::open(addresses.to_vec()).await?;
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
