//! The output buffer of a console. Lines are packed, so a short line takes little space.

use core::fmt::{self, Write as _};

use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use embassy_sync::pipe::Pipe;

use super::request::MAX_LINE;

/// Maximum length of an output line in bytes.
pub const MAX_ANSWER: usize = 320;

/// Size of the buffer in bytes: about fifty events.
const CAPACITY: usize = 3072;

/// Space that events leave free: for the echo of a request, its response, and the response to a pending request.
pub(super) const RESERVED: usize = MAX_LINE + 2 * MAX_ANSWER + 16;

/// Queued output lines, each terminated by a line feed.
pub(super) struct OutputBuffer(Pipe<NoopRawMutex, CAPACITY>);

impl OutputBuffer {
    pub(super) const fn new() -> Self {
        Self(Pipe::new())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether the output of another request is certain to fit.
    pub(super) fn has_space(&self) -> bool {
        self.0.free_capacity() >= RESERVED
    }

    /// Queues a line, truncated to [`MAX_ANSWER`] bytes. Drops the line if it would not leave `reserved` bytes free.
    pub(super) fn push(&self, text: fmt::Arguments<'_>, reserved: usize) {
        let mut line = heapless::String::new();
        let _ = Truncating(&mut line).write_fmt(text);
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
            // Cancel-safe: lines are queued whole, so this only ever waits before the first byte of a line.
            self.0.read(&mut byte).await;
            if byte == *b"\n" || line.push(byte[0]).is_err() {
                return line;
            }
        }
    }

    fn add(&self, mut bytes: &[u8]) {
        // Takes two writes if the ring buffer wraps around.
        while let Ok(len @ 1..) = self.0.try_write(bytes) {
            bytes = bytes.get(len..).unwrap_or_default();
        }
    }
}

/// Writes as much text as fits.
struct Truncating<'a>(&'a mut heapless::String<MAX_ANSWER>);

impl fmt::Write for Truncating<'_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        for char in text.chars() {
            self.0.push(char).map_err(|_| fmt::Error)?;
        }
        Ok(())
    }
}
