//! [`Outbox`]: the frames that wait for one link.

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

/// Number of frames that wait. Later ones are dropped: the link is slow or broken.
const QUEUE: usize = 256;
/// The longest frame that the sender writes itself.
const SHORT: usize = 1 << 14;

/// To wake the thread of the network takes longer than to write a short frame. So while a link without TLS is idle, the
/// sender writes to its socket, which never blocks.
#[derive(Debug, Default)]
pub(super) struct Outbox {
    waiting: Mutex<Waiting>,
    filled: Notify,
}

#[derive(Debug, Default)]
struct Waiting {
    socket: Option<TcpStream>,
    /// Whether the socket has taken all earlier bytes.
    is_idle: bool,
    /// The end of a frame for which the socket had no room. It comes before the frames.
    rest: Option<Vec<u8>>,
    frames: VecDeque<Frame>,
}

impl Outbox {
    pub(super) fn send(&self, frame: Frame) {
        let mut waiting = lock(&self.waiting);
        if let Some(mut socket) = waiting.socket.as_ref()
            && waiting.is_idle
            && frame.content().len() <= SHORT
        {
            let mut bytes = frame.finish();
            // After an error, the link tries the same, and reports it.
            let written = socket.write(&bytes).unwrap_or(0);
            if written == bytes.len() {
                return;
            }
            waiting.rest = Some(bytes.split_off(written));
        } else if waiting.frames.len() < QUEUE {
            waiting.frames.push_back(frame);
        }
        waiting.is_idle = false;
        drop(waiting);
        self.filled.notify_one();
    }

    /// Waits for a frame.
    pub(super) async fn filled(&self) {
        while lock(&self.waiting).frames.is_empty() {
            self.filled.notified().await;
        }
    }

    /// Drops the frames and the socket.
    pub(super) fn clear(&self) {
        *lock(&self.waiting) = Waiting::default();
    }

    /// Sends frames until the connection breaks.
    pub(super) async fn empty_into(&self, stream: Stream) -> io::Error {
        lock(&self.waiting).socket = socket_of(&stream);
        // Also when the node stops, because the copy of the socket would keep the connection open.
        let _end = Clear(self);
        let (mut reader, writer) = split(stream);
        let result = tokio::select! {
            result = self.write_to(writer) => result,
            // The other end sends nothing. When it closes the connection, this read ends.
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
                // With TLS, a part may still be in memory.
                writer.flush().await?;
            }
            self.filled.notified().await;
        }
    }

    /// Returns the next bytes to write. After `None`, the link is idle from now on.
    fn next(&self) -> Option<Vec<u8>> {
        let mut waiting = lock(&self.waiting);
        if let Some(rest) = waiting.rest.take() {
            return Some(rest);
        }
        let frame = waiting.frames.pop_front();
        waiting.is_idle = frame.is_none();
        drop(waiting);
        frame.map(Frame::finish)
    }
}

struct Clear<'a>(&'a Outbox);

impl Drop for Clear<'_> {
    fn drop(&mut self) {
        self.0.clear();
    }
}

/// Returns a copy of the socket of a connection without TLS.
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
                while !lock(&outbox.waiting).is_idle {
                    tokio::task::yield_now().await;
                }
                let mut sent = 0;
                while lock(&outbox.waiting).frames.len() < 3 {
                    outbox.send(Frame::new(|it| it.extend(content(sent))));
                    sent += 1;
                }
                assert!(
                    lock(&outbox.waiting).rest.is_some(),
                    "the sender has not written itself"
                );
                for number in 0..sent {
                    assert_eq!(read_frame(&mut far, SHORT).await.unwrap(), content(number));
                }
            }
        };
        tokio::select! {
            error = outbox.empty_into(Box::new(near)) => panic!("{error}"),
            () = check => {}
        }
        assert_eq!(far.read(&mut [0]).await.unwrap(), 0);
    }
}
