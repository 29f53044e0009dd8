//! Finds out which firmware and which node is behind a device. No request of this module changes a store.

use anyhow::{Context, Result, bail, ensure};
use std::{
    path::{Path, PathBuf},
    sync::mpsc::RecvTimeoutError,
    time::{Duration, Instant},
};

use super::device;
use crate::cluster::TIMEOUT;
use crate::console::{Console, Line};
use crate::status::Status;

/// The time for a board to boot, appear on USB and respond.
pub(super) const BOOT: Duration = Duration::from_secs(10);

const RETRY: Duration = Duration::from_millis(500);

/// Linux echoes a board's output until the device is in raw mode, which can leave a partial line in the board's editor.
/// Ctrl-U discards that line, whereas a line feed would execute it.
const PROBE: &str = "\x15status\nhelp";

const FLASH: &str =
    "the self-test needs the settings firmware, from `cargo xtask firmware build BOARD`";
const PINS: &str =
    "set the node ID pins to 1, 2 and 3 (see docs/guides/hardware.md), and power-cycle the boards";

/// A board that runs the settings firmware, and has no response outstanding.
pub(super) struct Board {
    /// The stable name of its device.
    pub(super) path: PathBuf,
    pub(super) console: Console,
    pub(super) status: Status,
    /// Its output so far.
    pub(super) lines: Vec<Line>,
}

/// Identifies nodes 1, 2 and 3, and returns them in that order.
pub(super) fn all(paths: &[PathBuf]) -> Result<Vec<Board>> {
    let unusable = |path: &Path| format!("cannot use {}", path.display());
    let mut consoles = Vec::new();
    for (index, path) in paths.iter().enumerate() {
        if let Some(other) = paths[..index]
            .iter()
            .find(|other| device::is_same(other, path))
        {
            bail!(
                "{} and {} are the same device: name the consoles of three boards",
                other.display(),
                path.display()
            );
        }
        consoles.push(device::open(path).with_context(|| unusable(path))?);
    }
    let mut boards: Vec<Board> = Vec::new();
    for (path, console) in paths.iter().zip(consoles) {
        let shown = path.display();
        println!("Asking {shown} for its status");
        let board = handshake(path, console, BOOT).with_context(|| unusable(path))?;
        let id = board.status.id;
        ensure!(
            (1..=paths.len()).contains(&id),
            "{shown} is node {id}: {PINS}"
        );
        if let Some(other) = boards.iter().position(|other| other.status.id == id) {
            bail!(
                "{} and {shown} are both node {id}: {PINS}",
                paths[other].display()
            );
        }
        boards.push(board);
    }
    boards.sort_by_key(|board| board.status.id);
    Ok(boards)
}

/// Identifies a board that responds within `timeout`, and waits until it has tried to open its store.
pub(super) fn handshake(path: &Path, mut console: Console, timeout: Duration) -> Result<Board> {
    let (start, mut lines) = (Instant::now(), Vec::new());
    let last_status = |lines: &[Line]| {
        lines
            .iter()
            .rev()
            .find_map(|line| Status::parse(&line.text))
    };
    loop {
        let is_help = |line: &str| line.starts_with("ok ") && line.contains(" | help");
        if let Some(help) = exchange(&mut console, PROBE, is_help, RETRY, &mut lines)? {
            let is_witness = lines
                .iter()
                .any(|line| line.text.starts_with("ok witness "));
            ensure!(
                !is_witness,
                "it is a witness, which servers may depend on: {FLASH}"
            );
            ensure!(
                help.contains("put KEY"),
                "it runs a `Service` application: {FLASH}"
            );
        }
        match last_status(&lines) {
            Some(status) if !status.is_opening() => break,
            Some(_) => {
                ensure!(
                    start.elapsed() < TIMEOUT,
                    "it does not finish opening its store: power-cycle the board"
                );
                std::thread::sleep(RETRY);
            }
            None if start.elapsed() < timeout => {}
            None => match lines.iter().rfind(|line| !line.text.is_empty()) {
                Some(line) => bail!(
                    "it prints `{:.80}`, but no status: check that it is the right device; {FLASH}",
                    line.text
                ),
                None => bail!(
                    "it is silent: check that it is the console of a board that has power, and that no other process \
                     reads it; {FLASH}"
                ),
            },
        }
    }
    // This response follows the responses to all repeated probes.
    let last = exchange(
        &mut console,
        "echo on",
        |line| line == "ok echo on",
        BOOT,
        &mut lines,
    )?;
    let status = last.and_then(|_| last_status(&lines));
    let status =
        status.context("it has stopped responding: check that no other process reads it")?;
    let path = device::stable_name(path);
    Ok(Board {
        path,
        console,
        status,
        lines,
    })
}

/// Sends a request, and collects `lines` up to the response. Returns that response, or `None` after the timeout.
fn exchange(
    console: &mut Console,
    request: &str,
    is_response: impl Fn(&str) -> bool,
    timeout: Duration,
    lines: &mut Vec<Line>,
) -> Result<Option<String>> {
    const GONE: &str = "it has disconnected: check its cable, and look in a serial terminal whether it keeps restarting";
    console.say(request).context(GONE)?;
    let end = Instant::now() + timeout;
    while let Some(rest) = end.checked_duration_since(Instant::now()) {
        let line = match console.lines.recv_timeout(rest) {
            Ok(line) => line,
            Err(RecvTimeoutError::Timeout) => break,
            Err(RecvTimeoutError::Disconnected) => bail!(GONE),
        };
        let response = is_response(&line.text).then(|| line.text.clone());
        lines.push(line);
        if response.is_some() {
            return Ok(response);
        }
    }
    Ok(None)
}
