//! Describes the data directories of two servers and their witness.

use std::path::Path;

use anyhow::Result;
use raftbare::replica::Problem;
use raftbare_kit::wait::{self, TIMEOUT};
use raftbare_server::{Builder, Service, Status, Witness};

use crate::service::Numbers;

/// The servers 1 and 2, and witness 3. Their data directories are `1`, `2` and `witness`.
#[derive(Debug)]
pub struct Cluster<'a> {
    directory: &'a Path,
    addresses: Vec<String>,
}

impl<'a> Cluster<'a> {
    /// The nodes listen on these three ports.
    #[must_use]
    pub fn new(directory: &'a Path, ports: &[u16]) -> Self {
        let addresses = ports.iter().map(|port| format!("127.0.0.1:{port}"));
        Self {
            directory,
            addresses: addresses.collect(),
        }
    }

    /// The settings of a server.
    pub fn server(&self, id: u64) -> Builder<Numbers> {
        Service::builder(id, self.directory.join(id.to_string()))
            .first_nodes((1..).zip(&self.addresses[..2]))
            .witness(3, &self.addresses[2])
            .timeout(TIMEOUT)
    }

    /// Starts the witness.
    pub async fn witness(&self) -> Result<Witness> {
        let witness = Witness::builder(&self.addresses[2], self.directory.join("witness"));
        Ok(witness.start().await?)
    }

    /// Starts both servers, and waits until both know that the witness is a voter.
    pub async fn bootstrap(&self) -> Result<[Service<Numbers>; 2]> {
        let servers = [self.server(1).start().await?, self.server(2).start().await?];
        for server in &servers {
            wait_for(server, |status| {
                status.members.iter().any(|it| it.is_witness && it.is_voter)
            })
            .await;
        }
        Ok(servers)
    }

    /// Restarts a cluster in which only server 1 has the last writes. Each server must make progress with the witness.
    pub async fn describe(&self) -> Result<String> {
        let _witness = self.witness().await?;
        let two = self.server(2).start().await?;
        let is_ahead = |problem: &Problem| matches!(problem, Problem::WitnessAhead { .. });
        wait_for(&two, |status| status.problems.iter().any(is_ahead)).await;
        two.shutdown().await?;

        let one = self.server(1).start().await?;
        let stored = one.read(|it| format!("{it:?}")).await?;
        one.write(1).await?;
        let two = self.server(2).start().await?;
        two.write(2).await?;
        wait_for(&one, |status| status.problems.is_empty()).await;
        one.shutdown().await?;

        two.write(3).await?;
        let last = two.read(|it| format!("{it:?}")).await?;
        two.shutdown().await?;
        Ok(format!(
            "stored\n  {stored}\nafter three more writes, at server 2\n  {last}\n"
        ))
    }
}

/// Waits until the status of a server meets a condition.
async fn wait_for(server: &Service<Numbers>, is_met: impl Fn(&Status) -> bool) {
    wait::until_ok("the status is as expected", async || {
        match server.status() {
            status if is_met(&status) => Ok(()),
            status => Err(format!("{status:?}")),
        }
    })
    .await;
}
