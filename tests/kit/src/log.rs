//! The log of the nodes in this process, for tests to read.
//!
//! The tests of one process share it, so look for a text that only your test causes.

use std::io;
use std::sync::{Mutex, Once};

use crate::wait::until;

static LOG: Mutex<String> = Mutex::new(String::new());

struct Writer;

impl io::Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(bytes);
        LOG.lock().unwrap().push_str(&text);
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
