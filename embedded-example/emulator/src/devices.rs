//! Emulated boards whose consoles are pseudo-terminals. Like a USB device, a console vanishes with the power, and
//! returns under another name. Its name in `serial/by-id` stays the same.

use anyhow::{Context, Result, bail, ensure};
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    ops::RangeInclusive,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
};

use crate::command::{Command, Target};
use crate::pty::SerialLink;
use crate::qemu::Qemu;
use crate::wires::Wires;

const HELP: &str =
    "kill NODE | start NODE | cut NODE NODE | mend NODE NODE | quit (NODE is a node ID, or all)";

/// Starts blank boards with their devices in `dir`, and executes commands until the input ends.
pub(crate) fn run(firmware: &Path, count: usize, dir: &Path) -> Result<()> {
    let shown = dir.display();
    fs::create_dir_all(dir.join("serial/by-id"))
        .with_context(|| format!("cannot create {shown}"))?;
    let lock = File::open(dir)?;
    ensure!(
        lock.try_lock().is_ok(),
        "another emulator uses {shown}: choose another directory"
    );
    let mut boards = Boards {
        devices: BTreeMap::new(),
        qemu: Qemu::new(firmware, count, Wires::default())?,
        count,
        dir,
        created: 0,
    };
    boards.execute(&Command::Start(Target::All))?;
    println!("ok {HELP}");
    for line in io::stdin().lines() {
        let result = match Command::parse(&line?) {
            Ok(Some(Command::Quit)) => break,
            Ok(None) => continue,
            Ok(Some(command)) => boards.execute(&command),
            Err(error) => Err(error),
        };
        match result {
            Ok(()) => println!("ok"),
            Err(error) => println!("error: {error:#}"),
        }
    }
    Ok(())
}

struct Boards<'a> {
    /// The names are dropped first, so they never refer to a pseudo-terminal that another process has taken.
    devices: BTreeMap<usize, ([Name; 2], SerialLink)>,
    qemu: Qemu,
    count: usize,
    dir: &'a Path,
    /// Number of devices so far.
    created: usize,
}

impl Boards<'_> {
    fn execute(&mut self, command: &Command) -> Result<()> {
        match *command {
            Command::Start(target) => self.ids(target)?.try_for_each(|id| self.start(id))?,
            Command::Kill(target) => {
                for id in self.ids(target)? {
                    self.devices.remove(&id);
                    self.qemu.kill(id);
                }
            }
            Command::Cut(target, peer) | Command::Mend(target, peer) => {
                let is_cut = matches!(command, Command::Cut(..));
                for id in self.ids(target)? {
                    for peer in self.ids(peer.map_or(Target::All, Target::Node))? {
                        self.qemu
                            .wires
                            .set_cut((id.min(peer), id.max(peer)), is_cut);
                    }
                }
            }
            Command::Help => println!("{HELP}"),
            _ => bail!("the commands are: {HELP}"),
        }
        Ok(())
    }

    fn ids(&self, target: Target) -> Result<RangeInclusive<usize>> {
        let all = 1..=self.count;
        match target {
            Target::All => Ok(all),
            Target::Node(id) if all.contains(&id) => Ok(id..=id),
            _ => bail!("NODE must be 1 to {}, or all", self.count),
        }
    }

    fn start(&mut self, id: usize) -> Result<()> {
        if self.devices.contains_key(&id) {
            return Ok(());
        }
        let link = SerialLink::new()?;
        let name = Name::new(self.dir.join(format!("tty{}", self.created)), &link)?;
        let stable = Name::new(self.dir.join(format!("serial/by-id/node{id}")), &link)?;
        link.plug(self.qemu.start(id)?)?;
        println!("node {id}: {} or {}", name.0.display(), stable.0.display());
        self.created += 1;
        self.devices.insert(id, ([name, stable], link));
        Ok(())
    }
}

/// A symbolic link to a device, until it is dropped.
struct Name(PathBuf);

impl Name {
    fn new(path: PathBuf, link: &SerialLink) -> Result<Self> {
        // An emulator that was killed leaves its links behind.
        if path.is_symlink() {
            fs::remove_file(&path)?;
        }
        symlink(link.link_target(), &path)
            .with_context(|| format!("cannot create {}", path.display()))?;
        Ok(Self(path))
    }
}

impl Drop for Name {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0);
    }
}
