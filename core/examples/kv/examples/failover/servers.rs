//! [`Servers`]: the processes of one cluster.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Stdio;

use raftbare_kv::client::Client;
use raftbare_kv::processes::free_ports;
use tokio::process::{Child, Command};

use crate::board::Board;
use crate::{Options, PATIENCE, Result};

pub(crate) struct Servers {
    pub(crate) peers: BTreeMap<u64, String>,
    /// The stores and logs. After a failure they stay, to be looked at.
    pub(crate) dir: PathBuf,
    program: PathBuf,
    devices: BTreeMap<u64, String>,
    children: BTreeMap<u64, Child>,
}

impl Servers {
    /// Starts two servers with the board as node 3, or else three servers.
    pub(crate) fn start(options: &Options, board: Option<&Board>) -> Result<Self> {
        let ports = free_ports(if board.is_some() { 2 } else { 3 })?;
        let devices = board.iter().flat_map(|it| it.devices.clone());
        let mut servers = Self {
            peers: (1..)
                .zip(ports.iter().map(|it| format!("127.0.0.1:{it}")))
                .collect(),
            dir: tempfile::tempdir_in(&options.dir)?.keep(),
            program: options.server.clone(),
            devices: (1..).zip(devices).collect(),
            children: BTreeMap::new(),
        };
        for id in servers.peers.clone().into_keys() {
            servers.start_one(id)?;
        }
        Ok(servers)
    }

    pub(crate) fn start_one(&mut self, id: u64) -> Result<()> {
        let log = File::options()
            .create(true)
            .append(true)
            .open(self.dir.join(format!("node-{id}.log")))?;
        let founders = self.peers.keys().filter(|_| id == 1);
        let child = Command::new(&self.program)
            .args([
                "serve",
                "--id",
                &id.to_string(),
                "--stop-with-stdin",
                "--dir",
            ])
            .arg(&self.dir)
            .args(
                self.peers
                    .iter()
                    .map(|(id, at)| format!("--peers={id}={at}")),
            )
            .args(founders.map(|id| format!("--create-cluster={id}")))
            .args(self.devices.get(&id).map(|it| format!("--witness=3={it}")))
            .stdin(Stdio::piped())
            .stderr(log)
            .kill_on_drop(true)
            .spawn()
            .map_err(|error| format!("cannot start {}: {error}", self.program.display()))?;
        self.children.insert(id, child);
        Ok(())
    }

    /// Sends SIGKILL, and waits for the end.
    pub(crate) async fn kill(&mut self, id: u64) -> Result<()> {
        let mut child = self.children.remove(&id).ok_or("no such server")?;
        if let Some(status) = child.try_wait()? {
            return Err(format!(
                "server {id} has ended ({status}): its log is in {}",
                self.dir.display()
            )
            .into());
        }
        Ok(child.kill().await?)
    }

    pub(crate) fn client(&self) -> Client {
        Client::new(self.peers.clone(), PATIENCE)
    }

    /// Kills all servers, and removes their files.
    pub(crate) async fn remove(mut self) -> Result<()> {
        for id in Vec::from_iter(self.children.keys().copied()) {
            self.kill(id).await?;
        }
        Ok(fs::remove_dir_all(&self.dir)?)
    }
}
