//! [`Board`]: the emulator with a witness, through its console.

use std::process::Stdio;

use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::time::timeout;

use crate::{Options, PATIENCE, Result};

/// The emulator ends with its input, so it never outlives this process.
pub(crate) struct Board {
    /// The serial devices of servers 1 and 2.
    pub(crate) devices: Vec<String>,
    input: ChildStdin,
    output: Lines<BufReader<ChildStdout>>,
    emulator: Child,
    _flash: TempDir,
}

impl Board {
    /// Starts a board with an empty flash.
    pub(crate) async fn start(options: &Options) -> Result<Self> {
        let flash = tempfile::tempdir()?;
        let mut emulator = Command::new(&options.emulator)
            .arg(&options.firmware)
            .arg("--witness")
            .arg(flash.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .map_err(|error| format!("cannot start {}: {error}", options.emulator.display()))?;
        let mut board = Self {
            devices: Vec::new(),
            input: emulator.stdin.take().ok_or("no input")?,
            output: BufReader::new(emulator.stdout.take().ok_or("no output")?).lines(),
            emulator,
            _flash: flash,
        };
        for _ in 0..2 {
            let device = board.word_after(" server: ").await?;
            board.devices.push(device);
        }
        Ok(board)
    }

    /// Returns the number of records that the board has stored.
    pub(crate) async fn records(&mut self) -> Result<u64> {
        self.input.write_all(b"status\n").await?;
        Ok(self.word_after(" records ").await?.parse()?)
    }

    pub(crate) async fn stop(mut self) -> Result<()> {
        drop(self.input);
        timeout(PATIENCE, self.emulator.wait()).await??;
        Ok(())
    }

    /// Skips the output up to this text, and returns the next word.
    async fn word_after(&mut self, text: &str) -> Result<String> {
        loop {
            let line = timeout(PATIENCE, self.output.next_line()).await;
            let line = line.map_err(|_| format!("the emulator does not print `{text}`"))??;
            let line = line.ok_or("the emulator has ended")?;
            if let Some((_, rest)) = line.split_once(text) {
                return Ok(rest.split(' ').next().unwrap_or_default().to_owned());
            }
            if line.starts_with("error ") {
                return Err(format!("the board answers `{line}`").into());
            }
        }
    }
}
