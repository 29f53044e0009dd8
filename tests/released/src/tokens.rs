//! Describes a store that records the order of its command variants, and the sessions of the JSON API's tokens.

use std::path::Path;

use anyhow::{Context as _, Result};
use raftbare_kit::{http, ports};
use raftbare_server::{Context, Service, StateMachine};
use serde::{Deserialize, Serialize};

/// A balance.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Account(u64);

/// The commands that are in the log.
#[derive(Debug, Serialize, Deserialize)]
pub enum Command {
    #[serde(alias = "Add")]
    Deposit(u64),
    Withdraw(u64),
}

impl StateMachine for Account {
    type Command = Command;
    type Answer = u64;

    fn apply(&mut self, command: Command, _: &Context) -> u64 {
        match command {
            Command::Deposit(amount) => self.0 += amount,
            Command::Withdraw(amount) => self.0 -= amount,
        }
        self.0
    }
}

/// A service that would misread the log, because its command variants are in a different order.
#[derive(Default, Serialize, Deserialize)]
struct Reordered(u64);

#[derive(Serialize, Deserialize)]
enum ReorderedCommand {
    Withdraw(u64),
    Deposit(u64),
}

impl StateMachine for Reordered {
    type Command = ReorderedCommand;
    type Answer = u64;

    fn apply(&mut self, _: ReorderedCommand, _: &Context) -> u64 {
        self.0
    }
}

/// Starts the only node, and returns it with the address of its JSON API.
pub async fn start(directory: &Path) -> Result<(Service<Account>, String)> {
    let address = ports::address();
    let builder = Service::<Account>::builder(1, directory).json_api(&address);
    let service = builder.start().await?;
    service.read(|_| ()).await?;
    Ok((service, address))
}

/// Describes the store in this directory, and sends each request twice. A line of `requests` has a path and a body.
pub async fn describe(directory: &Path, requests: &str) -> Result<String> {
    let reordered = Service::<Reordered>::builder(1, directory).start().await;
    let refusal = reordered.err().map(|stop| stop.kind());
    let mut text = format!("with reordered commands: {refusal:?}\n");
    let (service, address) = start(directory).await?;
    text += &format!("stored: {}\n", service.read(|account| account.0).await?);
    for request in requests.lines().chain(requests.lines()) {
        let (path, body) = request.split_once(' ').context("a request has no body")?;
        let answer = http::post(&address, path, body).await.ok();
        text += &format!("{body}: {}\n", answer.trim());
    }
    service.shutdown().await?;
    Ok(text)
}
