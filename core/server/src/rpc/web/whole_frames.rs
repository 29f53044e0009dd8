//! [`WholeFrames`]: holds back each WebSocket frame until all of it has arrived.
//!
//! tungstenite allocates the announced length as soon as it reads a header, so a few headers could exhaust the memory.

use std::io::{self, Cursor};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncReadExt as _, ReadBuf};
use tokio_tungstenite::tungstenite::protocol::frame::FrameHeader;

/// The least spare capacity for a read, in bytes.
const MIN_READ: usize = 4 << 10;

pub(super) struct WholeFrames<R> {
    from: R,
    max_frame: usize,
    bytes: Vec<u8>,
    /// The length of the prefix of `bytes` that the reader has consumed. It never exceeds `whole`.
    consumed: usize,
    /// The length of the prefix of `bytes` that consists of complete frames.
    whole: usize,
}

impl<R> WholeFrames<R> {
    pub(super) fn new(from: R, max_frame: usize) -> Self {
        Self {
            from,
            max_frame,
            bytes: Vec::new(),
            consumed: 0,
            whole: 0,
        }
    }

    /// Returns the length of the next frame with its header, if that frame has arrived.
    fn next_frame(&self) -> io::Result<Option<usize>> {
        let rest = &self.bytes[self.whole..];
        let mut cursor = Cursor::new(rest);
        let Some((_, len)) = FrameHeader::parse(&mut cursor).map_err(io::Error::other)? else {
            return Ok(None);
        };
        if len > self.max_frame as u64 {
            return Err(io::Error::other("a frame is too long"));
        }
        let len = usize::try_from(cursor.position() + len).ok();
        Ok(len.filter(|&len| len <= rest.len()))
    }
}

impl<R: AsyncRead + Unpin> AsyncRead for WholeFrames<R> {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        to: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        while this.consumed == this.whole {
            if let Some(len) = this.next_frame()? {
                this.whole += len;
                break;
            }
            if this.consumed > 0 {
                this.bytes.drain(..this.consumed);
                this.bytes.shrink_to(MIN_READ);
                (this.consumed, this.whole) = (0, 0);
            }
            this.bytes.try_reserve(MIN_READ).map_err(io::Error::from)?;
            if ready!(pin!(this.from.read_buf(&mut this.bytes)).poll(context))? == 0 {
                return Poll::Ready(Ok(()));
            }
        }
        let len = to.remaining().min(this.whole - this.consumed);
        to.put_slice(&this.bytes[this.consumed..][..len]);
        this.consumed += len;
        Poll::Ready(Ok(()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_header_without_its_bytes_is_held_back() {
        let whole = b"\x81\x02hi".repeat(3_000);
        let announced = 60_000_000_u64.to_be_bytes();
        let sent = [&whole[..], b"\x81\x7f", &announced, b"no more"].concat();
        let (mut frames, mut read) = (WholeFrames::new(&sent[..], 64 << 20), Vec::new());
        frames.read_to_end(&mut read).await.unwrap();
        assert_eq!(read, whole);
        assert!(frames.bytes.capacity() <= 4 * MIN_READ);
        let mut limited = WholeFrames::new(&sent[..], 1 << 20);
        assert!(limited.read_to_end(&mut read).await.is_err());
    }
}
