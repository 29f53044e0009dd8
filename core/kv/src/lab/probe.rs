//! [`Report`]: what a node says at the port of its `--http`, and the record of a witness.

use std::time::Duration;

use raftbare_server::internal::witness::record_at;
use serde::Deserialize;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// A paused node accepts a connection, and never answers.
const TIMEOUT: Duration = Duration::from_secs(1);

/// The parts of `/status` that the lab shows, and `/metrics`.
#[derive(Debug, Clone, Default, Deserialize)]
pub(crate) struct Report {
    /// 0 while the node has no store.
    pub(crate) id: u64,
    pub(crate) role: String,
    pub(crate) term: u64,
    pub(crate) applied: u64,
    pub(crate) members: Vec<Member>,
    pub(crate) problems: Vec<Problem>,
    pub(crate) leader_changes: Vec<String>,
    #[serde(skip)]
    pub(crate) metrics: String,
}

#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Member {
    pub(crate) is_witness: bool,
}

#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Problem {
    pub(crate) kind: String,
    /// The node that the problem is about.
    pub(crate) node: Option<u64>,
    pub(crate) message: String,
}

impl Report {
    /// Returns `None` if no node answers at this address.
    pub(crate) async fn fetch(address: &str) -> Option<Self> {
        let both = async { tokio::join!(get(address, "/status"), get(address, "/metrics")) };
        let (status, metrics) = timeout(TIMEOUT, both).await.ok()?;
        Some(Self {
            metrics: metrics?,
            ..serde_json::from_str(&status?).ok()?
        })
    }

    pub(crate) fn leads(&self) -> bool {
        self.role == "leader"
    }

    pub(crate) fn commit_index(&self) -> u64 {
        self.metric("commit_index") as u64
    }

    pub(crate) fn snapshot_index(&self) -> u64 {
        self.metric("snapshot_index") as u64
    }

    /// Returns the value of a metric without labels. A node without a store lacks most of them, which count as 0.
    pub(crate) fn metric(&self, name: &str) -> f64 {
        let prefix = format!("raftbare_{name} ");
        let value = self
            .metrics
            .lines()
            .find_map(|line| line.strip_prefix(&prefix));
        value.and_then(|text| text.parse().ok()).unwrap_or(0.0)
    }
}

/// Returns the body of a response. HTTP/1.0 has no chunks, and ends the body with the connection.
async fn get(address: &str, path: &str) -> Option<String> {
    let mut stream = TcpStream::connect(address).await.ok()?;
    let request = format!("GET {path} HTTP/1.0\r\n\r\n");
    stream.write_all(request.as_bytes()).await.ok()?;
    let mut response = String::new();
    stream.read_to_string(&mut response).await.ok()?;
    Some(response.split_once("\r\n\r\n")?.1.to_owned())
}

/// What a witness has stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WitnessRecord {
    /// The witness is not a member of any cluster.
    Nothing,
    /// The witness's term, and the index of the single log position that it stores.
    Position { term: u64, index: u64 },
}

impl WitnessRecord {
    /// Returns `None` if no witness answers at this address.
    pub(crate) async fn fetch(address: &str) -> Option<Self> {
        let record = timeout(TIMEOUT, record_at(address)).await.ok()?.ok()?;
        Some(match record.filter(|record| !record.has_left) {
            Some(record) => Self::Position {
                term: record.term,
                index: record.last.1,
            },
            None => Self::Nothing,
        })
    }
}
