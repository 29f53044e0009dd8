//! Standard output, whose reader may be gone, as in `raftbare-kv status | head -1`.

use std::fmt::Display;
use std::io::{ErrorKind, Write as _, stdout};

use crate::util::failure::Failure;

/// Writes a line to standard output.
pub fn print_line(line: impl Display) -> Result<(), Failure> {
    print(format_args!("{line}\n"))
}

/// Writes `text` to standard output, and flushes it.
pub fn print(text: impl Display) -> Result<(), Failure> {
    let mut stdout = stdout().lock();
    let written = write!(stdout, "{text}").and_then(|()| stdout.flush());
    written.map_err(|error| match error.kind() {
        ErrorKind::BrokenPipe => Failure::new(Failure::UNREAD, "standard output is closed"),
        _ => Failure::failed(format!("cannot write to standard output: {error}")),
    })
}
