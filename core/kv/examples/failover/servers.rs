//! [`Servers`]: the processes of one cluster.

use std::path::PathBuf;

use raftbare_kit::{Processes, kv};

use crate::Options;
use crate::board::Board;

pub(crate) struct Servers {
    pub(crate) processes: Processes,
    binary: PathBuf,
    /// The serial devices of servers 1 and 2, if there is a board.
    devices: Option<[String; 2]>,
}

impl Servers {
    /// Starts two servers with the board as node 3, or else three servers.
    pub(crate) fn start(options: &Options, board: Option<&Board>) -> Self {
        let count = if board.is_some() { 2 } else { 3 };
        let mut servers = Self {
            processes: Processes::new_in(&options.dir, count),
            binary: options.server.clone(),
            devices: board.map(|board| board.devices.clone()),
        };
        (1..=count).for_each(|id| servers.start_one(id));
        servers
    }

    pub(crate) fn start_one(&mut self, id: u64) {
        let addresses = &self.processes.addresses;
        let mut command = kv::serve(&self.binary, id, addresses, self.processes.dir());
        if let Some(devices) = &self.devices {
            command.arg(format!("--witness=3={}", devices[id as usize - 1]));
        }
        self.processes.start(id, &mut command);
    }

    /// Waits until the witness is idle. Returns the leader and the follower.
    pub(crate) async fn until_calm(&self) -> (u64, u64) {
        kv::until_witness_is_idle(&self.processes.addresses).await
    }
}
