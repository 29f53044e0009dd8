//! [`Board`]: an emulated witness board, controlled through the emulator's console.

use std::process::Command;

use raftbare_kit::{Process, wait};
use tempfile::TempDir;

use crate::Options;

pub(crate) struct Board {
    /// The serial devices of servers 1 and 2.
    pub(crate) devices: [String; 2],
    emulator: Process,
    _flash: TempDir,
}

impl Board {
    /// Starts a board with an empty flash.
    pub(crate) async fn start(options: &Options) -> Self {
        let flash = tempfile::tempdir().unwrap();
        let mut command = Command::new(&options.emulator);
        command.arg(&options.firmware).arg("--witness");
        let mut board = Self {
            devices: Default::default(),
            emulator: Process::start(command.arg(flash.path())),
            _flash: flash,
        };
        for server in 0..2 {
            board.devices[server] = board.word_after(" server: ").await;
        }
        board
    }

    /// Returns the number of records that the board has stored.
    pub(crate) async fn records(&mut self) -> u64 {
        self.emulator.send_line("status");
        self.word_after(" records ").await.parse().unwrap()
    }

    /// Skips the output up to this text, and returns the next word.
    async fn word_after(&mut self, text: &str) -> String {
        wait::until_some(&format!("the emulator prints `{text}`"), async || {
            while let Some(line) = self.emulator.next_line() {
                if let Some((_, rest)) = line.split_once(text) {
                    return rest.split(' ').next().map(str::to_owned);
                }
                assert!(!line.starts_with("error "), "the board responds `{line}`");
            }
            assert_eq!(self.emulator.status(), None, "the emulator has exited");
            None
        })
        .await
    }
}

impl Drop for Board {
    /// Stops the emulator gracefully, because killing it would leave its QEMU process running.
    fn drop(&mut self) {
        self.emulator.close_stdin();
        self.emulator.wait();
    }
}
