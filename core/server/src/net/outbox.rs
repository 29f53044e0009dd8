//! [`Outbox`]: the send queue of one link.

use std::any::Any;
use std::collections::VecDeque;
use std::io::{self, Write as _};
use std::net::TcpStream;
use std::sync::Mutex;

use socket2::SockRef;
use tokio::io::{AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, split};
use tokio::sync::Notify;

use super::frames::Frame;
use super::stream::Stream;
use crate::util::lock::lock;

/// The most frames in the queue. Further frames are dropped, because the link is slow or broken.
const MAX_QUEUED: usize = 256;
/// The longest frame that the caller of `send` writes to the socket itself.
const MAX_DIRECT_WRITE: usize = 1 << 14;

/// The send queue of a link, with a fast path.
///
/// Waking the link's task takes longer than writing a short frame. So while a link without TLS is idle, the caller of
/// `send` writes directly to the non-blocking socket.
#[derive(Debug, Default)]
pub(super) struct Outbox {
    queue: Mutex<Queue>,
    has_frames: Notify,
}

#[derive(Debug, Default)]
struct Queue {
    /// A duplicate of the link's socket for the fast path. `None` with TLS, and while the link is down.
    socket: Option<TcpStream>,
    /// Whether the socket has accepted all earlier bytes. Only then does a direct write keep the frames in order.
    is_idle: bool,
    /// The unsent tail of a direct write. It must be sent before `frames`.
    partial: Option<Vec<u8>>,
    frames: VecDeque<Frame>,
}

impl Outbox {
    pub(super) fn send(&self, frame: Frame) {
        let mut queue = lock(&self.queue);
        if let Some(mut socket) = queue.socket.as_ref()
            && queue.is_idle
            && frame.content().len() <= MAX_DIRECT_WRITE
        {
            let mut bytes = frame.finish();
            // After an error, the link's task retries the write and reports the error.
            let written = socket.write(&bytes).unwrap_or(0);
            if written == bytes.len() {
                return;
            }
            queue.partial = Some(bytes.split_off(written));
        } else if queue.frames.len() < MAX_QUEUED {
            queue.frames.push_back(frame);
        }
        queue.is_idle = false;
        drop(queue);
        self.has_frames.notify_one();
    }

    /// Waits until a frame is queued.
    pub(super) async fn wait_for_frame(&self) {
        while lock(&self.queue).frames.is_empty() {
            self.has_frames.notified().await;
        }
    }

    /// Drops the frames and the socket.
    pub(super) fn clear(&self) {
        *lock(&self.queue) = Queue::default();
    }

    /// Sends frames until the connection breaks.
    pub(super) async fn drain_into(&self, stream: Stream) -> io::Error {
        lock(&self.queue).socket = socket_of(&stream);
        // Clean up on cancellation too, because the duplicate socket would keep the connection open.
        let _guard = ClearOnDrop(self);
        let (mut reader, writer) = split(stream);
        let result = tokio::select! {
            result = self.write_to(writer) => result,
            // The peer never sends on a link, so this read ends only when the connection closes.
            result = reader.read_u8() => result.map(drop),
        };
        match result {
            Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => error,
            _ => io::Error::new(
                io::ErrorKind::ConnectionReset,
                "the other end has closed it",
            ),
        }
    }

    async fn write_to(&self, mut writer: impl AsyncWrite + Unpin) -> io::Result<()> {
        loop {
            while let Some(bytes) = self.next() {
                writer.write_all(&bytes).await?;
                // TLS may have buffered a part of the frame.
                writer.flush().await?;
            }
            self.has_frames.notified().await;
        }
    }

    /// Returns the next bytes to write. If there are none, marks the link as idle.
    fn next(&self) -> Option<Vec<u8>> {
        let mut queue = lock(&self.queue);
        if let Some(partial) = queue.partial.take() {
            return Some(partial);
        }
        let frame = queue.frames.pop_front();
        queue.is_idle = frame.is_none();
        drop(queue);
        frame.map(Frame::finish)
    }
}

struct ClearOnDrop<'a>(&'a Outbox);

impl Drop for ClearOnDrop<'_> {
    fn drop(&mut self) {
        self.0.clear();
    }
}

/// Duplicates the socket of a connection without TLS.
fn socket_of(stream: &Stream) -> Option<TcpStream> {
    let plain: &tokio::net::TcpStream = (&**stream as &dyn Any).downcast_ref()?;
    let socket = SockRef::from(plain).try_clone().ok()?;
    socket.set_nonblocking(true).ok().map(|()| socket.into())
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::super::frames::read_frame;
    use super::*;

    #[tokio::test]
    async fn frames_stay_whole_and_in_order_when_the_socket_is_full() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let near = tokio::net::TcpStream::connect(listener.local_addr().unwrap())
            .await
            .unwrap();
        let (mut far, outbox) = (listener.accept().await.unwrap().0, Outbox::default());
        let content = |number: u32| number.to_le_bytes().repeat(3_001);
        let check = async {
            for _ in 0..2 {
                while !lock(&outbox.queue).is_idle {
                    tokio::task::yield_now().await;
                }
                let mut sent = 0;
                while lock(&outbox.queue).frames.len() < 3 {
                    outbox.send(Frame::new(|it| it.extend(content(sent))));
                    sent += 1;
                }
                assert!(
                    lock(&outbox.queue).partial.is_some(),
                    "the sender has not written itself"
                );
                for number in 0..sent {
                    assert_eq!(
                        read_frame(&mut far, MAX_DIRECT_WRITE).await.unwrap(),
                        content(number)
                    );
                }
            }
        };
        tokio::select! {
            error = outbox.drain_into(Box::new(near)) => panic!("{error}"),
            () = check => {}
        }
        assert_eq!(far.read(&mut [0]).await.unwrap(), 0);
    }
}
