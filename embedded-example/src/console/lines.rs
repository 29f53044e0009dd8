//! Lines that wait to be written, one behind the other in a buffer: a short one takes little of it.

use core::fmt::{self, Write as _};

use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use embassy_sync::pipe::Pipe;

use super::request::MAX_LINE;

/// The most bytes of a line that is answered.
pub const MAX_ANSWER: usize = 320;

/// How many bytes wait: some fifty events.
const CAPACITY: usize = 3072;

/// Room for a line that is repeated, its answer, and the answer to one that still waits.
pub(super) const RESERVED: usize = MAX_LINE + 2 * MAX_ANSWER + 16;

/// The lines, each with a line feed behind it.
pub(super) struct Lines(Pipe<NoopRawMutex, CAPACITY>);

impl Lines {
    pub(super) const fn new() -> Self {
        Self(Pipe::new())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether requests can be taken, as there is room for all that follows.
    pub(super) fn has_room(&self) -> bool {
        self.0.free_capacity() >= RESERVED
    }

    /// Adds a line, without the part of it that is too long. If it does not fit and leave this many bytes free, it is
    /// dropped.
    pub(super) fn push(&self, text: fmt::Arguments<'_>, reserved: usize) {
        let mut line = heapless::String::new();
        let _ = Cut(&mut line).write_fmt(text);
        if self.0.free_capacity() > line.len() + reserved {
            self.add(line.as_bytes());
            self.add(b"\n");
        }
    }

    /// Waits for the next line.
    pub(super) async fn next(&self) -> heapless::Vec<u8, MAX_ANSWER> {
        let mut line = heapless::Vec::new();
        let mut byte = [0];
        loop {
            // Lines are added as a whole: this waits before the first byte or not at all, and so loses none.
            self.0.read(&mut byte).await;
            if byte == *b"\n" || line.push(byte[0]).is_err() {
                return line;
            }
        }
    }

    fn add(&self, mut bytes: &[u8]) {
        // In two parts, where the buffer ends in between.
        while let Ok(len @ 1..) = self.0.try_write(bytes) {
            bytes = bytes.get(len..).unwrap_or_default();
        }
    }
}

/// Takes as much text as there is room for.
struct Cut<'a>(&'a mut heapless::String<MAX_ANSWER>);

impl fmt::Write for Cut<'_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        for char in text.chars() {
            self.0.push(char).map_err(|_| fmt::Error)?;
        }
        Ok(())
    }
}
