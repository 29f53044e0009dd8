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

/// Keeps only letters and digits, in lower case. So neither serde's `rename_all` nor the quotes around a setting matter.
pub(crate) fn fold(text: &str) -> String {
    let kept = text.chars().filter(|letter| letter.is_alphanumeric());
    kept.flat_map(char::to_lowercase).collect()
}
