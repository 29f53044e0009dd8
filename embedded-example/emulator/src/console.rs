//! [`Console`]: a connection to the console of a board, line by line.

use std::{
    fmt,
    io::{self, BufRead, BufReader, Read, Write},
    os::unix::net::UnixStream,
    sync::mpsc::{self, Receiver},
    thread,
    time::Instant,
};

/// Longer lines are split. Only foreign firmware prints them.
const MAX_LINE: u64 = 1024;

/// The console sends this to erase the echo of a discarded line.
const CLEAR: &str = "\x1b[2K\x1b[G";

/// The first event after a crash. The reset reason follows.
pub(crate) const CRASH: &str = "* restarted after ";

/// A line of output, without control characters.
#[derive(Debug)]
pub(crate) struct Line {
    pub(crate) received: Instant,
    pub(crate) text: String,
}

pub(crate) struct Console {
    input: Box<dyn Write + Send>,
    /// The output, without the echo of the input. The channel disconnects when the board does.
    pub(crate) lines: Receiver<Line>,
}

impl Console {
    pub(crate) fn new(
        output: impl Read + Send + 'static,
        input: impl Write + Send + 'static,
    ) -> Self {
        let (sender, lines) = mpsc::channel();
        thread::spawn(move || {
            let mut output = BufReader::new(output);
            while let Some(text) = read_line(&mut output) {
                let (received, text) = (Instant::now(), without_truncated(&text).to_owned());
                if !text.starts_with("* >") && sender.send(Line { received, text }).is_err() {
                    return;
                }
            }
        });
        let input = Box::new(input);
        Self { input, lines }
    }

    pub(crate) fn on_socket(socket: UnixStream) -> io::Result<Self> {
        Ok(Self::new(socket.try_clone()?, socket))
    }

    /// Types a line.
    pub(crate) fn say(&mut self, line: &str) -> io::Result<()> {
        self.input.write_all(format!("{line}\n").as_bytes())
    }
}

impl fmt::Debug for Console {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Console").finish_non_exhaustive()
    }
}

/// Returns `None` at the end of the output, also if a power cut has truncated the line.
fn read_line(output: impl BufRead) -> Option<String> {
    let (mut output, mut bytes) = (output.take(MAX_LINE), Vec::new());
    output.read_until(b'\n', &mut bytes).ok()?;
    let text = String::from_utf8_lossy(&bytes);
    let text = text.rsplit(CLEAR).next()?.replace(char::is_control, "");
    (bytes.ends_with(b"\n") || output.limit() == 0).then(|| text.trim_end().to_owned())
}

/// After a reset in the middle of a line, the first event of the boot continues that line. Returns only that event.
/// After a space, the same text may be a value of the user, and stays in its line.
fn without_truncated(line: &str) -> &str {
    let starts = line
        .match_indices("* ")
        .filter(|(at, _)| !line[..*at].ends_with(' '));
    let mut tails = starts.map(|(at, _)| &line[at..]);
    tails
        .find(|tail| tail.starts_with(CRASH) || is_store_event(tail))
        .unwrap_or(line)
}

/// Whether the line reports the result of opening the store.
pub(crate) fn is_store_event(line: &str) -> bool {
    let event = line
        .strip_prefix("* node ")
        .and_then(|rest| rest.split_once(' '));
    event
        .is_some_and(|(_, event)| event.starts_with("starts ") || event.starts_with("has no store"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_not_an_event() {
        let line = "* 1/3 put k * restarted after lunch";
        assert_eq!(without_truncated(line), line);
    }

    #[test]
    fn a_reset_within_the_echo_is_not_dropped_with_the_echo() {
        let output = b"* > put k 1\r\nok \x1b\xff\r\n* > put* restarted after watchdog\r\nok trunc";
        let console = Console::new(&output[..], io::sink());
        let lines: Vec<_> = console.lines.iter().map(|line| line.text).collect();
        assert_eq!(lines, ["ok \u{fffd}", "* restarted after watchdog"]);
    }
}
