//! The line editor: assembles input bytes into lines, and handles editing keys.

use super::request::{MAX_LINE, Usage};

/// An input line.
pub type Line = heapless::String<MAX_LINE>;

const CTRL_C: u8 = 0x03;
const CTRL_U: u8 = 0x15;
const BACKSPACE: u8 = 0x08;
const DELETE: u8 = 0x7f;
const ESCAPE: u8 = 0x1b;

/// Assembles lines from the bytes that a terminal, a script or the clipboard sends.
///
/// A carriage return, a line feed, or both end a line. Empty lines are left out. Backspace and delete remove the last
/// character, ctrl-c and ctrl-u all of them. Tabs and no-break spaces are spaces. Arrow keys and other escape
/// sequences, and all other control characters, are ignored.
#[derive(Debug, Default)]
pub struct LineReader {
    line: heapless::Vec<u8, MAX_LINE>,
    is_too_long: bool,
    escape: Escape,
    is_after_return: bool,
}

/// A complete input line.
#[derive(Debug)]
pub(super) struct InputLine {
    /// The text of the line, up to the first byte that does not fit or is not UTF-8.
    pub(super) text: Line,
    pub(super) fault: Option<Usage>,
}

impl LineReader {
    pub(super) const fn new() -> Self {
        Self {
            line: heapless::Vec::new(),
            is_too_long: false,
            escape: Escape::Outside,
            is_after_return: false,
        }
    }

    /// Takes the next byte. If it ends a line, returns the line, or an error if the line is too long or not UTF-8.
    pub fn push(&mut self, byte: u8) -> Option<Result<Line, Usage>> {
        let InputLine { text, fault } = self.take(byte)?;
        Some(fault.map_or(Ok(text), Err))
    }

    /// Like [`push`](Self::push), but also returns the text of an invalid line.
    pub(super) fn take(&mut self, byte: u8) -> Option<InputLine> {
        let is_after_return = core::mem::replace(&mut self.is_after_return, byte == b'\r');
        if self.escape.takes(byte) {
            return None;
        }
        match byte {
            b'\r' | b'\n' => return self.end(),
            BACKSPACE | DELETE => self.remove_char(),
            CTRL_C | CTRL_U => *self = Self::default(),
            ESCAPE => self.escape = Escape::Begun,
            b'\t' => self.add(b' '),
            // Telnet ends a line with CR NUL.
            0 if is_after_return => {}
            // Any other NUL suggests UTF-16. 0xff is never valid in UTF-8, so the line is rejected.
            0 => self.add(0xff),
            1..b' ' => {}
            byte => self.add(byte),
        }
        None
    }

    /// The text of the line so far.
    pub(super) fn text(&self) -> &str {
        // `utf8_chunks` would bring a second decoder into the firmware.
        str::from_utf8(&self.line)
            .or_else(|error| str::from_utf8(&self.line[..error.valid_up_to()]))
            .unwrap_or_default()
    }

    fn add(&mut self, byte: u8) {
        self.is_too_long |= self.line.push(byte).is_err();
    }

    fn remove_char(&mut self) {
        // The bytes that did not fit were never echoed.
        self.is_too_long = false;
        let is_inside = |byte| matches!(byte, 0x80..0xc0);
        while self.line.pop().is_some_and(is_inside) {}
    }

    fn end(&mut self) -> Option<InputLine> {
        let text = self.text();
        let fault = if self.is_too_long {
            Some(Usage::LineTooLong)
        } else if text.len() < self.line.len() {
            Some(Usage::NoText)
        } else {
            None
        };
        // Windows files begin with a byte-order mark, and text from web pages has no-break spaces.
        let text = text.trim_start_matches('\u{feff}').chars();
        let text: Line = text
            .map(|char| if char.is_whitespace() { ' ' } else { char })
            .collect();
        self.line.clear();
        self.is_too_long = false;
        let is_empty = fault.is_none() && text.trim_ascii().is_empty();
        (!is_empty).then_some(InputLine { text, fault })
    }
}

/// Position of the reader within an escape sequence.
#[derive(Debug, Default, Clone, Copy)]
enum Escape {
    #[default]
    Outside,
    /// After the escape character.
    Begun,
    /// After `ESC [`: parameters, then one final byte.
    Parameters,
    /// After `ESC O`: one byte.
    Last,
}

impl Escape {
    /// Returns whether the byte belongs to an escape sequence. A control character never does, and aborts the sequence.
    fn takes(&mut self, byte: u8) -> bool {
        let is_char = (b' '..DELETE).contains(&byte);
        let (next, is_taken) = match (*self, byte) {
            _ if !is_char => (Self::Outside, false),
            (Self::Outside, _) => (Self::Outside, false),
            (Self::Begun, b'[') => (Self::Parameters, true),
            (Self::Begun, b'O') => (Self::Last, true),
            // The Linux console has a second bracket in the sequences of its function keys.
            (Self::Parameters, b' '..b'@' | b'[') => (Self::Parameters, true),
            _ => (Self::Outside, true),
        };
        *self = next;
        is_taken
    }
}
