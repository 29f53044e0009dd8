//! The admin protocol: one request for each connection, in frames of JSON.
//!
//! The node speaks first, with a [`Reply`] of [`NodeInfo`]. It then reads a [`Request`], and sends another `Reply`. Both ends
//! ignore fields that they do not know.

use std::io;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;

use crate::net::frames::{read_frame, write_frame};
use crate::net::handshake::{Details, Hello, PeerInfo, dial};
use crate::net::stream::Stream;
use crate::net::tls::Tls;

const MAX_MESSAGE: usize = 4 << 20;
/// How long each end waits for the first message of the other.
pub(crate) const FIRST_MESSAGE: Duration = Duration::from_secs(5);
/// The longest that a node tries a linearizable read before it reports its state, whatever its election timeout.
pub(crate) const MAX_READ_TIMEOUT: Duration = Duration::from_secs(10);
/// How long to wait for that report. The asking side does not know the node's election timeout.
pub(crate) const REPORT_TIMEOUT: Duration = MAX_READ_TIMEOUT.saturating_add(Duration::from_secs(2));
/// A resync copies the whole state twice.
pub(crate) const RESYNC_TIMEOUT: Duration = Duration::from_secs(6 * 60 * 60);

/// A result. The error is a message for the operator.
pub(crate) type Reply<T> = Result<T, String>;

/// The node that answers.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct NodeInfo {
    /// 0 if the node has no node ID yet.
    pub(crate) id: u64,
    pub(crate) service: String,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
#[serde(tag = "command", rename_all = "snake_case")]
pub(crate) enum Request {
    /// Returns a [`MemberReport`] for each member.
    Cluster,
    /// Returns the [`NodeReport`] of this node.
    Node,
    /// Returns an [`Observation`](crate::doctor::Observation) of this node, and of each server that it can find.
    Observe,
    /// Returns the [`View`](crate::doctor::View) of this node.
    View,
    /// A follower forwards this to its leader, unless it was forwarded before.
    Transfer {
        to: u64,
        is_forwarded: bool,
    },
    Remove {
        id: u64,
    },
    /// At a node without a store: lets it bootstrap a cluster, for as long as the connection stays open. Any other node than the
    /// first peer returns the address of that peer.
    Init,
    /// Returns the finalized version.
    FinalizeUpgrade,
    /// Returns the file with the old state of node `id`, unless that node keeps its state.
    Resync {
        id: u64,
        from: Option<u64>,
    },
    /// Returns a [`BackupHeader`], followed by the backup.
    Backup,
    /// Returns the log index of the snapshot.
    TakeSnapshot,
    /// Returns a [`ResultsHeader`], followed by a state.
    Results,
    /// Returns a description of the command. Changes nothing unless `is_confirmed`.
    Skip {
        index: u64,
        is_confirmed: bool,
    },
    /// From a member that is about to skip a long command. Returns `true` if this process will never complete the command,
    /// and `false` if the node is already past it.
    Interrupt {
        index: u64,
    },
}

/// What a node says about itself.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct NodeReport {
    pub(crate) state: State,
    /// Why the node is unreachable.
    pub(crate) error: Option<String>,
    /// The node's [`Status`](crate::Status), with the fields of the node's version.
    pub(crate) status: Option<serde_json::Value>,
}

impl NodeReport {
    pub(crate) const OK: Self = Self {
        state: State::Ok,
        error: None,
        status: None,
    };
}

/// A member, as another node finds it. This is also the output of `status --json`.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct MemberReport {
    pub(crate) id: u64,
    pub(crate) address: String,
    pub(crate) is_voter: bool,
    pub(crate) is_witness: bool,
    #[serde(flatten)]
    pub(crate) node: NodeReport,
}

impl MemberReport {
    /// The report of a node that is not a member yet.
    pub(crate) fn unlisted(id: u64, address: String, node: NodeReport) -> Self {
        Self {
            id,
            address,
            is_voter: false,
            is_witness: false,
            node,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum State {
    /// A server has just completed a linearizable read. A witness answers its pings.
    Ok,
    /// The server runs, but could not complete a linearizable read.
    NotServing,
    Unreachable,
}

/// Announces a backup. The bytes of a backup file follow in frames, and end with an empty frame. A database follows in the
/// format of a state transfer.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct BackupHeader {
    /// The length of the backup file. `None` for a database.
    pub(crate) len: Option<u64>,
    /// Whether the node may have started without its volume, so that its state may be the wrong one.
    pub(crate) may_lack_volume: bool,
    /// Whether the node has diverged from the majority.
    pub(crate) has_diverged: bool,
    /// Whether the node's database has a corrupt page, which the check of a copy can miss.
    #[serde(default)] // A node of 0.1.13 does not send it.
    pub(crate) is_corrupt: bool,
}

/// Announces what a node has computed from its log, for the replay check of another binary. The state follows as a backup does.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ResultsHeader {
    /// The content of the file `replay-check-ID`.
    pub(crate) record: Vec<u8>,
    /// The length of the state.
    pub(crate) len: u64,
}

pub(crate) async fn send(
    to: &mut (impl AsyncWrite + Unpin),
    message: &impl Serialize,
) -> io::Result<()> {
    write_frame(to, &serde_json::to_vec(message)?, MAX_MESSAGE).await
}

pub(crate) async fn receive<T: DeserializeOwned>(
    from: &mut (impl AsyncRead + Unpin),
) -> io::Result<T> {
    let frame = read_frame(from, MAX_MESSAGE).await?;
    serde_json::from_slice(&frame).map_err(|error| {
        io::Error::new(
            io::ErrorKind::Unsupported,
            format!("cannot read the admin message ({error}): use the same version of raftbare at both ends"),
        )
    })
}

/// The receiving side: introduces the node, and reads the request.
pub(crate) async fn accept(stream: &mut Stream, info: NodeInfo) -> io::Result<Request> {
    send(stream, &Reply::Ok(info)).await?;
    let request = timeout(FIRST_MESSAGE, receive(stream)).await?;
    if let Err(error) = &request {
        refuse(stream, error.to_string()).await?;
    }
    request
}

pub(crate) async fn refuse(stream: &mut Stream, reason: String) -> io::Result<()> {
    send(stream, &Reply::<()>::Err(reason)).await
}

/// Opens an admin connection at the port of a node. `member` identifies the caller, if it is a member of that cluster.
pub(crate) async fn connect(
    address: &str,
    member: Option<PeerInfo>,
    tls: Option<&Tls>,
) -> io::Result<Stream> {
    match dial(address, &Hello::Admin(member), &Details::default(), tls).await? {
        (stream, Ok(_), _) => Ok(stream),
        (_, Err(refusal), _) => Err(io::Error::other(refusal.to_string())),
    }
}

/// The sending side of a connection.
#[derive(Debug)]
pub(crate) struct Session {
    pub(crate) stream: Stream,
    #[cfg_attr(not(feature = "ctl"), allow(dead_code, reason = "only tools read it"))]
    pub(crate) node: NodeInfo,
}

impl Session {
    pub(crate) async fn begin(mut stream: Stream) -> Reply<Self> {
        let node = read_reply(&mut stream, FIRST_MESSAGE).await?;
        Ok(Self { stream, node })
    }

    /// Sends the request of this connection, and waits up to `patience` for the reply.
    pub(crate) async fn request<T: DeserializeOwned>(
        &mut self,
        request: Request,
        patience: Duration,
    ) -> Reply<T> {
        let sent = send(&mut self.stream, &request).await;
        sent.map_err(|error| format!("cannot send the request: {error}"))?;
        read_reply(&mut self.stream, patience).await
    }
}

async fn read_reply<T: DeserializeOwned>(stream: &mut Stream, patience: Duration) -> Reply<T> {
    match timeout(patience, receive(stream)).await {
        Ok(Ok(reply)) => reply,
        Ok(Err(error)) if error.kind() == io::ErrorKind::Unsupported => Err(error.to_string()),
        Ok(Err(error)) => Err(format!(
            "the node has closed the connection ({error}): see its log, and check the result with `status`"
        )),
        Err(_) => Err(format!(
            "the node has not answered for {} s: check whether its process is paused or overloaded, or use another node",
            patience.as_secs()
        )),
    }
}
