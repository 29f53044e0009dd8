//! [`Witness`]: a witness on an emulated board, with a serial device for each of two servers.

mod interactive;

use anyhow::{Context, Result, bail};
use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use crate::console::Console;
use crate::machine::{self, Machine, SERVERS, WITNESS};
use crate::pty::SerialLink;

pub(crate) use interactive::run;

/// The timeout of a console request. It is generous, because the host may be busy.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A witness in QEMU. Dropping it ends the emulator and removes the devices; the flash stays in its directory.
#[derive(Debug)]
pub struct Witness {
    firmware: PathBuf,
    dir: PathBuf,
    /// `None` without power.
    board: Option<(Machine, Console)>,
    links: [SerialLink; 2],
}

/// The response of a witness to `status`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    /// Number of records that were saved in the flash.
    pub records: u64,
    /// Number of sectors that were erased.
    pub erases: u64,
    /// The whole response.
    pub text: String,
}

impl Witness {
    /// Starts the firmware `qemu-witness`, an ELF file, and waits until it runs.
    ///
    /// The directory holds the flash and Unix sockets, so its path must have at most 90 bytes.
    pub fn start(firmware: &Path, dir: &Path) -> Result<Self> {
        fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
        let mut witness = Self {
            firmware: firmware.to_owned(),
            dir: dir.to_owned(),
            board: None,
            links: [SerialLink::new()?, SerialLink::new()?],
        };
        witness.power_on()?;
        Ok(witness)
    }

    /// The two serial devices, each limited to 115,200 baud. They stay while the board is off, and can be opened again.
    #[must_use]
    pub fn devices(&self) -> [&Path; 2] {
        self.links.each_ref().map(SerialLink::device)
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
        let (machine, console) = Machine::start_witness(&self.dir, &self.firmware)?;
        self.board = Some((machine, Console::on_socket(console)?));
        self.ask("echo off")?;
        for (server, link) in SERVERS.into_iter().zip(&self.links) {
            link.plug(machine::connect(&machine::link(
                &self.dir, WITNESS, server,
            ))?)?;
        }
        Ok(())
    }

    /// Restarts the board with a blank flash.
    pub fn erase_flash(&mut self) -> Result<()> {
        self.power_off();
        fs::remove_file(machine::flash(&self.dir, WITNESS)).context("cannot remove the flash")?;
        self.power_on()
    }

    /// Types a line at the console. Returns the events, then the response, which begins with `ok` or `error`.
    pub fn ask(&mut self, line: &str) -> Result<String> {
        let Some((_, console)) = &mut self.board else {
            bail!("the witness has no power");
        };
        console.say(line)?;
        let mut text = String::new();
        loop {
            let output = console.lines.recv_timeout(TIMEOUT);
            let output = output.with_context(|| format!("the witness does not answer `{line}`"))?;
            text += &output.text;
            if output.text.starts_with("ok ") || output.text.starts_with("error ") {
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
