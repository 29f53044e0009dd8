//! Standard output, whose reader may be gone, as in `raftbare-kv status | head -1`, or may be a terminal.

use std::fmt::Display;
use std::io::{ErrorKind, IsTerminal, Write as _, stdout};

use raftbare_server::internal::text::one_line;

use crate::util::failure::Failure;

/// Writes a line to standard output.
pub(crate) fn print_line(line: impl Display) -> Result<(), Failure> {
    print(format_args!("{line}\n"))
}

/// Writes `text` to standard output, and flushes it. A terminal gets escape sequences in place of control characters.
pub(crate) fn print(text: impl Display) -> Result<(), Failure> {
    print_raw(escaped_for(&stdout(), text))
}

/// Escapes control characters other than line feeds and tabs if `stream` is a terminal, which they could steer. A pipe gets
/// the exact text.
pub(crate) fn escaped_for(stream: &impl IsTerminal, text: impl Display) -> String {
    let text = text.to_string();
    if !stream.is_terminal() {
        return text;
    }
    let escape = |line: &str| Vec::from_iter(line.split('\t').map(one_line)).join("\t");
    Vec::from_iter(text.split('\n').map(escape)).join("\n")
}

/// Writes `text` to standard output with its control characters, and flushes it.
pub(crate) fn print_raw(text: impl Display) -> Result<(), Failure> {
    let mut stdout = stdout().lock();
    let written = write!(stdout, "{text}").and_then(|()| stdout.flush());
    written.map_err(|error| match error.kind() {
        ErrorKind::BrokenPipe => Failure::new(Failure::UNREAD, "standard output is closed"),
        _ => Failure::failed(format!("cannot write to standard output: {error}")),
    })
}
