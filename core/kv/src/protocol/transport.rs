//! The frames of [`raftbare_server::internal`], with the limit of this server.

use std::{fmt, io};

use raftbare_server::StateMachine;
use raftbare_server::custom::{Access, Incoming, is_from_witness};
use raftbare_server::internal::stream::Stream;
use raftbare_server::internal::{frames, links};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncRead, AsyncWrite};

use crate::protocol::{Hello, Welcome, encode};
pub use raftbare_server::internal::stream::PATIENCE;

/// The longest frame. Clients of this program send no longer ones.
const MAX_FRAME: usize = 1 << 17;
/// The version in the greeting of a node. From 2 on, the greeting of the service follows.
pub const VERSION: u8 = 2;

/// Writes a frame: the length and the CRC-32 of the bytes, little-endian, then the bytes.
pub async fn write_frame(to: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<()> {
    frames::write_frame(to, bytes, MAX_FRAME).await
}

/// Reads a frame. After an error nothing more can be read: where the next one begins is not known.
pub async fn read_frame(from: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    frames::read_frame(from, MAX_FRAME).await
}

/// Writes a value in postcard's form, as a frame.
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

/// The error of [`connect`] at the address of a witness.
#[derive(Debug)]
pub(crate) struct IsWitness;

impl fmt::Display for IsWitness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("this is a witness, which has no data: name the servers in --peers")
    }
}

impl std::error::Error for IsWitness {}

/// Connects, and says who is there.
pub async fn connect(address: &str, hello: &Hello) -> io::Result<Stream> {
    let (stream, answer) = links::connect(address, &encode(hello), None).await?;
    if is_from_witness(&answer) {
        return Err(io::Error::other(IsWitness));
    }
    check(&answer).map_err(io::Error::other)?;
    Ok(stream)
}

/// Returns a greeting, and the version of the program that has sent it. Version 0.1.0 sends none, and reads none.
pub fn read_hello(bytes: &[u8]) -> io::Result<(Hello, u8)> {
    let read = postcard::take_from_bytes(bytes);
    let (hello, rest) = read.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
    Ok((hello, rest.first().copied().unwrap_or(0)))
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

/// Checks a [`Welcome`].
pub(crate) fn check(answer: &[u8]) -> Result<(), String> {
    match postcard::take_from_bytes::<Welcome>(answer) {
        Ok((welcome, [])) => welcome,
        // The welcome of a node of `raftbare-server` begins in the same way, and is longer.
        _ => Err("the other end is not a key-value server: check the address and its port".into()),
    }
}
