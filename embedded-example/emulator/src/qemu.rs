//! [`Qemu`]: the power and the wires of emulated boards.

use anyhow::Result;
use std::{
    collections::BTreeMap,
    os::unix::net::UnixStream,
    path::{Path, PathBuf},
};
use tempfile::TempDir;

use crate::cluster::{Cluster, Event};
use crate::console::Console;
use crate::execute::{Link, Rig};
use crate::machine::{Machine, connect, flash, link};
use crate::tear::tear;
use crate::wires::Wires;

pub(crate) struct Qemu {
    firmware: PathBuf,
    /// The machines that have power, by node ID.
    machines: BTreeMap<usize, Machine>,
    /// The number of boots of each node, which seeds its timeouts.
    boots: Vec<u32>,
    pub(crate) wires: Wires,
    dir: TempDir,
}

impl Qemu {
    /// Creates boards with blank flashes, and without power.
    pub(crate) fn new(firmware: &Path, count: usize, wires: Wires) -> Result<Self> {
        Ok(Self {
            firmware: firmware.to_owned(),
            machines: BTreeMap::new(),
            boots: vec![0; count],
            wires,
            // The path of a Unix socket must be short, and that of a directory in the workspace may be long.
            dir: TempDir::with_prefix("raftbare-")?,
        })
    }

    /// Starts a machine, and returns the socket of its console.
    pub(crate) fn start(&mut self, id: usize) -> Result<UnixStream> {
        let (dir, count) = (self.dir.path(), self.boots.len());
        self.boots[id - 1] += 1;
        let (machine, console) =
            Machine::start(dir, &self.firmware, id, count, self.boots[id - 1])?;
        self.machines.insert(id, machine);
        self.wires.record(&format!("power {id} on"));
        for peer in (1..=count).filter(|&peer| peer != id) {
            self.wires.plug(id, peer, connect(&link(dir, id, peer))?)?;
        }
        Ok(console)
    }

    pub(crate) fn kill(&mut self, id: usize) {
        self.machines.remove(&id);
        self.wires.record(&format!("power {id} off"));
    }
}

impl Rig for Qemu {
    fn power_on(&mut self, cluster: &mut Cluster, ids: &[usize]) -> Result<()> {
        ids.iter()
            .try_for_each(|&id| cluster.attach(id, Console::on_socket(self.start(id)?)?))
    }

    fn power_off(&mut self, cluster: &mut Cluster, ids: &[usize]) -> Result<()> {
        for &id in ids {
            cluster.detach(id)?;
            self.kill(id);
        }
        Ok(())
    }

    fn set_cut(&mut self, cluster: &mut Cluster, links: &[Link], is_cut: bool) -> Result<()> {
        for &ends in links {
            self.wires.set_cut(ends, is_cut);
            cluster.show(Event::Wire { ends, is_cut });
        }
        Ok(())
    }

    fn tear(&mut self, id: usize) -> Result<()> {
        tear(&flash(self.dir.path(), id))
    }

    fn bytes(&self) -> Option<u64> {
        Some(self.wires.bytes())
    }

    fn cpu_ticks(&self) -> Vec<u64> {
        self.machines
            .values()
            .filter_map(Machine::cpu_ticks)
            .collect()
    }
}
