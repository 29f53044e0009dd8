//! The log of the nodes in this process, for tests to read.
//!
//! The tests of one process share it, so look for a text that only your test causes.

use std::io;
use std::sync::{Condvar, Mutex, Once};

use crate::wait::until;

static LOG: Mutex<String> = Mutex::new(String::new());
/// The texts of all [`Pause`]s.
static PAUSED: Mutex<Vec<String>> = Mutex::new(Vec::new());
static RESUMED: Condvar = Condvar::new();

struct Writer;

impl io::Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(bytes);
        LOG.lock().unwrap().push_str(&text);
        let is_paused = |all: &mut Vec<String>| all.iter().any(|it| text.contains(it));
        drop(RESUMED.wait_while(PAUSED.lock().unwrap(), is_paused));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Captures the log from now on, unless the process has a subscriber already.
pub fn capture() {
    static START: Once = Once::new();
    let subscriber = tracing_subscriber::fmt().with_ansi(false);
    START.call_once(|| drop(subscriber.with_writer(|| Writer).try_init()));
}

/// Waits until the log contains this text.
pub async fn logged(text: &str) {
    let what = format!("the log contains `{text}`");
    until(&what, || LOG.lock().unwrap().contains(text)).await;
}

/// Returns how often the log contains this text.
pub fn count(text: &str) -> usize {
    LOG.lock().unwrap().matches(text).count()
}

/// Blocks each thread that logs a given text, until the pause is dropped.
#[derive(Debug)]
pub struct Pause(String);

impl Pause {
    /// Pauses at each line that contains this text.
    pub fn at(text: &str) -> Self {
        PAUSED.lock().unwrap().push(text.to_owned());
        Self(text.to_owned())
    }
}

impl Drop for Pause {
    fn drop(&mut self) {
        PAUSED.lock().unwrap().retain(|it| *it != self.0);
        RESUMED.notify_all();
    }
}
