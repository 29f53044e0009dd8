//! What a subcommand prints, and its exit code.

use std::fmt::Display;
use std::io::{Write as _, stderr, stdout};
use std::process::ExitCode;
use std::time::Duration;

use indicatif::ProgressBar;

use crate::Stop;

pub(crate) type Outcome<T = ()> = Result<T, Failure>;

/// An exit code other than 0. See [`EXIT_CODES`](super::EXIT_CODES).
#[derive(Debug)]
pub(crate) struct Failure {
    code: u8,
    /// Empty if the output has said everything.
    text: String,
    /// Whether a node that is still starting causes this failure, too.
    pub(super) may_be_starting: bool,
}

impl Failure {
    fn new(code: u8, text: String) -> Self {
        Self {
            code,
            text,
            may_be_starting: false,
        }
    }

    pub(super) fn failed(text: String) -> Self {
        Self::new(1, text)
    }

    pub(super) fn usage(text: String) -> Self {
        Self::new(2, text)
    }

    pub(super) fn unusable(text: String) -> Self {
        Self::new(3, text)
    }

    pub(super) fn silent(code: u8) -> Self {
        Self::new(code, String::new())
    }

    pub(super) fn starting_if(self, may_be_starting: bool) -> Self {
        Self {
            may_be_starting,
            ..self
        }
    }

    /// Returns the text of a failure that a retry can overcome, and any other failure as the error.
    pub(super) fn into_transient(self) -> Outcome<String> {
        match self.code {
            1 => Ok(self.text),
            _ => Err(self),
        }
    }

    /// Says what a command would lose, and how to run it nevertheless.
    pub(super) fn unconfirmed(loss: &str) -> Self {
        Self::usage(format!(
            "{loss}\nNothing has changed. To go ahead, repeat the command with --accept-data-loss"
        ))
    }
}

impl From<Stop> for Failure {
    fn from(stop: Stop) -> Self {
        Self::new(stop.exit_code(), stop.to_string())
    }
}

/// The message of a node.
impl From<String> for Failure {
    fn from(text: String) -> Self {
        Self::failed(text)
    }
}

pub(super) fn finish(outcome: Outcome) -> ExitCode {
    let Err(Failure { code, text, .. }) = outcome else {
        return ExitCode::SUCCESS;
    };
    if !text.is_empty() {
        let _ = writeln!(stderr(), "error: {}", printable(&text));
    }
    ExitCode::from(code)
}

/// Prints a line. A closed standard output, as after `| head -1`, changes no exit code.
pub(super) fn print(line: impl Display) {
    let _ = writeln!(stdout(), "{}", printable(&line.to_string()));
}

/// Replaces control characters, so that an address or a command cannot steer the terminal.
fn printable(text: &str) -> String {
    text.replace(|it: char| it.is_control() && it != '\n', "\u{fffd}")
}

/// Shows that a step is running, if standard error is a terminal. It disappears when it is dropped.
pub(super) fn spinner(step: impl Into<String>) -> ProgressBar {
    let spinner = ProgressBar::new_spinner().with_message(step.into());
    spinner.enable_steady_tick(Duration::from_millis(200));
    spinner
}
