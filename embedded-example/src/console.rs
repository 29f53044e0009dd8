//! A text console: each request is one line, and gets one line as its response. Event lines, which begin with `*`, can
//! come in between.
//!
//! The console echoes input as an event: `* > status`. A script can skip the echo like any other event, or send `echo
//! off` first.
//!
//! A response begins with `ok` or `error`. The settings firmware has these commands:
//!
//! | Command | Effect |
//! |---|---|
//! | `put KEY VALUE`, `del KEY` | changes a setting at the leader, and responds after the commit |
//! | `get KEY` | linearizable read, at the leader |
//! | `status` | shows the role, the log, frame counters, free heap and stack, and the reset reason |
//! | `peers` | shows each link, the cluster ID, and the route to each node. `3:none` means no recent message from node 3, which is normal between followers |
//! | `add NODE`, `remove NODE` | changes the voters by joint consensus. Start and `format` a new node first: `add` rejects a node that does not respond |
//! | `snapshot` | takes a snapshot now |
//! | `format [yes] [NODE...]` | creates an empty store, and with node IDs a cluster, also on a store that is still empty. `yes` erases existing data |
//! | `echo off`, `echo on` | switches the echo, until the next boot |
//!
//! In `status`, the number after `stack` is the bytes of stack that were never used. The table holds 28 keys of up to 24
//! bytes, with values of up to 80 bytes. Ctrl-C or Ctrl-U clears the line. Pasted lines are answered in order, except that
//! `status`, `peers`, `echo` and `help` do not wait for an earlier line.
//!
//! May import `app`, `link` and `options`.

mod draft;
mod editor;
mod output;
mod request;
mod wiring;

use core::cell::{Cell, RefCell};
use core::fmt;

use embassy_futures::select::{Either, select};
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use embassy_sync::channel::Channel;
use embassy_sync::signal::Signal;
use embassy_time::{Duration, Instant, Timer};
use embedded_io_async::{Read, Write};

pub use editor::{Line, LineReader};
pub use output::MAX_ANSWER;
pub(crate) use request::parse_node_id;
pub use request::{HELP, MAX_LINE, MAX_VOTERS, Request, Usage};
pub(crate) use wiring::WiringReporter;

use draft::{Draft, PROMPT};
use editor::InputLine;
use output::{OutputBuffer, RESERVED};

/// If the writer has taken no line for this long, the console assumes that nobody reads, and may drop responses.
const WRITE_TIMEOUT: Duration = Duration::from_secs(1);

/// Linux echoes output until a terminal sets raw mode, which can be in the middle of a line. After this silence, the
/// fragment is discarded, so that it does not swallow the first command.
const ECHO_GAP: Duration = Duration::from_millis(100);

/// A console that connects a reader and a writer to the node.
#[expect(missing_debug_implementations, reason = "channels do not implement it")]
pub struct Console {
    editor: RefCell<LineReader>,
    /// Signaled when the line in the editor changes.
    edited: Signal<NoopRawMutex, ()>,
    /// A complete input line that `request` has not taken yet. The reader waits while this channel is full.
    typed: Channel<NoopRawMutex, InputLine, 1>,
    has_echo: Cell<bool>,
    output: OutputBuffer,
    /// Signaled when the writer takes a line from `output`.
    taken: Signal<NoopRawMutex, ()>,
    /// When the writer last took a line, or when `output` last became non-empty.
    last_taken: Cell<Instant>,
}

impl Default for Console {
    fn default() -> Self {
        Self::new()
    }
}

impl Console {
    /// Creates an empty console, with echo on.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            editor: RefCell::new(LineReader::new()),
            edited: Signal::new(),
            typed: Channel::new(),
            has_echo: Cell::new(true),
            output: OutputBuffer::new(),
            taken: Signal::new(),
            last_taken: Cell::new(Instant::MIN),
        }
    }

    /// Waits until the output buffer has space for a response, then for the next request.
    pub async fn request(&self) -> Result<Request, Usage> {
        Request::parse(&self.line().await?)
    }

    /// Like [`request`](Self::request), without parsing.
    pub(crate) async fn line(&self) -> Result<Line, Usage> {
        self.wait_for_space().await;
        let InputLine { text, fault } = self.typed.receive().await;
        if self.has_echo.get() {
            self.answer(format_args!("{PROMPT}{text}"));
        }
        fault.map_or(Ok(text), Err)
    }

    /// Returns whether a complete input line is waiting.
    pub(crate) fn has_line(&self) -> bool {
        !self.typed.is_empty()
    }

    /// Queues an event, truncated to [`MAX_ANSWER`] bytes. The event is dropped if the output buffer is nearly full.
    #[doc(alias("print", "log"))]
    pub fn say(&self, text: fmt::Arguments<'_>) {
        self.push(text, RESERVED);
    }

    /// Queues the response to a request, truncated to [`MAX_ANSWER`] bytes.
    #[doc(alias = "respond")]
    pub fn answer(&self, text: fmt::Arguments<'_>) {
        // `request` has waited for space, unless nobody reads the output.
        self.push(text, 0);
    }

    pub(crate) fn say_cluster_id(&self, id: Option<u32>) {
        match id {
            Some(id) => self.say(format_args!("* cluster ID {id}")),
            None => self.say(format_args!("* no cluster ID yet: that takes all members")),
        }
    }

    fn push(&self, text: fmt::Arguments<'_>, reserved: usize) {
        if self.output.is_empty() {
            self.last_taken.set(Instant::now());
        }
        self.output.push(text, reserved);
    }

    /// Turns the echo of input on or off. It is on by default.
    pub fn set_echo(&self, is_on: bool) {
        self.has_echo.set(is_on);
    }

    /// Reads input, forever.
    pub async fn read_from(&self, mut reader: impl Read) -> ! {
        let mut bytes = [0; 16];
        loop {
            let since = Instant::now();
            let len = reader.read(&mut bytes).await.unwrap_or(0);
            if since.elapsed() > ECHO_GAP && is_own_output(self.editor.borrow().text()) {
                self.editor.take();
            }
            if len == 0 {
                Timer::after(Duration::from_millis(10)).await;
            }
            for &byte in bytes.get(..len).unwrap_or_default() {
                let typed = self.editor.borrow_mut().take(byte);
                match typed {
                    None => self.edited.signal(()),
                    Some(line) if is_own_output(&line.text) => {}
                    Some(line) => {
                        // The line stays on the terminal until `request` echoes it.
                        self.edited.reset();
                        self.typed.send(line).await;
                    }
                }
            }
        }
    }

    /// Writes responses, events and the echo, forever.
    pub async fn write_to(&self, mut writer: impl Write) -> ! {
        let mut draft = Draft::default();
        loop {
            if let Either::First(line) = select(self.output.next(), self.edited.wait()).await {
                self.last_taken.set(Instant::now());
                self.taken.signal(());
                let [before, text] = draft.make_way(str::from_utf8(&line).unwrap_or_default());
                for part in [before, text, "\r\n"] {
                    let _ = writer.write_all(part.as_bytes()).await;
                }
            }
            if self.has_echo.get() {
                let parts = draft.show(echoed_part(self.editor.borrow().text()));
                for part in parts {
                    let _ = writer.write_all(part.as_bytes()).await;
                }
            }
        }
    }

    /// Backpressure: waits until the output buffer has space for a response, unless nobody reads the output.
    pub(crate) async fn wait_for_space(&self) {
        while !self.output.has_space() {
            let end = self.last_taken.get().saturating_add(WRITE_TIMEOUT);
            if Instant::now() >= end {
                return;
            }
            select(self.taken.wait(), Timer::at(end)).await;
        }
    }
}

/// The prefixes of all output lines. A terminal device that is not in raw mode (`cat /dev/ttyACM0`) echoes output back
/// as input, and responding to that echo would loop forever.
const OUTPUT_PREFIXES: [&str; 3] = ["*", "ok ", "error "];

/// Returns whether an input line is the console's own output.
fn is_own_output(line: &str) -> bool {
    OUTPUT_PREFIXES.iter().any(|start| line.starts_with(start))
}

/// Returns the text to echo: nothing while the line may still turn out to be the console's own output.
fn echoed_part(text: &str) -> &str {
    let may_be_output =
        is_own_output(text) || OUTPUT_PREFIXES.iter().any(|start| start.starts_with(text));
    if may_be_output { "" } else { text }
}
