//! Lines made of bytes, and the keys that edit them.

use super::request::{MAX_LINE, Usage};

/// A line that was typed.
pub type Line = heapless::String<MAX_LINE>;

const CTRL_C: u8 = 0x03;
const CTRL_U: u8 = 0x15;
const BACKSPACE: u8 = 0x08;
const DELETE: u8 = 0x7f;
const ESCAPE: u8 = 0x1b;

/// Makes lines of bytes, as a terminal, a program or the clipboard sends them.
///
/// A carriage return, a line feed, or both end a line. Empty lines are left out. Backspace and delete remove the last
/// character, ctrl-c and ctrl-u all of them. Tabs and no-break spaces are spaces. Arrow keys and other escape
/// sequences, and all other control characters, are ignored.
#[derive(Debug, Default)]
pub struct LineReader {
    line: heapless::Vec<u8, MAX_LINE>,
    is_too_long: bool,
    escape: Escape,
}

/// A line that has ended.
#[derive(Debug)]
pub(super) struct Typed {
    /// Its text, up to the first byte that does not fit or is no text.
    pub(super) text: Line,
    pub(super) fault: Option<Usage>,
}

impl LineReader {
    pub(super) const fn new() -> Self {
        Self {
            line: heapless::Vec::new(),
            is_too_long: false,
            escape: Escape::Outside,
        }
    }

    /// Takes the next byte; returns the line that ends with it, or an error for a line that is too long or no text.
    pub fn push(&mut self, byte: u8) -> Option<Result<Line, Usage>> {
        let Typed { text, fault } = self.take(byte)?;
        Some(fault.map_or(Ok(text), Err))
    }

    /// As [`push`](Self::push), with the text of a faulty line, too.
    pub(super) fn take(&mut self, byte: u8) -> Option<Typed> {
        if self.escape.takes(byte) {
            return None;
        }
        match byte {
            b'\r' | b'\n' => return self.end(),
            BACKSPACE | DELETE => self.remove_char(),
            CTRL_C | CTRL_U => *self = Self::default(),
            ESCAPE => self.escape = Escape::Begun,
            b'\t' => self.add(b' '),
            // A file in UTF-16: this byte is in no UTF-8, so the line is refused.
            0 => self.add(0xff),
            1..b' ' => {}
            byte => self.add(byte),
        }
        None
    }

    /// The text of the line so far.
    pub(super) fn text(&self) -> &str {
        let text = self.line.utf8_chunks().next();
        text.map_or("", |text| text.valid())
    }

    fn add(&mut self, byte: u8) {
        self.is_too_long |= self.line.push(byte).is_err();
    }

    fn remove_char(&mut self) {
        // Nothing was shown of the bytes that did not fit.
        self.is_too_long = false;
        let is_inside = |byte| matches!(byte, 0x80..0xc0);
        while self.line.pop().is_some_and(is_inside) {}
    }

    fn end(&mut self) -> Option<Typed> {
        let text = self.text();
        let fault = if self.is_too_long {
            Some(Usage::LineTooLong)
        } else if text.len() < self.line.len() {
            Some(Usage::NoText)
        } else {
            None
        };
        // Files from Windows begin with a byte-order mark, and pages have spaces that do not break.
        let text = text.trim_start_matches('\u{feff}').chars();
        let text: Line = text
            .map(|char| if char.is_whitespace() { ' ' } else { char })
            .collect();
        self.line.clear();
        self.is_too_long = false;
        let is_empty = fault.is_none() && text.trim().is_empty();
        (!is_empty).then_some(Typed { text, fault })
    }
}

/// Position of the reader within an escape sequence.
#[derive(Debug, Default, Clone, Copy)]
enum Escape {
    #[default]
    Outside,
    /// After the escape character.
    Begun,
    /// After `ESC [`: parameters, and one byte that ends it.
    Parameters,
    /// After `ESC O`: one byte.
    Last,
}

impl Escape {
    /// Whether the byte belongs to a sequence. A control character belongs to none, and ends it.
    fn takes(&mut self, byte: u8) -> bool {
        let is_char = (b' '..DELETE).contains(&byte);
        let (next, is_taken) = match (*self, byte) {
            _ if !is_char => (Self::Outside, false),
            (Self::Outside, _) => (Self::Outside, false),
            (Self::Begun, b'[') => (Self::Parameters, true),
            (Self::Begun, b'O') => (Self::Last, true),
            // The console of Linux has a second bracket in the sequences of its function keys.
            (Self::Parameters, b' '..b'@' | b'[') => (Self::Parameters, true),
            _ => (Self::Outside, true),
        };
        *self = next;
        is_taken
    }
}
