//! [`hash`]: the value by which nodes compare a step of the schema.

use raftbare_service::engine::StepHash;

use crate::util::checksum::checksum;

/// The delimiters of literals and quoted names. A doubled quote parses as two adjacent literals.
const QUOTES: [(&str, &str); 4] = [("'", "'"), ("\"", "\""), ("`", "`"), ("[", "]")];
const COMMENTS: [(&str, &str); 2] = [("--", "\n"), ("/*", "*/")];

/// The amount of white space counts only within quotes, and a newline only there and at the end of a `--` comment.
/// CRLF equals LF, because a checkout can convert the line endings of a file.
pub(super) fn hash(step: &str) -> StepHash {
    let step = step.replace("\r\n", "\n");
    let (mut rest, mut text) = (step.trim_ascii(), String::new());
    while let Some(letter) = rest.chars().next() {
        let (token, after);
        if let Some(len) = enclosed(rest, &QUOTES) {
            (token, after) = rest.split_at(len);
            text.push_str(token);
        } else if let Some(len) = enclosed(rest, &COMMENTS) {
            (token, after) = rest.split_at(len);
            text.extend(token.split_ascii_whitespace().flat_map(|it| [it, " "]));
            text.push('\n');
        } else {
            (token, after) = rest.split_at(letter.len_utf8());
            if !letter.is_ascii_whitespace() {
                text.push_str(token);
            } else if !text.ends_with([' ', '\n']) {
                text.push(' ');
            }
        }
        rest = after;
    }
    checksum(text.as_bytes()).to_le_bytes()
}

/// If the text begins with an opening delimiter, returns the length up to and including the closing delimiter.
fn enclosed(text: &str, delimiters: &[(&str, &str)]) -> Option<usize> {
    delimiters.iter().find_map(|(start, end)| {
        let inner = text.strip_prefix(start)?.find(end);
        Some(inner.map_or(text.len(), |len| start.len() + len + end.len()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hash_ignores_layout_and_line_endings() {
        for (one, other) in [
            (" SELECT  1,\n\t'é'\n", "SELECT 1, 'é'"),
            ("SELECT 'a\r\nb' -- c\r\n, 2", "SELECT 'a\nb' -- c\n, 2"),
            ("-- it's  so \n   SELECT  1", "-- it's so\nSELECT 1"),
            ("/* it's\n so */ SELECT  1", "/* it's so */ SELECT 1"),
            ("SELECT '--',\n1 -- end\n", "SELECT '--', 1 -- end"),
        ] {
            assert_eq!(hash(one), hash(other), "{one}");
        }
    }

    #[test]
    fn white_space_counts_within_quotes_and_at_the_end_of_a_comment() {
        for (one, other) in [
            ("SELECT 'it''s  so'", "SELECT 'it''s so'"),
            ("SELECT 'a\nb'", "SELECT 'a b'"),
            ("SELECT \"a  b\"", "SELECT \"a b\""),
            ("SELECT `a  b`", "SELECT `a b`"),
            ("SELECT [a  b]", "SELECT [a b]"),
            ("/* ' */ SELECT 'a  b'", "/* ' */ SELECT 'a b'"),
            ("SELECT 1 -- a\n+ 1", "SELECT 1 -- a + 1"),
        ] {
            assert_ne!(hash(one), hash(other), "{one}");
        }
    }
}
