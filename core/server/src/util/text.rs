//! [`one_line`] keeps the text of a client from forging log lines or steering a terminal, and [`fold`] normalizes names.

use std::fmt::Display;

/// Returns `text` with escape sequences, such as `\n`, in place of its control characters. A second call changes nothing.
pub fn one_line(text: impl Display) -> String {
    let mut line = String::new();
    for character in text.to_string().chars() {
        // Unicode's line and paragraph separators, and the marks that reverse the direction of text.
        let is_layout = matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
        match character.is_control() || is_layout {
            true => line.extend(character.escape_default()),
            false => line.push(character),
        }
    }
    line
}

/// Returns the first 4 KiB of `text`, and never holds the rest in memory. An error of serde quotes the wrong
/// value in full, and its escape sequences can be six times as long as that value.
#[cfg(any(feature = "http", feature = "web"))]
pub(crate) fn abridged(text: impl Display) -> String {
    use std::fmt::{self, Write};

    struct Head(String);

    impl Write for Head {
        fn write_str(&mut self, part: &str) -> fmt::Result {
            for character in part.chars() {
                if self.0.len() >= 4_096 {
                    return Err(fmt::Error);
                }
                self.0.push(character);
            }
            Ok(())
        }
    }

    let mut head = Head(String::new());
    match write!(head, "{text}") {
        Ok(()) => head.0,
        Err(fmt::Error) => head.0 + "...",
    }
}

/// Keeps only letters and digits, in lower case. So neither serde's `rename_all` nor the quotes around a setting matter.
pub(crate) fn fold(text: &str) -> String {
    let kept = text.chars().filter(|letter| letter.is_alphanumeric());
    kept.flat_map(char::to_lowercase).collect()
}
