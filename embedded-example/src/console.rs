//! A console: lines in, one line out for each, and events in between, which begin with `*`.
//!
//! For people it repeats what they type, as an event: `* > status`. Programs find their answers as they do among other
//! events, or type `echo off` first.

mod draft;
mod line;
mod lines;
mod request;

use core::cell::{Cell, RefCell};
use core::fmt;

use embassy_futures::select::{Either, select};
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use embassy_sync::channel::Channel;
use embassy_sync::signal::Signal;
use embassy_time::{Duration, Instant, Timer};
use embedded_io_async::{Read, Write};

pub use line::{Line, LineReader};
pub use lines::MAX_ANSWER;
pub use request::{HELP, MAX_LINE, MAX_VOTERS, Request, Usage};

use draft::{Draft, PROMPT};
use line::Typed;
use lines::{Lines, RESERVED};

/// When no line was written for this long, nobody listens, and answers may get lost.
const PATIENCE: Duration = Duration::from_secs(1);

/// The console between a reader, a writer and the node.
#[expect(missing_debug_implementations, reason = "channels do not implement it")]
pub struct Console {
    editor: RefCell<LineReader>,
    /// The line in the editor has changed.
    edited: Signal<NoopRawMutex, ()>,
    /// A line that nobody has taken yet. Until that, no further one is read.
    typed: Channel<NoopRawMutex, Typed, 1>,
    has_echo: Cell<bool>,
    lines: Lines,
    /// A line was taken to be written.
    taken: Signal<NoopRawMutex, ()>,
    /// When that happened last, or when the first line came that still waits.
    last_taken: Cell<Instant>,
}

impl Default for Console {
    fn default() -> Self {
        Self::new()
    }
}

impl Console {
    /// Makes one on which nothing was typed yet.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            editor: RefCell::new(LineReader::new()),
            edited: Signal::new(),
            typed: Channel::new(),
            has_echo: Cell::new(true),
            lines: Lines::new(),
            taken: Signal::new(),
            last_taken: Cell::new(Instant::MIN),
        }
    }

    /// Waits for the next request, and until there is room for its answer.
    pub async fn request(&self) -> Result<Request, Usage> {
        self.wait_for_room().await;
        let Typed { text, fault } = self.typed.receive().await;
        if self.has_echo.get() {
            self.answer(format_args!("{PROMPT}{text}"));
        }
        match fault {
            Some(usage) => Err(usage),
            None => Request::parse(&text),
        }
    }

    /// Says an event. The end of a line that is too long is cut off. If too many lines wait to be written, the event is
    /// dropped.
    pub fn say(&self, text: fmt::Arguments<'_>) {
        self.push(text, RESERVED);
    }

    /// Says the answer to a request. The end of a line that is too long is cut off.
    pub fn answer(&self, text: fmt::Arguments<'_>) {
        // There is room as long as somebody listens: see `request`.
        self.push(text, 0);
    }

    fn push(&self, text: fmt::Arguments<'_>, reserved: usize) {
        if self.lines.is_empty() {
            self.last_taken.set(Instant::now());
        }
        self.lines.push(text, reserved);
    }

    /// Repeats what is typed from now on, or stops to do so. A new console does.
    pub fn set_echo(&self, is_on: bool) {
        self.has_echo.set(is_on);
    }

    /// Reads what is typed, forever.
    pub async fn read_from(&self, mut reader: impl Read) -> ! {
        let mut bytes = [0; 16];
        loop {
            let len = reader.read(&mut bytes).await.unwrap_or(0);
            if len == 0 {
                Timer::after(Duration::from_millis(10)).await;
            }
            for &byte in bytes.get(..len).unwrap_or_default() {
                let typed = self.editor.borrow_mut().take(byte);
                match typed {
                    None => self.edited.signal(()),
                    Some(line) if is_said(&line.text) => {}
                    Some(line) => {
                        // The line stays where it is until `request` repeats it.
                        self.edited.reset();
                        self.typed.send(line).await;
                    }
                }
            }
        }
    }

    /// Writes what is said and typed, forever.
    pub async fn write_to(&self, mut writer: impl Write) -> ! {
        let mut draft = Draft::default();
        loop {
            if let Either::First(line) = select(self.lines.next(), self.edited.wait()).await {
                self.last_taken.set(Instant::now());
                self.taken.signal(());
                let [before, text] = draft.make_way(str::from_utf8(&line).unwrap_or_default());
                for part in [before, text, "\r\n"] {
                    let _ = writer.write_all(part.as_bytes()).await;
                }
            }
            if self.has_echo.get() {
                let parts = draft.show(typed_part(self.editor.borrow().text()));
                for part in parts {
                    let _ = writer.write_all(part.as_bytes()).await;
                }
            }
        }
    }

    /// Waits until answers have room, unless nobody listens.
    async fn wait_for_room(&self) {
        while !self.lines.has_room() {
            let end = self.last_taken.get().saturating_add(PATIENCE);
            if Instant::now() >= end {
                return;
            }
            select(self.taken.wait(), Timer::at(end)).await;
        }
    }
}

/// How the lines begin that a console says. A port that nobody has set up for it (`cat /dev/ttyACM0`) sends all of them
/// back, as if they were typed; to answer them would never end.
const SAID: [&str; 3] = ["*", "ok ", "error "];

/// Whether a line is one that a console has said.
fn is_said(line: &str) -> bool {
    SAID.iter().any(|start| line.starts_with(start))
}

/// The text, unless it may become a line that a console has said.
fn typed_part(text: &str) -> &str {
    let may_be_said = is_said(text) || SAID.iter().any(|start| start.starts_with(text));
    if may_be_said { "" } else { text }
}
