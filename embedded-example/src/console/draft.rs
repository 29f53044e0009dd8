//! The line that is being typed, as it stands on the terminal.
//!
//! Programs read the same bytes. Everything written here ends up in lines of their own that begin with `*`, as events
//! do, and has no carriage return within a line, which some programs take for its end.

use super::line::Line;

/// The prompt before a typed line.
pub(super) const PROMPT: &str = "* > ";

/// Clears the line of the terminal, and goes back to its start.
const CLEAR: &str = "\x1b[2K\x1b[G";
/// Clears the line of the terminal, and ends it such that the next one takes its place.
const VACATE: &str = "\x1b[2K\x1b[A\r\n";
/// Removes the last character.
const REMOVE: &str = "\x08 \x08";

/// The text that the terminal shows behind the prompt of an unfinished line.
#[derive(Debug, Default)]
pub(super) struct Draft(Line);

impl Draft {
    /// Shows this text in its place. Returns what to write for that.
    pub(super) fn show(&mut self, text: &str) -> [&str; 3] {
        let before = core::mem::take(&mut self.0);
        self.0 = Line::try_from(text).unwrap_or_default();
        let (before, now) = (before.as_str(), self.0.as_str());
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

    /// Makes way for another line. Returns what to write before it, and what is still to be written of it.
    pub(super) fn make_way<'a>(&mut self, line: &'a str) -> [&'a str; 2] {
        let draft = core::mem::take(&mut self.0);
        let typed = line.strip_prefix(PROMPT);
        match typed.and_then(|typed| typed.strip_prefix(draft.as_str())) {
            _ if draft.is_empty() => ["", line],
            // This is the draft, or goes on where it ends.
            Some(rest) => ["", rest],
            None => [VACATE, line],
        }
    }
}
