//! Echoes the unfinished input line on the terminal.
//!
//! Scripts read the same bytes. So the echo forms lines of its own that begin with `*`, like events, and has no
//! carriage return within a line, which some scripts take for the end of the line.

use super::editor::Line;

/// The prompt before a typed line.
pub(super) const PROMPT: &str = "* > ";

/// Clears the line of the terminal, and goes back to its start.
const CLEAR: &str = "\x1b[2K\x1b[G";
/// Clears the line of the terminal, and ends it such that the next line takes its place.
const VACATE: &str = "\x1b[2K\x1b[A\r\n";
/// Removes the last character.
const REMOVE: &str = "\x08 \x08";

/// The text that the terminal shows after the prompt of an unfinished line.
#[derive(Debug, Default)]
pub(super) struct Draft(Line);

impl Draft {
    /// Replaces the draft by `text`. Returns the strings that update the terminal.
    pub(super) fn show(&mut self, text: &str) -> [&str; 3] {
        let before = core::mem::take(&mut self.0);
        self.0 = Line::try_from(text).unwrap_or_default();
        let before = before.as_str();
        let now = self.0.as_str();
        let is_removed = |gone: &str| gone.len() == 1;
        match now.strip_prefix(before) {
            Some("") => [""; 3],
            Some(_) if before.is_empty() => ["", PROMPT, now],
            Some(new) => ["", "", new],
            None if now.is_empty() => [CLEAR, "", ""],
            None if before.strip_prefix(now).is_some_and(is_removed) => [REMOVE, "", ""],
            None => [CLEAR, PROMPT, now],
        }
    }

    /// Clears the draft before `line` is written. Returns the control sequence for that, and the part of `line` that
    /// the terminal does not show yet.
    pub(super) fn make_way<'a>(&mut self, line: &'a str) -> [&'a str; 2] {
        let draft = core::mem::take(&mut self.0);
        let typed = line.strip_prefix(PROMPT);
        match typed.and_then(|typed| typed.strip_prefix(draft.as_str())) {
            _ if draft.is_empty() => ["", line],
            // The line is the echo of the draft, and may be longer.
            Some(rest) => ["", rest],
            None => [VACATE, line],
        }
    }
}
