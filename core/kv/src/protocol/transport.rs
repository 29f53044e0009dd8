//! Framing and the client side of the handshake, with this server's limit on the frame size.

use std::{fmt, io};

use raftbare_server::StateMachine;
use raftbare_server::custom::{Access, Incoming, is_from_witness};
use raftbare_server::internal::stream::Stream;
use raftbare_server::internal::{frames, links};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncRead, AsyncWrite};

use crate::protocol::{Hello, Welcome, encode};

/// The maximum frame size. This crate's client never exceeds it.
const MAX_FRAME: usize = 1 << 17;
/// The protocol version in a peer's handshake. The service's own handshake follows it.
pub const VERSION: u8 = 2;

/// Writes a frame: the length and the CRC-32 of the bytes, little-endian, then the bytes.
pub async fn write_frame(to: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<()> {
    frames::write_frame(to, bytes, MAX_FRAME).await
}

/// Reads a frame. After an error the stream is unusable, because the next frame boundary is unknown.
pub async fn read_frame(from: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    frames::read_frame(from, MAX_FRAME).await
}

/// Encodes a value with postcard, and writes it as one frame.
pub async fn write_value(
    to: &mut (impl AsyncWrite + Unpin),
    value: &impl Serialize,
) -> io::Result<()> {
    frames::write_value(to, value, MAX_FRAME).await
}

/// Reads a value that [`write_value`] has written.
pub async fn read_value<T: DeserializeOwned>(from: &mut (impl AsyncRead + Unpin)) -> io::Result<T> {
    frames::read_value(from, MAX_FRAME).await
}

/// [`connect`] has reached a witness instead of a server.
#[derive(Debug)]
pub(crate) struct WitnessAddressError;

impl fmt::Display for WitnessAddressError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("this is a witness, which has no data: name the servers in --peers")
    }
}

impl std::error::Error for WitnessAddressError {}

/// Connects to a server, and performs the handshake.
pub async fn connect(address: &str, hello: &Hello) -> io::Result<Stream> {
    let (stream, response) = links::connect(address, &encode(hello), None).await?;
    if is_from_witness(&response) {
        return Err(io::Error::other(WitnessAddressError));
    }
    check_welcome(&response).map_err(io::Error::other)?;
    Ok(stream)
}

/// Decodes the [`Hello`] at the start of a handshake frame.
pub(crate) fn read_hello(bytes: &[u8]) -> io::Result<Hello> {
    postcard::from_bytes(bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

/// Refuses a connection. Both ends log the reason.
pub(crate) async fn refuse<M: StateMachine + Send>(
    node: &Access<M>,
    mut incoming: Incoming,
    reason: String,
) -> io::Result<()> {
    node.log_refusal(&incoming, &reason);
    write_value(&mut incoming.stream, &Welcome::Err(reason)).await
}

/// Decodes a [`Welcome`], and fails if the connection was refused.
pub(crate) fn check_welcome(response: &[u8]) -> Result<(), String> {
    match postcard::take_from_bytes::<Welcome>(response) {
        Ok((welcome, [])) => welcome,
        // The handshake response of another `raftbare-server` service has the same prefix, but is longer.
        _ => Err("the other end is not a key-value server: check the address and its port".into()),
    }
}
