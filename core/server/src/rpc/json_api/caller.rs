//! [`Caller`]: an HTTP connection that can tell whether its client still waits for the response.
//!
//! The end of the input does not tell. A client that has left and a client that has closed only its sending side, such as socat or
//! `nc -N`, both send a FIN. They differ only when the node sends something: the client that has left resets the connection. HTTP/1.0
//! has no message for that purpose, and scripts would mistake a 1xx response of HTTP/1.1 for the result. But all responses begin alike,
//! so the node sends their first bytes early. The client gets the same bytes as without this probe.

use std::future::{pending, poll_fn};
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Mutex;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncBufRead as _, AsyncRead, AsyncWrite, BufReader, ReadBuf};
use tokio::time::{Instant, sleep, sleep_until};

use crate::net::stream::Stream;
use crate::util::lock::lock;

const RESPONSE_START: &[u8] = b"HTTP/1.";
/// The pause after each early byte. The reset takes a round trip of unknown length, and then fails the next write.
const PAUSES_MS: [u64; RESPONSE_START.len()] = [2, 4, 10, 30, 100, 500, 0];
/// A response that takes less time than this has no early bytes.
const PROBE_DELAY: Duration = Duration::from_millis(250);

/// hyper and the handler of a request share the connection. They run in one task, so they share its waker too.
pub(super) struct Caller(Mutex<Connection>);

struct Connection {
    /// The buffer has one byte, which is enough to look for the end of the input. hyper's reads bypass it.
    stream: BufReader<Stream>,
    /// How many bytes of the next response were sent early. They are left out when hyper writes that response.
    early_bytes: usize,
    /// Whether the earlier responses were sent completely, so that the next byte begins a response.
    is_flushed: bool,
}

impl Caller {
    pub(super) fn new(stream: Stream) -> Self {
        Self(Mutex::new(Connection {
            stream: BufReader::with_capacity(1, stream),
            early_bytes: 0,
            is_flushed: true,
        }))
    }

    /// Returns once a write has failed, which proves that the client has left. Call this between a request's body and its response.
    pub(super) async fn left(&self) {
        let begun = Instant::now();
        if poll_fn(|context| lock(&self.0).poll_has_input_ended(context)).await {
            sleep_until(begun + PROBE_DELAY).await;
            for pause_ms in PAUSES_MS {
                let sent = poll_fn(|context| lock(&self.0).poll_send_early_byte(context));
                if sent.await.is_err() {
                    return;
                }
                sleep(Duration::from_millis(pause_ms)).await;
            }
        }
        pending::<()>().await;
    }
}

impl Connection {
    /// Returns false if another request follows.
    fn poll_has_input_ended(&mut self, context: &mut Context<'_>) -> Poll<bool> {
        let input = ready!(Pin::new(&mut self.stream).poll_fill_buf(context));
        Poll::Ready(matches!(input, Ok([]) | Err(_)))
    }

    fn poll_send_early_byte(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.is_flushed
            && let Some(&byte) = RESPONSE_START.get(self.early_bytes)
        {
            self.early_bytes += ready!(Pin::new(&mut self.stream).poll_write(context, &[byte]))?;
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncRead for &Caller {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut lock(&self.0).stream).poll_read(context, bytes)
    }
}

impl AsyncWrite for &Caller {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let mut connection = lock(&self.0);
        connection.is_flushed = false;
        if connection.early_bytes == 0 {
            return Pin::new(&mut connection.stream).poll_write_vectored(context, parts);
        }
        let len = parts.iter().map(|part| part.len()).sum();
        let skipped = connection.early_bytes.min(len);
        connection.early_bytes -= skipped;
        Poll::Ready(Ok(skipped))
    }

    /// Without vectored writes, hyper would copy each body.
    fn is_write_vectored(&self) -> bool {
        lock(&self.0).stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut connection = lock(&self.0);
        ready!(Pin::new(&mut connection.stream).poll_flush(context))?;
        connection.is_flushed = true;
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut lock(&self.0).stream).poll_shutdown(context)
    }
}
