//! Frames, and links to the other nodes: those of [`raftbare_server::internal`], with the limits of this server.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use raftbare::NodeId;
use raftbare_server::internal::frames::{self, Frame};
use raftbare_server::internal::links::{self, Greeter, LinkOptions};
use raftbare_server::internal::stream::Stream;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::runtime::Handle;

use crate::protocol::{Answer, Hello, Leader, Welcome};
pub use raftbare_server::internal::stream::PATIENCE;

/// The longest frame. Nodes and clients of this program send no longer ones.
const MAX_FRAME: usize = 1 << 17;
/// The version in the greeting of a node. From 1 on, it can read
/// [`Command::KeepManySessions`](crate::state::Command::KeepManySessions).
pub const VERSION: u8 = 1;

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

/// Connects, and says who is there.
pub async fn connect(address: &str, hello: &Hello) -> io::Result<Stream> {
    let (stream, answer) = links::connect(address, &encode(hello), None).await?;
    check(&answer).map_err(io::Error::other)?;
    Ok(stream)
}

/// Returns a greeting, and the version of the program that has sent it. Version 0.1.0 sends none, and reads none.
pub fn read_hello(bytes: &[u8]) -> io::Result<(Hello, u8)> {
    let read = postcard::take_from_bytes(bytes);
    let (hello, rest) = read.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
    Ok((hello, rest.first().copied().unwrap_or(0)))
}

fn encode(hello: &Hello) -> Vec<u8> {
    postcard::to_allocvec(hello).expect("a Vec has room")
}

fn check(answer: &[u8]) -> Result<(), String> {
    match postcard::take_from_bytes::<Welcome>(answer) {
        Ok((welcome, [])) => welcome,
        // The welcome of a node of `raftbare-server` begins in the same way, and is longer.
        _ => Err("the other end is not a key-value server: check the address and its port".into()),
    }
}

/// The number of this node, which is in its greeting.
#[derive(Debug)]
struct Own(u64);

impl Greeter for Own {
    fn hello(&self, to: u64) -> Vec<u8> {
        let mut hello = encode(&Hello::Node { from: self.0, to });
        hello.push(VERSION);
        hello
    }

    fn check(&self, _to: u64, answer: &[u8]) -> Result<(), String> {
        check(answer)
    }
}

/// The links of a node, and where the other nodes are found. A copy is the same links.
#[derive(Debug, Clone)]
pub struct Links {
    links: links::Links,
    /// The addresses in --peers. They come before those of the replicated state.
    given: BTreeMap<u64, String>,
    runtime: Handle,
}

impl Links {
    pub fn new(own: u64, given: BTreeMap<u64, String>, runtime: Handle) -> Self {
        let options = LinkOptions {
            max_frame: MAX_FRAME,
            no_address: "the address is not known: name it in --peers, or by `add-node`",
            tls: None,
        };
        let greeter = Arc::new(Own(own));
        let links = links::Links::new(given.clone(), runtime.clone(), options, greeter);
        Self {
            links,
            given,
            runtime,
        }
    }

    /// Takes over the addresses that are part of the replicated state.
    pub fn learn(&self, addresses: &BTreeMap<u64, String>) {
        let mut addresses = addresses.clone();
        addresses.extend(self.given.clone());
        self.links.set_addresses(addresses);
    }

    /// Returns the links themselves, for the thread of the disk.
    pub fn shared(&self) -> links::Links {
        self.links.clone()
    }

    /// Returns the threads of the network.
    pub fn runtime(&self) -> &Handle {
        &self.runtime
    }

    /// Sends a client to the leader, if one is known.
    pub fn not_leader(&self, leader: Option<NodeId>) -> Answer {
        Answer::NotLeader(leader.map(|id| Leader {
            id: id.get(),
            address: self.address(id.get()),
        }))
    }

    /// Returns the address of a node, if it is known.
    pub fn address(&self, id: u64) -> Option<String> {
        self.links.address(id)
    }

    /// Sends an envelope, or drops it.
    pub fn send(&self, to: u64, envelope: Frame) {
        self.links.send(to, envelope);
    }
}
