//! The first frames of a connection: [`Hello`] and [`Welcome`], each followed by [`Details`].

pub(crate) mod refusal_log;
pub(crate) mod verify_peer;

use std::collections::BTreeMap;
use std::{fmt, io};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::BufReader;
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::net::frames::{buffered, read_frame};
use crate::net::links::{MAX_GREETING, connect};
use crate::net::stream::{PATIENCE, Stream};
use crate::net::tls::Tls;

/// The card of a node, which it shows when it connects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PeerInfo {
    pub(crate) id: u64,
    /// The address for other nodes. Empty if nobody needs it.
    pub(crate) address: String,
    pub(crate) store: u64,
    /// The identity of its cluster, if it knows that.
    pub(crate) cluster: Option<u64>,
    /// The nodes with which it will make a cluster, if it has no data yet.
    pub(crate) first_nodes: Option<BTreeMap<u64, String>>,
}

impl PeerInfo {
    /// Stands in for a node whose program shows no card.
    pub(crate) fn legacy(id: u64) -> Self {
        Self {
            id,
            address: String::new(),
            store: 0,
            cluster: None,
            first_nodes: None,
        }
    }
}

/// The first frame of a connection. [`Welcome`] is the answer.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Hello {
    /// A program that is no node.
    Client,
    /// The nodes of the key-value server begin with this number.
    Reserved,
    /// A node, which expects node `to` at the other end. Its frames follow.
    Node { to: u64, card: PeerInfo },
    /// A node that wants to become a member. The other end answers when it is one.
    Join(PeerInfo),
    /// A server that looks for a witness, which answers with [`Refusal::Witness`], or a witness or `recover` that asks
    /// for the card of a server. Since version 0.1.4.
    Witness,
}

pub(crate) type Welcome = Result<PeerInfo, Refusal>;

/// The part of a greeting that versions before 0.1.4 neither send nor read.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Details {
    /// See [`SERVICE_NAME`](crate::StateMachine::SERVICE_NAME).
    pub(crate) service: String,
    /// Drawn at each start of a node. An index names a state only within one run, because `restore` and `recover` use
    /// indexes again.
    pub(crate) incarnation: u64,
    /// In a welcome, the addresses of the members.
    pub(crate) nodes: BTreeMap<u64, String>,
}

/// Why a node or a client is refused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Refusal {
    OtherNode { expected: u64, found: u64 },
    OtherCluster(u64),
    OtherList(u64, u64),
    IdUsed(u64),
    Removed(u64),
    NoAddress(u64),
    Full(u64),
    OtherService { expected: String, found: String },
    Witness,
}

impl Refusal {
    /// Returns whether the refused node must stop, because it can never work in this cluster.
    pub(crate) fn is_final(&self) -> bool {
        matches!(self, Self::IdUsed(_) | Self::Removed(_))
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OtherNode { expected, found } => write!(
                f,
                "this is node {found}, not node {expected}: correct the addresses"
            ),
            Self::OtherCluster(id) => write!(
                f,
                "node {id} belongs to another cluster than its peer: check the addresses, and whether one of the two has started \
                 without its volume. Until you know which side has your data, delete neither data directory"
            ),
            Self::OtherList(a, b) => write!(
                f,
                "nodes {a} and {b} have different `first_nodes`: give all nodes the same list"
            ),
            Self::IdUsed(id) => write!(
                f,
                "the cluster knows another node {id}. If the volume of node {id} is missing, mount it. If node {id} has lost its \
                 data, it has forgotten its votes, too: remove it, then let a new node join with a node ID that was never used"
            ),
            Self::Removed(id) => write!(
                f,
                "node {id} was removed from the cluster. To add this machine again, move its data directory aside, and \
                 start it with `join` and a node ID that was never used. After `recover`, the old directory can have writes \
                 that the cluster lacks"
            ),
            Self::NoAddress(id) => write!(
                f,
                "node {id} has no address, so no other node can join it: start it again with `first_nodes`"
            ),
            Self::OtherService { expected, found } => write!(
                f,
                "this is a node of the service {found:?}, not of {expected:?}: correct the addresses"
            ),
            Self::Witness => f.write_str(
                "this is a witness, which has no data: servers name it with `witness`, and clients connect to servers",
            ),
            Self::Full(id) => write!(
                f,
                "node {id} has no room for more clients: close some, or let its process open more files (`ulimit -n`)"
            ),
        }
    }
}

/// A new connection, and the answer of the other end.
pub(crate) type Dialed = (Stream, Welcome, Option<Details>);

/// Connects to an address, and returns the answer to a greeting.
pub(crate) async fn dial(
    address: &str,
    hello: &Hello,
    details: &Details,
    tls: Option<&Tls>,
) -> io::Result<Dialed> {
    check_address(address).map_err(|text| io::Error::new(io::ErrorKind::InvalidInput, text))?;
    let (stream, answer) = connect(address, &encode(&(hello, details)), tls).await?;
    let (welcome, details) = decode(&answer)?;
    Ok((stream, welcome, details))
}

/// Reads the first frame of a connection that has come in.
pub(crate) async fn read_hello(
    stream: TcpStream,
    tls: Option<&Tls>,
) -> io::Result<(BufReader<Stream>, Vec<u8>)> {
    stream.set_nodelay(true)?;
    let stream = match tls {
        Some(tls) => tls.accept(stream).await?,
        None => Box::new(stream),
    };
    let mut stream = buffered(stream);
    let hello = timeout(PATIENCE, read_frame(&mut stream, MAX_GREETING)).await??;
    Ok((stream, hello))
}

/// Refuses an address without a port.
pub(crate) fn check_address(address: &str) -> Result<(), String> {
    match address.rsplit_once(':') {
        Some((_, port)) if port.parse::<u16>().is_ok() => Ok(()),
        _ => Err(format!(
            "the address `{address}` has no port: write it as HOST:PORT"
        )),
    }
}

pub(crate) fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_allocvec(value).expect("a Vec has room")
}

/// Reads a value, and the addition behind it if there is one. All versions ignore the bytes behind those that they know.
pub(crate) fn decode<T: DeserializeOwned, A: DeserializeOwned>(
    frame: &[u8],
) -> io::Result<(T, Option<A>)> {
    let (value, rest) = postcard::take_from_bytes(frame).map_err(|_| {
        let text = "the other end is another kind of program: check the address and its port";
        io::Error::new(io::ErrorKind::InvalidData, text)
    })?;
    Ok((value, postcard::from_bytes(rest).ok()))
}
