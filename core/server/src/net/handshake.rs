//! The handshake. The connecting side sends [`Hello`] and receives [`Welcome`], each followed by [`Details`] in the same
//! frame.
//!
//! [`verify_peer`] decides whether a peer is accepted. Postcard encodes fields and variants by position, so their order is
//! fixed.

mod refusal;
pub(crate) mod refusal_log;
pub(crate) mod survey;
pub(crate) mod verify_peer;

use std::collections::BTreeMap;
use std::io;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, copy, sink};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::net::frames::{buffered, read_frame};
use crate::net::links::{MAX_HANDSHAKE, connect};
use crate::net::stream::{CONNECT_TIMEOUT, Stream};
use crate::net::tls::Tls;

pub(crate) use refusal::Refusal;
use survey::Survey;

/// The identity that a node presents in the handshake.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PeerInfo {
    pub(crate) id: u64,
    /// The address that the node advertises to its peers. Empty if it has none.
    pub(crate) address: String,
    /// The ID of the node's store. It changes if the node loses its data.
    pub(crate) store: u64,
    /// The ID of the node's cluster, once the node knows it.
    pub(crate) cluster: Option<u64>,
    /// The initial cluster that the node will bootstrap. `None` once the node has data.
    pub(crate) first_nodes: Option<BTreeMap<u64, String>>,
}

impl PeerInfo {
    /// Returns the identity of a node of which only the ID is known.
    pub(crate) fn of_id(id: u64) -> Self {
        Self {
            id,
            address: String::new(),
            store: 0,
            cluster: None,
            first_nodes: None,
        }
    }
}

/// The first frame of a connection. The response is [`Welcome`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Hello {
    /// A client. Its requests follow.
    Client,
    /// The handshake of the key-value server up to 0.1.13 begins with this discriminant.
    Reserved,
    /// A peer that expects node `to` at the other end. Its Raft frames follow.
    Node { to: u64, peer: PeerInfo },
    /// A node that asks to join the cluster. The result follows once the membership change is complete.
    Join(PeerInfo),
    /// A server that connects to a witness, which responds with [`Refusal::Witness`]. A witness and `recover` also send this
    /// to get a server's [`PeerInfo`].
    Witness,
    /// An admin tool, or this member on behalf of one. The [admin protocol](crate::admin::protocol) follows.
    Admin(Option<PeerInfo>),
}

impl Hello {
    /// Returns whether the sender claims the rights of a member at a server. `Witness` only asks for the server's identity.
    pub(crate) fn is_of_node(&self) -> bool {
        matches!(
            self,
            Self::Node { .. } | Self::Join(_) | Self::Admin(Some(_))
        )
    }
}

/// The response to [`Hello`].
pub(crate) type Welcome = Result<PeerInfo, Refusal>;

/// The rest of a handshake frame. The frames of releases before 0.1.13 end early, which makes them [`Refusal::TooOld`].
///
/// Each release ignores trailing bytes, so a new field goes at the end. It must be optional while the last release lacks it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Details {
    /// See [`SERVICE_NAME`](crate::StateMachine::SERVICE_NAME).
    pub(crate) service: String,
    /// A random number that changes at each start of a node. A log index identifies a state only within one incarnation,
    /// because `restore` and `recover` reuse indexes.
    pub(crate) incarnation: u64,
    /// The addresses of the members. Only set in a response, and towards a witness.
    pub(crate) nodes: BTreeMap<u64, String>,
    /// Only sent by and to nodes with a peer list.
    pub(crate) survey: Option<Survey>,
    /// The [`VERSION`](crate::StateMachine::VERSION) of the sender's binary. Only sent by and to clients.
    pub(crate) version: Option<u32>,
    /// The sender's release of raftbare, so that a later release can refuse by number.
    pub(crate) release: String,
    /// The encoded [types of the commands and answers](crate::protocol::client_types). Only sent by clients.
    pub(crate) write_types: Vec<u8>,
    /// With [`Survey::Empty`]: whether `init` may bootstrap a cluster with this node, because no existing cluster claims it.
    pub(crate) accepts_init: bool,
}

impl Default for Details {
    fn default() -> Self {
        Self {
            service: String::new(),
            incarnation: 0,
            nodes: BTreeMap::new(),
            survey: None,
            version: None,
            release: env!("CARGO_PKG_VERSION").to_owned(),
            write_types: Vec::new(),
            accepts_init: false,
        }
    }
}

/// A new connection, with the handshake response of the other end.
pub(crate) type Dialed = (Stream, Welcome, Details);

/// Connects to an address and performs the handshake.
pub(crate) async fn dial(
    address: &str,
    hello: &Hello,
    details: &Details,
    tls: Option<&Tls>,
) -> io::Result<Dialed> {
    let (stream, response) = connect(address, &encode(&(hello, details)), tls).await?;
    let (welcome, details) = decode_welcome(&response)?;
    Ok((stream, welcome, details))
}

/// Reads the handshake frame of an incoming connection, after the TLS handshake if `tls` is set.
pub(crate) async fn read_hello(
    stream: TcpStream,
    tls: Option<&Tls>,
) -> io::Result<(BufReader<Stream>, Vec<u8>)> {
    let mut stream = buffered(accept_stream(stream, tls).await?);
    let hello = async {
        refuse_http(&mut stream).await?;
        read_frame(&mut stream, MAX_HANDSHAKE).await
    };
    let hello = timeout(CONNECT_TIMEOUT, hello).await??;
    Ok((stream, hello))
}

/// Returns whether an incoming connection has a certificate that is limited to clients.
pub(crate) async fn is_client_only(
    stream: &BufReader<Stream>,
    tls: Option<&Tls>,
) -> io::Result<bool> {
    match tls {
        Some(tls) => tls.is_client_only(stream.get_ref()).await,
        None => Ok(false),
    }
}

/// Tells an HTTP client that it has the wrong port. Read as the length of a frame, each method exceeds [`MAX_HANDSHAKE`].
async fn refuse_http(stream: &mut BufReader<Stream>) -> io::Result<()> {
    const REASON: &str = "this port is for Raft peers and native clients, and does not serve HTTP: a service takes requests at \
                          the port of its --json-api, and probes at that of its --http";
    let Some(b"GET " | b"HEAD" | b"POST" | b"PUT ") = stream.fill_buf().await?.first_chunk() else {
        return Ok(());
    };
    let len = REASON.len() + 1;
    let response = format!(
        "HTTP/1.1 400 Bad Request\r\nconnection: close\r\ncontent-length: {len}\r\n\r\n{REASON}\n"
    );
    stream.write_all(response.as_bytes()).await?;
    stream.shutdown().await?;
    // Closing with unread input would reset the connection, and the client could miss the response.
    let _ = copy(stream, &mut sink()).await;
    Err(io::Error::new(io::ErrorKind::InvalidData, REASON))
}

/// Prepares an incoming connection. With TLS, this verifies the certificate of the other end.
pub(crate) async fn accept_stream(stream: TcpStream, tls: Option<&Tls>) -> io::Result<Stream> {
    stream.set_nodelay(true)?;
    match tls {
        Some(tls) => tls.accept(stream).await,
        None => Ok(Box::new(stream)),
    }
}

pub(crate) fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_allocvec(value).expect("a Vec has room")
}

/// Decodes the first frame of a connection.
pub(crate) fn decode_hello(frame: &[u8]) -> io::Result<(Hello, Details)> {
    let (hello, details) = decode(frame)?;
    Ok((hello, details.ok_or_else(too_old)?))
}

/// Decodes the response to that frame. A refusal needs no details, so that its reason always reaches the user.
pub(crate) fn decode_welcome(frame: &[u8]) -> io::Result<(Welcome, Details)> {
    match decode::<Welcome, _>(frame)? {
        (welcome, Some(details)) => Ok((welcome, details)),
        (Ok(_), None) => Err(too_old()),
        (refusal, None) => Ok((refusal, Details::default())),
    }
}

/// The error for a frame whose [`Details`] are short or missing.
pub(crate) fn too_old() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, Refusal::TooOld.to_string())
}

/// Decodes a value and the optional extension that follows it. Trailing bytes are ignored.
pub(crate) fn decode<T: DeserializeOwned, A: DeserializeOwned>(
    frame: &[u8],
) -> io::Result<(T, Option<A>)> {
    let (value, rest) = postcard::take_from_bytes(frame).map_err(|_| {
        let text = "the other end is another kind of program: check the address and its port";
        io::Error::new(io::ErrorKind::InvalidData, text)
    })?;
    Ok((value, postcard::from_bytes(rest).ok()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `Hello::Client`, for the service "s" in version 7.
    const HELLO_OF_0_1_12: [u8; 8] = [0, 1, b's', 0, 0, 0, 1, 7];

    /// A response that accepts a connection: node 1 has the store 2, and runs the service "s".
    const WELCOME_OF_0_1_12: [u8; 12] = [0, 1, 0, 2, 0, 0, 1, b's', 0, 0, 0, 0];
    /// The fields that 0.1.13 appends to both.
    const END_OF_0_1_13: &[u8] = b"\x060.1.13\0\0";

    #[test]
    fn a_handshake_of_0_1_12_is_refused_with_the_upgrade_step() {
        for error in [
            decode_hello(&HELLO_OF_0_1_12).unwrap_err(),
            decode_welcome(&WELCOME_OF_0_1_12).unwrap_err(),
        ] {
            let text = error.to_string();
            assert!(
                text.contains(
                    "before 0.1.13, or raftbare-kv before 0.1.14: stop it, and upgrade it"
                ),
                "{text}"
            );
        }
    }

    #[test]
    fn a_handshake_of_0_1_13_is_accepted() {
        let (_, details) = decode_hello(&[&HELLO_OF_0_1_12, END_OF_0_1_13].concat()).unwrap();
        assert_eq!((details.version, &*details.release), (Some(7), "0.1.13"));
        let (welcome, _) = decode_welcome(&[&WELCOME_OF_0_1_12, END_OF_0_1_13].concat()).unwrap();
        assert_eq!(welcome.unwrap().store, 2);
    }
}
