//! The client. It follows redirects to the leader, and retries writes in a session so that each is applied at most once.
//!
//! May import `protocol`, `pairs` and `util`.

pub(crate) mod witness;

use std::collections::BTreeMap;
use std::io;
use std::time::{Duration, Instant};

use raftbare_server::FaultTolerance;
use raftbare_server::internal::frames::buffered;
use raftbare_server::internal::stream::Stream;
use tokio::io::BufReader;
use tokio::time::{sleep, timeout};

use crate::pairs::{Outcome, Write};
use crate::protocol::findings::Findings;
use crate::protocol::transport::{connect, read_frame, write_value};
use crate::protocol::witnesses::Witnesses;
use crate::protocol::{Answer, Hello, NodeIdentity, Request, Status};
use crate::util::failure::Failure;

/// How long to wait for one response before trying another node.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
/// An idle connection is not reused after this time, because the node is about to close it.
const IDLE_TIMEOUT: Duration = Duration::from_secs(50);

/// A client of one cluster. It has one request in flight at a time.
#[derive(Debug)]
pub struct Client {
    peers: BTreeMap<u64, String>,
    /// The time limit of a request, including all retries.
    request_timeout: Duration,
    /// The ID and the address of the node that gets the next request.
    target: Option<(u64, String)>,
    /// The open connection to `target`, and the time of its last response.
    stream: Option<(BufReader<Stream>, Instant)>,
    /// The number of attempts that a node may have executed. Redirects and [`Answer::TryAgain`] do not count.
    sent: u64,
    /// The session ID. The first write opens the session.
    session: Option<u64>,
    /// The sequence number of the session's latest write.
    seq: u64,
}

impl Client {
    /// Creates a client that gives up on a request after `request_timeout`. It connects on first use.
    #[must_use]
    pub fn new(peers: BTreeMap<u64, String>, request_timeout: Duration) -> Self {
        Self {
            peers,
            request_timeout,
            target: None,
            stream: None,
            sent: 0,
            session: None,
            seq: 0,
        }
    }

    /// Performs a linearizable read: it observes every write that completed before the call.
    pub async fn get(&mut self, key: &str) -> Result<Option<String>, Failure> {
        let key = key.to_owned();
        match self.call(&Request::Get { key }).await? {
            Answer::Value(value) => Ok(value),
            other => Err(unexpected(&other)),
        }
    }

    /// Applies a write exactly once, even if the request is retried. After an error, the write was applied once or not at
    /// all.
    pub async fn write(&mut self, write: Write) -> Result<Outcome, Failure> {
        let started = Instant::now();
        loop {
            let session = match self.session {
                Some(session) => session,
                None => self.open().await?,
            };
            self.seq += 1;
            let request = Request::Write {
                session,
                number: self.seq,
                write: write.clone(),
            };
            let sent = self.sent;
            match self.call(&request).await? {
                Answer::Written(Outcome::NoSession) => self.session = None,
                Answer::Written(outcome) => return Ok(outcome),
                other => return Err(unexpected(&other)),
            }
            // The session has expired. If there was only one attempt, the write was not applied, and a new session can retry
            // it.
            if self.sent > sent + 1 || started.elapsed() >= self.request_timeout {
                let reason = "session expired: the write may or may not have been applied";
                return Err(Failure::failed(reason));
            }
        }
    }

    /// Opens a session. A retry may open a second session, which is harmless because it is never used.
    async fn open(&mut self) -> Result<u64, Failure> {
        match self.call(&Request::Open).await? {
            Answer::Written(Outcome::Opened(session)) => {
                self.session = Some(session);
                self.seq = 0;
                Ok(session)
            }
            other => Err(unexpected(&other)),
        }
    }

    /// Adds a running node to the cluster, and waits until it is a voter.
    pub async fn add_node(&mut self, id: u64, address: &str) -> Result<(), Failure> {
        let address = address.to_owned();
        self.change(&Request::AddNode { id, address }).await
    }

    /// Removes a node, and waits until the change is committed. Succeeds if the node is not a member.
    pub async fn remove_node(&mut self, id: u64) -> Result<(), Failure> {
        self.change(&Request::RemoveNode { id }).await
    }

    /// Returns whether the leader's configuration has node `id` as a voter or a learner.
    pub async fn is_member(&mut self, id: u64) -> Result<bool, Failure> {
        // Any node would respond to a status request, so a read locates the leader first.
        self.get("leader").await?;
        match self.call(&Request::Status).await? {
            Answer::Status(it) => Ok([it.voters, it.new_voters, it.non_voters]
                .concat()
                .contains(&id)),
            other => Err(unexpected(&other)),
        }
    }

    /// Transfers leadership, and waits until node `to` is the leader.
    pub async fn transfer_leadership(&mut self, to: u64) -> Result<(), Failure> {
        self.change(&Request::TransferLeadership { to }).await
    }

    async fn change(&mut self, request: &Request) -> Result<(), Failure> {
        match self.call(request).await? {
            Answer::Changed => Ok(()),
            other => Err(unexpected(&other)),
        }
    }

    /// Sends a request to the current leader, and retries until it responds or the request times out.
    async fn call(&mut self, request: &Request) -> Result<Answer, Failure> {
        let started = Instant::now();
        let mut last_problem = String::new();
        let mut has_response = false;
        let sent = self.sent;
        let is_change = !matches!(
            request,
            Request::Open | Request::Get { .. } | Request::Status
        );
        loop {
            let result = self.attempt(request).await;
            // What a running node says explains more than the silence of another.
            let is_telling = result.is_ok() || !has_response;
            has_response |= result.is_ok();
            let problem = match result {
                Ok(Answer::NotLeader(Some(leader))) => {
                    let known = self.peers.get(&leader.id).cloned();
                    self.stream = None;
                    self.target = known.or(leader.address).map(|it| (leader.id, it));
                    format!(
                        "node {} is reported as the leader, but does not answer",
                        leader.id
                    )
                }
                Ok(Answer::NotLeader(None)) => {
                    self.advance_target();
                    "there is no leader; is a majority of the nodes running?".into()
                }
                Ok(Answer::TryAgain(reason)) => reason,
                Ok(Answer::Unknown) => "the leader was lost before it could answer".into(),
                Ok(Answer::Refused(reason)) if is_change && self.sent > sent + 1 => {
                    return Err(Failure::failed(format!(
                        "an earlier attempt got no answer, and may or may not have been applied; the retry was refused: {reason}"
                    )));
                }
                Ok(Answer::Refused(reason)) => return Err(Failure::failed(reason)),
                Ok(response) => return Ok(response),
                Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
                    return Err(Failure::failed(error.to_string()));
                }
                // The servers' errors are more useful than the witness's, so stop trying the witness.
                Err(error)
                    if witness::has_answered(&error)
                        && self.peers.len() > 1
                        && self.remove_target() =>
                {
                    continue;
                }
                Err(error) => {
                    let address = self.target.as_ref().map(|(_, address)| address.clone());
                    self.advance_target();
                    format!("{}: {error}", address.unwrap_or_default())
                }
            };
            if is_telling {
                last_problem = problem;
            }
            if started.elapsed() >= self.request_timeout {
                let seconds = self.request_timeout.as_secs();
                let message = format!("gave up after {seconds} s; last error: {last_problem}");
                return Err(Failure::failed(message));
            }
            sleep(Duration::from_millis(20)).await;
        }
    }

    async fn attempt(&mut self, request: &Request) -> io::Result<Answer> {
        if self.target.is_none() {
            self.advance_target();
        }
        let Some((_, address)) = &self.target else {
            return Err(io::Error::other("the client has no node addresses"));
        };
        let mut stream = match self.stream.take() {
            Some((stream, used)) if used.elapsed() < IDLE_TIMEOUT => stream,
            _ => buffered(connect(address, &Hello::Client).await?),
        };
        self.sent += 1;
        let (response, ..) = round_trip(&mut stream, request).await?;
        if matches!(response, Answer::NotLeader(_) | Answer::TryAgain(_)) {
            self.sent -= 1;
        }
        self.stream = Some((stream, Instant::now()));
        Ok(response)
    }

    /// Removes the target from `peers`, and moves to the next node. Returns whether the target was in `peers`.
    fn remove_target(&mut self) -> bool {
        let id = self.target.as_ref().map(|it| it.0);
        let was_peer = id.and_then(|id| self.peers.remove(&id)).is_some();
        if was_peer {
            self.advance_target();
        }
        was_peer
    }

    /// Closes the connection, and targets the next node in round-robin order.
    fn advance_target(&mut self) {
        self.stream = None;
        let last = self.target.take().map(|(id, _)| id);
        let next = self.peers.range(last.map_or(0, |id| id + 1)..).next();
        let next = next.or_else(|| self.peers.first_key_value());
        self.target = next.map(|(&id, address)| (id, address.clone()));
    }
}

/// The end of a status response.
type Diagnostics = (Findings, Option<FaultTolerance>);

/// Sends a request and reads its response. After an error or a cancellation, the connection is unusable.
async fn round_trip(
    stream: &mut BufReader<Stream>,
    request: &Request,
) -> io::Result<(Answer, Option<NodeIdentity>, Diagnostics)> {
    let round_trip = async {
        write_value(stream, request).await?;
        let frame = read_frame(stream).await?;
        let invalid = |_| io::Error::new(io::ErrorKind::InvalidData, "cannot decode the response");
        let (response, rest) = postcard::take_from_bytes(&frame).map_err(invalid)?;
        let (info, rest) = postcard::take_from_bytes(rest).ok().unzip();
        let (findings, rest) = rest
            .and_then(|it| postcard::take_from_bytes(it).ok())
            .unzip();
        let tolerance = rest.and_then(|it| postcard::from_bytes(it).ok());
        Ok((response, info, (findings.unwrap_or_default(), tolerance)))
    };
    let late = |_| io::Error::new(io::ErrorKind::TimedOut, "no answer in time");
    timeout(RESPONSE_TIMEOUT, round_trip).await.map_err(late)?
}

/// Returns the status of the node at this address.
pub async fn status(address: &str) -> io::Result<Status> {
    Ok(inspect(address).await?.0)
}

/// As [`status`], with the node's identities.
pub(crate) async fn inspect(address: &str) -> io::Result<(Status, NodeIdentity)> {
    let (status, info, _) = fetch_status(address).await?;
    Ok((status, info))
}

/// As [`status`], with the node's report about witnesses.
pub async fn report(address: &str) -> io::Result<(Status, Witnesses)> {
    let (status, findings) = findings(address).await?;
    Ok((status, findings.witnesses))
}

/// As [`status`], with the node's diagnostics.
pub async fn findings(address: &str) -> io::Result<(Status, Findings)> {
    let (status, _, (findings, _)) = fetch_status(address).await?;
    Ok((status, findings))
}

/// As [`findings`], with the cluster ID and the fault tolerance, if the node has them.
pub async fn survey(
    address: &str,
) -> io::Result<(Status, Option<u64>, Findings, Option<FaultTolerance>)> {
    let (status, info, (findings, tolerance)) = fetch_status(address).await?;
    Ok((status, info.cluster_id, findings, tolerance))
}

/// Returns whether the node at `address` responds, and knows the ID of its cluster.
pub async fn has_cluster_id(address: &str) -> bool {
    matches!(inspect(address).await, Ok((_, info)) if info.cluster_id.is_some())
}

async fn fetch_status(address: &str) -> io::Result<(Status, NodeIdentity, Diagnostics)> {
    let mut stream = buffered(connect(address, &Hello::Client).await?);
    match round_trip(&mut stream, &Request::Status).await? {
        (Answer::Status(status), Some(info), findings) => Ok((*status, info, findings)),
        (other, ..) => Err(io::Error::other(format!("unexpected response: {other:?}"))),
    }
}

fn unexpected(response: &Answer) -> Failure {
    Failure::failed(format!("unexpected response: {response:?}"))
}
