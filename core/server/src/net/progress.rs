//! [`ProgressReader`]: reports the progress of a frame that takes long to arrive.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use tokio::io::{AsyncRead, ReadBuf};

/// The shortest time between two reports: one heartbeat.
const INTERVAL: Duration = Duration::from_millis(50);

/// A reader for one frame that calls `report` while bytes keep arriving. A frame that arrives at once causes no report.
pub(crate) struct ProgressReader<'a, R, F> {
    reader: &'a mut R,
    report: F,
    /// The time of the last report, or of the first byte.
    since: Option<Instant>,
}

impl<'a, R, F> ProgressReader<'a, R, F> {
    pub(crate) fn new(reader: &'a mut R, report: F) -> Self {
        Self {
            reader,
            report,
            since: None,
        }
    }
}

impl<R: AsyncRead + Unpin, F: Fn() + Unpin> AsyncRead for ProgressReader<'_, R, F> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let poll = Pin::new(&mut *self.reader).poll_read(context, buffer);
        if buffer.filled().len() > before {
            let now = Instant::now();
            if now - *self.since.get_or_insert(now) >= INTERVAL {
                self.since = Some(now);
                (self.report)();
            }
        }
        poll
    }
}
