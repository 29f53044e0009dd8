//! Framing. A frame is the length and the CRC-32 of its content, both as little-endian `u32`, followed by the content.

use std::io;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::task::yield_now;

use crate::util::checksum::{Hasher, checksum};

/// The size of the header: the length and the checksum.
const HEADER: usize = 8;
/// Most frames fit into this capacity without reallocation.
const INITIAL_CAPACITY: usize = 256;
/// The most memory that is allocated for a frame before any of its content has arrived.
const MAX_PREALLOCATION: usize = 1 << 16;

/// A frame to send. Its header is computed last.
#[derive(Debug)]
pub(crate) struct Frame(Vec<u8>);

impl Frame {
    /// Builds a frame from the bytes that `write` appends.
    pub(crate) fn new(write: impl FnOnce(&mut Vec<u8>)) -> Self {
        let mut bytes = Vec::with_capacity(INITIAL_CAPACITY);
        bytes.resize(HEADER, 0);
        write(&mut bytes);
        Self(bytes)
    }

    /// Returns the bytes after the header.
    pub(crate) fn content(&self) -> &[u8] {
        &self.0[HEADER..]
    }

    /// Writes the frame, if its content has at most `max` bytes.
    pub(crate) async fn write(
        self,
        to: &mut (impl AsyncWrite + Unpin),
        max: usize,
    ) -> io::Result<()> {
        if self.content().len() > max {
            let message = format!("cannot send a frame of more than {max} bytes");
            return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
        }
        to.write_all(&self.finish()).await?;
        // TLS may have buffered a part of the frame.
        to.flush().await
    }

    /// Returns the frame with its header.
    pub(super) fn finish(mut self) -> Vec<u8> {
        let (len, checksum) = (self.content().len(), checksum(self.content()));
        let len = u32::try_from(len).unwrap_or(u32::MAX);
        self.0[..4].copy_from_slice(&len.to_le_bytes());
        self.0[4..HEADER].copy_from_slice(&checksum.to_le_bytes());
        self.0
    }
}

/// Writes a frame with at most `max` bytes.
pub async fn write_frame(
    to: &mut (impl AsyncWrite + Unpin),
    bytes: &[u8],
    max: usize,
) -> io::Result<()> {
    let frame = Frame::new(|frame| frame.extend_from_slice(bytes));
    frame.write(to, max).await
}

/// Writes the concatenation of `parts` as one frame, without copying. Yields to other tasks between chunks.
pub(crate) async fn write_long(
    to: &mut (impl AsyncWrite + Unpin),
    parts: [&[u8]; 3],
) -> io::Result<()> {
    let len =
        u32::try_from(parts.map(<[u8]>::len).iter().sum::<usize>()).map_err(io::Error::other)?;
    let chunks: Vec<_> = parts.iter().flat_map(|part| part.chunks(1 << 18)).collect();
    let mut hasher = Hasher::new();
    for chunk in &chunks {
        hasher.update(chunk);
        yield_now().await;
    }
    to.write_all(
        [len, hasher.finalize()]
            .map(u32::to_le_bytes)
            .as_flattened(),
    )
    .await?;
    for chunk in chunks {
        to.write_all(chunk).await?;
        yield_now().await;
    }
    to.flush().await
}

/// Reads a frame with at most `max` bytes.
///
/// After an error you must close the connection, because the start of the next frame is unknown.
pub async fn read_frame(from: &mut (impl AsyncRead + Unpin), max: usize) -> io::Result<Vec<u8>> {
    let len = usize::try_from(from.read_u32_le().await?).unwrap_or(usize::MAX);
    if len > max {
        // Every TLS alert or handshake record starts with these bytes. Read as a length, they exceed the limit of our
        // handshake.
        return Err(invalid(match len.to_le_bytes() {
            [0x15 | 0x16, 3, ..] => "the other end uses TLS: switch it on here, too, or off there",
            [b'H', b'T', b'T', b'P', ..] => "the other end is an HTTP server: check the port",
            _ => "a frame is too long",
        }));
    }
    let expected = from.read_u32_le().await?;
    let mut bytes = Vec::new();
    read_growing(from, &mut bytes, len).await?;
    match checksum(&bytes) == expected {
        true => Ok(bytes),
        false => Err(invalid("a frame has the wrong checksum")),
    }
}

/// Reads until there are `len` bytes. Memory grows with the bytes that arrive, not with the length that was announced.
async fn read_growing(
    from: &mut (impl AsyncRead + Unpin),
    bytes: &mut Vec<u8>,
    len: usize,
) -> io::Result<()> {
    while bytes.len() < len {
        let missing = len - bytes.len();
        if bytes.len() == bytes.capacity() {
            bytes.try_reserve_exact(missing.min(bytes.len().max(MAX_PREALLOCATION)))?;
        }
        if from.take(missing as u64).read_buf(bytes).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    Ok(())
}

/// Encodes a value with postcard and writes it as a frame.
pub async fn write_value(
    to: &mut (impl AsyncWrite + Unpin),
    value: &impl Serialize,
    max: usize,
) -> io::Result<()> {
    let frame = postcard::to_extend(value, Frame::new(|_| ()).0).map_err(io::Error::other)?;
    Frame(frame).write(to, max).await
}

/// Adds a small buffer: a short frame takes one system call, and most of a long frame bypasses the buffer.
pub(crate) fn buffered<T: AsyncRead>(stream: T) -> BufReader<T> {
    BufReader::with_capacity(1 << 10, stream)
}

/// Reads a value that [`write_value`] has written.
pub(crate) async fn read_value<T: DeserializeOwned>(
    from: &mut (impl AsyncRead + Unpin),
    max: usize,
) -> io::Result<T> {
    Ok(decode_value(&read_frame(from, max).await?)?.0)
}

/// Returns the value at the start of a frame, and the bytes that follow it.
pub(crate) fn decode_value<T: DeserializeOwned>(frame: &[u8]) -> io::Result<(T, &[u8])> {
    postcard::take_from_bytes(frame).map_err(|_| invalid("a frame has unexpected content"))
}

fn invalid(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAX: usize = 100;

    fn block_on<T>(future: impl Future<Output = T>) -> T {
        tokio::runtime::Builder::new_current_thread()
            .build()
            .unwrap()
            .block_on(future)
    }

    #[test]
    fn frames_are_read_as_written() {
        block_on(async {
            let mut bytes = Vec::new();
            write_frame(&mut bytes, b"one", MAX).await.unwrap();
            write_frame(&mut bytes, b"", MAX).await.unwrap();
            let mut reader = &bytes[..];
            assert_eq!(read_frame(&mut reader, MAX).await.unwrap(), b"one");
            assert_eq!(read_frame(&mut reader, MAX).await.unwrap(), b"");
            assert!(read_frame(&mut reader, MAX).await.is_err());
        });
    }

    #[test]
    fn long_frames_are_refused_at_both_ends() {
        block_on(async {
            let mut bytes = Vec::new();
            assert!(write_frame(&mut bytes, &[1; 101], MAX).await.is_err());
            write_frame(&mut bytes, &[1; 101], 101).await.unwrap();
            assert!(read_frame(&mut &bytes[..], MAX).await.is_err());
        });
    }

    #[test]
    fn an_http_server_is_recognized() {
        let error = block_on(read_frame(&mut &b"HTTP/1.1 400"[..], MAX)).unwrap_err();
        assert!(error.to_string().contains("HTTP server"), "{error}");
    }

    #[test]
    fn every_damaged_bit_is_noticed() {
        block_on(async {
            let mut bytes = Vec::new();
            write_frame(&mut bytes, b"some bytes", MAX).await.unwrap();
            for bit in 0..bytes.len() * 8 {
                let mut damaged = bytes.clone();
                damaged[bit / 8] ^= 1 << (bit % 8);
                let read = read_frame(&mut &damaged[..], MAX).await;
                assert!(read.is_err(), "bit {bit}");
            }
        });
    }

    #[test]
    fn memory_grows_with_the_bytes_that_arrive() {
        for sent in [10, 300_000] {
            let (sent, mut bytes) = (vec![1; sent], Vec::new());
            let read = block_on(read_growing(&mut &sent[..], &mut bytes, 60 << 20));
            assert_eq!(read.unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
            assert_eq!(bytes, sent);
            assert!(bytes.capacity() <= MAX_PREALLOCATION.max(2 * sent.len()));
        }
    }
}
