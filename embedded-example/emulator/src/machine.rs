//! One emulated microcontroller: a QEMU process, its console, and the file that backs its flash.

use anyhow::{Context, Result, bail};
use std::{
    fs::{self, File},
    os::unix::net::UnixStream,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

/// The address at which the firmware reads its node ID, followed by a seed and its [`slowdown`].
const STRAPS: u32 = 0x2010_0000;

/// The node IDs in the file names of a witness.
pub(crate) const WITNESS: usize = 3;
pub(crate) const SERVERS: [usize; 2] = [1, 2];

/// A microcontroller that has power.
#[derive(Debug)]
pub(crate) struct Machine {
    process: Child,
}

impl Machine {
    /// Starts a node, and also returns its console. Its serial links are the sockets at [`link`].
    pub(crate) fn start(
        dir: &Path,
        firmware: &Path,
        node: usize,
        nodes: usize,
        boot: u32,
    ) -> Result<(Self, UnixStream)> {
        let peers: Vec<usize> = (1..=nodes).filter(|&peer| peer != node).collect();
        let command = command(dir, firmware, node, &peers, boot);
        Self::run(command, dir, node, &peers)
    }

    /// Starts a witness, and also returns its console.
    pub(crate) fn start_witness(dir: &Path, firmware: &Path) -> Result<(Self, UnixStream)> {
        let command = command(dir, firmware, WITNESS, &SERVERS, 0);
        Self::run(command, dir, WITNESS, &SERVERS)
    }

    fn run(
        mut command: Command,
        dir: &Path,
        node: usize,
        peers: &[usize],
    ) -> Result<(Self, UnixStream)> {
        for &peer in peers {
            remove(&link(dir, node, peer))?;
        }
        let path = dir.join(format!("{node}.console"));
        remove(&path)?;
        let errors = File::create(dir.join(format!("{node}.errors")))?;
        let mut process = command
            .stdout(Stdio::null())
            .stderr(errors)
            .spawn()
            .context("cannot start qemu-system-arm")?;
        let console = match connect(&path) {
            Ok(console) => console,
            Err(error) => {
                let _ = process.kill();
                let _ = process.wait();
                let errors = fs::read_to_string(dir.join(format!("{node}.errors")));
                bail!(
                    "the emulator of node {node} does not start: {error}: {}",
                    errors?
                );
            }
        };
        Ok((Self { process }, console))
    }

    /// Processor time of the emulator, if the system reports it.
    pub(crate) fn cpu_ticks(&self) -> Option<u64> {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.process.id())).ok()?;
        let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
        Some(fields.get(11)?.parse::<u64>().ok()? + fields.get(12)?.parse::<u64>().ok()?)
    }
}

impl Drop for Machine {
    /// Cuts the power at once.
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The socket of a node's link to a peer.
pub(crate) fn link(dir: &Path, node: usize, peer: usize) -> PathBuf {
    dir.join(format!("{node}-{peer}.link"))
}

/// The file that backs the flash of a node.
pub(crate) fn flash(dir: &Path, node: usize) -> PathBuf {
    dir.join(format!("{node}.flash"))
}

/// Connects to a socket that an emulator is about to open.
pub(crate) fn connect(path: &Path) -> Result<UnixStream> {
    let start = Instant::now();
    loop {
        match UnixStream::connect(path) {
            Ok(stream) => return Ok(stream),
            Err(_) if start.elapsed() < Duration::from_secs(20) => {
                thread::sleep(Duration::from_millis(5));
            }
            Err(error) => {
                return Err(error).with_context(|| format!("cannot connect to {}", path.display()));
            }
        }
    }
}

fn remove(path: &Path) -> Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error.into()),
        _ => Ok(()),
    }
}

/// Returns the factor by which the firmware stretches its timers. Each board forwards frames on all its links, so five boards
/// have eight times the traffic of three. At the usual pace, a busy host falls behind, and their elections do not end.
fn slowdown(nodes: usize) -> u32 {
    match nodes {
        ..=3 => 1,
        4 => 2,
        _ => 5,
    }
}

fn command(dir: &Path, firmware: &Path, node: usize, peers: &[usize], boot: u32) -> Command {
    let mut command = Command::new("qemu-system-arm");
    command.stdin(Stdio::null());
    // QEMU's multiplexer gives each link a FIFO. Without one, each byte waits twice for the scheduler of the host.
    // No byte is the multiplexer's escape character.
    command.args(["-echr", "256"]);
    let memory = flash(dir, node);
    command.args(["-display", "none", "-monitor", "none", "-nodefaults"]);
    command.args(["-machine", "mps2-an385,memory-backend=flash", "-object"]);
    command.arg(format!(
        "memory-backend-file,id=flash,size=16M,mem-path={},share=on",
        memory.display()
    ));
    // The console comes last: QEMU waits for its connection before it boots, so no output is lost.
    for &peer in peers {
        let path = link(dir, node, peer);
        command.arg("-chardev").arg(format!(
            "socket,id=l{peer},path={},server=on,wait=off,mux=on",
            path.display()
        ));
    }
    command.arg("-chardev").arg(format!(
        "socket,id=console,path={},server=on,wait=on",
        dir.join(format!("{node}.console")).display()
    ));
    command.args(["-serial", "chardev:console"]);
    for peer in peers {
        command.arg("-serial").arg(format!("chardev:l{peer}"));
    }
    let node = u32::try_from(node).unwrap_or(0);
    let straps = [node, boot * 31 + node, slowdown(peers.len() + 1)];
    for (address, data) in (STRAPS..).step_by(4).zip(straps) {
        command
            .arg("-device")
            .arg(format!("loader,addr={address:#x},data={data},data-len=4"));
    }
    command.arg("-kernel").arg(firmware);
    command
}
