//! [`Witness`]: a witness on an emulated board, with a serial device for each of two servers.

mod desk;
mod line;

use anyhow::{Context, Result, bail};
use std::{
    fs,
    path::{Path, PathBuf},
    sync::mpsc::{self, Receiver},
    time::Duration,
};

use crate::machine::{self, Machine, SERVERS, Said, WITNESS};
use line::Line;

pub(crate) use desk::run;

/// The host may be busy.
const PATIENCE: Duration = Duration::from_secs(30);

/// A witness in QEMU. Dropping it ends the emulator and removes the devices; the flash stays in its folder.
#[derive(Debug)]
pub struct Witness {
    firmware: PathBuf,
    folder: PathBuf,
    /// `None` without power.
    board: Option<(Machine, Receiver<Said>)>,
    lines: [Line; 2],
}

/// The answer of a witness to `status`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    /// Number of records that were saved in the flash.
    pub records: u64,
    /// Number of sectors that were erased.
    pub erases: u64,
    /// The whole answer.
    pub text: String,
}

impl Witness {
    /// Starts the firmware `qemu-witness`, an ELF file, and waits until it runs.
    ///
    /// The folder holds the flash and Unix sockets, so its path must have at most 90 bytes.
    pub fn start(firmware: &Path, folder: &Path) -> Result<Self> {
        fs::create_dir_all(folder)
            .with_context(|| format!("cannot create {}", folder.display()))?;
        let mut witness = Self {
            firmware: firmware.to_owned(),
            folder: folder.to_owned(),
            board: None,
            lines: [Line::new()?, Line::new()?],
        };
        witness.power_on()?;
        Ok(witness)
    }

    /// The two serial devices, each limited to 115,200 baud. They stay while the board is off, and can be opened again.
    #[must_use]
    pub fn devices(&self) -> [&Path; 2] {
        self.lines.each_ref().map(Line::device)
    }

    /// Cuts the power at once. Bytes from the servers are lost until [`power_on`](Self::power_on).
    pub fn power_off(&mut self) {
        self.board = None;
    }

    /// Starts the board if it is off, and waits until it has opened its store.
    pub fn power_on(&mut self) -> Result<()> {
        if self.board.is_some() {
            return Ok(());
        }
        let (said, heard) = mpsc::channel();
        let machine = Machine::start_witness(&self.folder, &self.firmware, said)?;
        self.board = Some((machine, heard));
        self.ask("echo off")?;
        for (server, line) in SERVERS.into_iter().zip(&self.lines) {
            line.plug(machine::connect(&machine::link(
                &self.folder,
                WITNESS,
                server,
            ))?)?;
        }
        Ok(())
    }

    /// Restarts the board with a flash from the factory.
    pub fn erase_flash(&mut self) -> Result<()> {
        self.power_off();
        fs::remove_file(machine::flash(&self.folder, WITNESS))
            .context("cannot remove the flash")?;
        self.power_on()
    }

    /// Types a line at the console. Returns the events, then the answer, which begins with `ok` or `error`.
    pub fn ask(&mut self, line: &str) -> Result<String> {
        let Some((machine, heard)) = &mut self.board else {
            bail!("the witness has no power");
        };
        machine.say(line)?;
        let mut text = String::new();
        loop {
            let said = heard.recv_timeout(PATIENCE);
            let said = said.with_context(|| format!("the witness does not answer `{line}`"))?;
            text += &said.line;
            if said.line.starts_with("ok ") || said.line.starts_with("error ") {
                return Ok(text);
            }
            text.push('\n');
        }
    }

    /// Asks the console for the status.
    pub fn status(&mut self) -> Result<Status> {
        let text = self.ask("status")?;
        let number = |name| {
            let mut words = text.split(' ').skip_while(|word| *word != name);
            let number = words.nth(1).and_then(|word| word.parse().ok());
            number.with_context(|| format!("`{text}` has no number of {name}"))
        };
        Ok(Status {
            records: number("records")?,
            erases: number("erases")?,
            text,
        })
    }
}
