//! The text of a file, whatever editor has saved it.

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::String;
use core::fmt;

/// A line that is not in the language.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Error {
    /// Its number, from 1.
    pub line: usize,
    /// Description of the error.
    pub what: String,
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.what)
    }
}

/// Reads a script, or a recording of one, from the bytes of its file.
///
/// Takes UTF-8 and UTF-16 with the line ends of any system. The result has no byte-order mark and no trailing
/// whitespace, and every line ends with `\n`. The error names the first line in another encoding.
///
/// ```
/// use raftbare_rules::text::read;
///
/// assert_eq!(read(b"\xef\xbb\xbfstart 1 \r\ncreate 1 {1}"), Ok("start 1\ncreate 1 {1}\n".into()));
/// assert_eq!(read(b"\xff\xfes\0h\0o\0w\0"), Ok("show\n".into()));
/// assert_eq!(read(b"start 1\n# Gr\xf6\xdfe\n").expect_err("this is Latin-1").line, 2);
/// ```
pub fn read(bytes: &[u8]) -> Result<String, Error> {
    let text = decode(bytes)?;
    Ok(lines(&text).map(|line| line.into_owned() + "\n").collect())
}

/// Decodes a file that can be cut off or damaged. Bytes that are not valid UTF-8 become U+FFFD.
#[must_use]
pub fn decode_lossy(bytes: &[u8]) -> Cow<'_, str> {
    let whole = &bytes[..bytes.len() & !1];
    let cut = || decode(whole).ok().filter(|it| matches!(it, Cow::Owned(_)));
    let text = decode(bytes).ok().or_else(cut);
    text.unwrap_or_else(|| String::from_utf8_lossy(bytes))
}

fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, Error> {
    let unit = match bytes {
        // A byte-order mark; or the first two characters, which are ASCII in a script and in a recording.
        [0xff, 0xfe, ..] | [1..=255, 0, 1..=255, 0, ..] => u16::from_le_bytes,
        [0xfe, 0xff, ..] | [0, 1..=255, 0, 1..=255, ..] => u16::from_be_bytes,
        _ => return decode_utf8(bytes).map(Cow::Borrowed),
    };
    let (pairs, rest) = bytes.as_chunks();
    let mut text = String::new();
    for character in char::decode_utf16(pairs.iter().map(|&pair| unit(pair))) {
        match character {
            Ok(character) => text.push(character),
            Err(_) => {
                return Err(wrong_encoding(
                    &text,
                    "this is not UTF-16 as the lines before",
                ));
            }
        }
    }
    match rest {
        [] => Ok(Cow::Owned(text)),
        _ => Err(wrong_encoding(&text, "the last character is cut off")),
    }
}

fn decode_utf8(bytes: &[u8]) -> Result<&str, Error> {
    str::from_utf8(bytes).map_err(|error| {
        let (before, rest) = bytes.split_at(error.valid_up_to());
        let before = String::from_utf8_lossy(before);
        wrong_encoding(&before, &format!("byte 0x{:02X} is not UTF-8", rest[0]))
    })
}

/// The error in the line after this text.
fn wrong_encoding(before: &str, what: &str) -> Error {
    Error {
        line: before.matches(line_end(before)).count() + 1,
        what: format!("{what}: save the file as UTF-8"),
    }
}

/// Only old files have `\r` alone, and then in all lines: beside `\n` it is trailing whitespace.
fn line_end(text: &str) -> char {
    match text.contains('\n') {
        true => '\n',
        false => '\r',
    }
}

/// The lines without byte-order marks and trailing whitespace. Files that were joined have marks in the middle.
pub fn lines(text: &str) -> impl Iterator<Item = Cow<'_, str>> {
    text.split_terminator(line_end(text)).map(|line| {
        let line = line.trim_start_matches('\u{feff}').trim_end();
        let is_comment = line.starts_with('#') && !line.starts_with("#:");
        match !is_comment && line.contains(NO_BREAK_SPACES) {
            true => Cow::Owned(line.replace(NO_BREAK_SPACES, " ")),
            false => Cow::Borrowed(line),
        }
    })
}

/// Text that was copied from a page has them in the place of spaces.
const NO_BREAK_SPACES: [char; 2] = ['\u{a0}', '\u{202f}'];
