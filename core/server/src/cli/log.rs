//! [`Log`]: writes to standard error on its own thread, so that a full pipe cannot block the node.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{Sender, SyncSender, channel, sync_channel};
use std::time::Duration;
use std::{panic, thread};

use tracing::level_filters::LevelFilter;

use crate::telemetry::log::subscriber;
use crate::util::panics::text_of;
use crate::util::text::one_line;

/// The most lines that wait for the writer. Further lines are dropped.
const MAX_LINES: usize = 10_000;
/// How long a panic or an exit waits for its message to be written.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

struct Line {
    bytes: Vec<u8>,
    /// Disconnects once the line is written or dropped.
    _done: Option<Sender<()>>,
}

#[derive(Clone)]
pub(super) struct Log {
    queue: SyncSender<Line>,
    /// The number of dropped lines that the log has not reported yet.
    dropped: Arc<AtomicU64>,
}

impl Log {
    /// Directs `tracing` events and panics to a new log, unless the application has its own subscriber.
    pub(super) fn install(level: LevelFilter) -> Self {
        let log = Self::new(io::stderr());
        let (events, panics) = (log.clone(), log.clone());
        let subscriber = subscriber(level).with_writer(move || events.clone());
        if subscriber.try_init().is_ok() {
            // The node survives a panic in `apply`, but the default hook would block it.
            panic::set_hook(Box::new(move |panic| panics.print_panic(panic)));
        }
        log
    }

    fn new(mut output: impl Write + Send + 'static) -> Self {
        let (queue, lines) = sync_channel::<Line>(MAX_LINES);
        let dropped = Arc::new(AtomicU64::new(0));
        let unreported = dropped.clone();
        thread::spawn(move || {
            for line in lines {
                // A closed standard error is not a reason to stop the node.
                let _ = output.write_all(&line.bytes);
                if let count @ 1.. = unreported.swap(0, Relaxed) {
                    let _ = writeln!(
                        output,
                        "dropped {count} log lines, because standard error was blocked"
                    );
                }
            }
        });
        Self { queue, dropped }
    }

    /// Prints `text` at any log level, and waits briefly until it and all earlier lines are written.
    pub(super) fn print_and_flush(&self, text: &str) {
        let (done, is_done) = channel();
        self.push(text.into(), Some(done));
        let _ = is_done.recv_timeout(FLUSH_TIMEOUT);
    }

    fn print_panic(&self, panic: &panic::PanicHookInfo<'_>) {
        let (thread, backtrace) = (thread::current(), Backtrace::capture());
        let name = thread.name().unwrap_or_default();
        let location = panic
            .location()
            .map(ToString::to_string)
            .unwrap_or_default();
        let message = one_line(text_of(panic.payload()));
        let mut text = format!("thread '{name}' panicked at {location}: {message}\n");
        if backtrace.status() == BacktraceStatus::Captured {
            text += &backtrace.to_string();
        }
        // Wait only if this panic ends the process.
        match cfg!(panic = "abort") || thread.name() == Some("main") {
            true => self.print_and_flush(&text),
            false => self.push(text.into(), None),
        }
    }

    fn push(&self, bytes: Vec<u8>, done: Option<Sender<()>>) {
        if self.queue.try_send(Line { bytes, _done: done }).is_err() {
            self.dropped.fetch_add(1, Relaxed);
        }
    }
}

/// The subscriber writes each event with one call.
impl Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.push(bytes.to_vec(), None);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_is_written_or_counted() {
        let (reader, writer) = io::pipe().unwrap();
        let (mut log, line) = (Log::new(writer), "x".repeat(200) + "\n");
        for _ in 0..2 * MAX_LINES {
            log.write_all(line.as_bytes()).unwrap();
        }
        drop(log);
        let text = io::read_to_string(reader).unwrap();
        let counts = text.lines().filter_map(|it| it.split(' ').nth(1));
        let dropped: usize = counts.map(|it| it.parse::<usize>().unwrap()).sum();
        assert!(dropped > 0);
        assert_eq!(text.matches(&line).count() + dropped, 2 * MAX_LINES);
    }
}
