//! [`Status`]: what a server of [`serve`](super::serve) says at the port of its `--http`.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use serde::Deserialize;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::{ports, wait};

/// A paused server accepts a connection, and never answers.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// The parts of [`raftbare_server::Status`] that tests use.
#[derive(Debug, Clone, Deserialize)]
pub struct Status {
    pub id: u64,
    pub role: String,
    pub term: u64,
    pub applied: u64,
    pub members: Vec<Member>,
    pub problems: Vec<Problem>,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Member {
    pub id: u64,
    pub is_voter: bool,
    pub is_witness: bool,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Problem {
    pub kind: String,
    /// The node that the problem is about.
    pub node: Option<u64>,
    pub message: String,
}

impl Status {
    /// Returns the IDs of the voters. A new member is among them once its joint configuration has ended.
    pub fn voters(&self) -> Vec<u64> {
        let voters = self.members.iter().filter(|it| it.is_voter);
        voters.map(|it| it.id).collect()
    }

    /// Returns whether this server leads, and has a witness that it could use but does not need.
    fn has_idle_witness(&self) -> bool {
        let mut members = self.members.iter();
        let Some(witness) = members.find(|it| it.is_witness && it.is_voter) else {
            return false;
        };
        let mut problems = self.problems.iter();
        self.role == "leader"
            && problems.all(|it| it.node != Some(witness.id) || it.kind == "witness_storage_slow")
    }
}

/// Returns the value of `--http` for the server with this `--address`. It stays the same until this process ends.
pub fn http_address(address: &str) -> String {
    static RESERVED: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());
    let mut reserved = RESERVED.lock().unwrap();
    let entry = reserved.entry(address.to_owned());
    entry.or_insert_with(ports::address).clone()
}

/// Returns the status of the server with this `--address`, or `None` if it does not answer.
pub async fn status(address: &str) -> Option<Status> {
    let fetch = async {
        let mut stream = TcpStream::connect(http_address(address)).await.ok()?;
        // HTTP/1.0 has no chunks, and ends the body with the connection.
        let request = b"GET /status HTTP/1.0\r\n\r\n";
        stream.write_all(request).await.ok()?;
        let mut response = String::new();
        stream.read_to_string(&mut response).await.ok()?;
        serde_json::from_str(response.split_once("\r\n\r\n")?.1).ok()
    };
    timeout(ANSWER_TIMEOUT, fetch).await.ok()?
}

/// Waits until the witness of servers 1 and 2 is idle, and the follower has caught up. Returns the leader and the follower.
pub async fn until_witness_is_idle(servers: &BTreeMap<u64, String>) -> (u64, u64) {
    let mut goal = None;
    wait::until_ok("the witness is idle", async || {
        let mut seen = Vec::new();
        for (leader, follower) in [(1, 2), (2, 1)] {
            let Some(own) = status(&servers[&leader]).await else {
                continue;
            };
            if own.has_idle_witness() && own.voters().len() == 3 {
                let goal = *goal.get_or_insert(own.applied);
                let other = status(&servers[&follower]).await;
                if other.is_some_and(|it| it.term == own.term && it.applied >= goal) {
                    return Ok((leader, follower));
                }
            }
            seen.push(own);
        }
        Err(format!("{seen:#?}"))
    })
    .await
}

/// Returns whether this server must wait for the other server, because the witness is ahead of it.
pub async fn must_wait(address: &str) -> bool {
    let status = status(address).await;
    status.is_some_and(|it| it.problems.iter().any(|it| it.kind == "witness_ahead"))
}
