//! Prompts for the person at the boards.

use anyhow::{Result, ensure};
use rustix::termios::{QueueSelector, tcflush};
use std::{
    fmt,
    io::{self, BufRead},
};

/// The user has ended the test.
#[derive(Debug)]
pub(super) struct Quit;

impl fmt::Display for Quit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("you have quit, or the input has ended")
    }
}

impl std::error::Error for Quit {}

/// Prints a prompt, and returns the next line of input. Fails with [`Quit`].
pub(super) fn ask(prompt: &str) -> Result<String> {
    // A key that was pressed earlier does not answer this prompt. The call fails if the input is not a terminal.
    let _ = tcflush(io::stdin(), QueueSelector::IFlush);
    println!("\n>>> {}", prompt.replace('\n', "\n    "));
    let mut bytes = Vec::new();
    io::stdin().lock().read_until(b'\n', &mut bytes)?;
    let line = String::from_utf8_lossy(&bytes).trim().to_owned();
    ensure!(
        !bytes.is_empty() && !line.eq_ignore_ascii_case("quit"),
        Quit
    );
    Ok(line)
}

/// Asks until the user types `yes` or `no`.
pub(super) fn confirms(mut prompt: &str) -> Result<bool> {
    loop {
        match ask(prompt)?.to_lowercase().as_str() {
            "yes" => return Ok(true),
            "no" | "n" => return Ok(false),
            _ => prompt = "Type `yes` or `no`:",
        }
    }
}
