//! The client: it finds the leader, and writes exactly once.

pub(crate) mod witness;

use std::collections::BTreeMap;
use std::io;
use std::time::{Duration, Instant};

use raftbare_server::internal::frames::buffered;
use raftbare_server::internal::stream::Stream;
use tokio::io::BufReader;
use tokio::time::{sleep, timeout};

use crate::pairs::{Outcome, Write};
use crate::protocol::findings::Findings;
use crate::protocol::transport::{connect, read_frame, write_value};
use crate::protocol::witnesses::Witnesses;
use crate::protocol::{About, Answer, Hello, Request, Status};
use crate::util::failure::Failure;

/// Time for one answer, before another node is asked.
const ANSWER: Duration = Duration::from_secs(2);
/// A node closes connections that are idle for longer than this.
const IDLE: Duration = Duration::from_secs(50);

#[derive(Debug)]
pub struct Client {
    peers: BTreeMap<u64, String>,
    /// Time for a request, over all attempts.
    patience: Duration,
    /// The node to ask next, and the connection to it with the time of its last answer.
    target: Option<(u64, String)>,
    stream: Option<(BufReader<Stream>, Instant)>,
    /// Number of requests that a node can have carried out.
    sent: u64,
    session: Option<u64>,
    number: u64,
}

impl Client {
    #[must_use]
    pub fn new(peers: BTreeMap<u64, String>, patience: Duration) -> Self {
        Self {
            peers,
            patience,
            target: None,
            stream: None,
            sent: 0,
            session: None,
            number: 0,
        }
    }

    /// Reads linearizably: whatever was written before is seen.
    pub async fn get(&mut self, key: &str) -> Result<Option<String>, Failure> {
        let key = key.to_owned();
        match self.ask(&Request::Get { key }).await? {
            Answer::Value(value) => Ok(value),
            other => Err(unexpected(&other)),
        }
    }

    /// Writes exactly once, even if the request is sent several times. After a failure it was done once or not at all.
    pub async fn write(&mut self, write: Write) -> Result<Outcome, Failure> {
        let begun = Instant::now();
        loop {
            let session = match self.session {
                Some(session) => session,
                None => self.open().await?,
            };
            self.number += 1;
            let request = Request::Write {
                session,
                number: self.number,
                write: write.clone(),
            };
            let sent = self.sent;
            match self.ask(&request).await? {
                Answer::Written(Outcome::NoSession) => self.session = None,
                Answer::Written(outcome) => return Ok(outcome),
                other => return Err(unexpected(&other)),
            }
            // The cluster has forgotten this client. If it was asked once, it has not applied the write, and can be asked again.
            if self.sent > sent + 1 || begun.elapsed() >= self.patience {
                let reason = "session expired: the write may or may not have been applied";
                return Err(Failure::failed(reason));
            }
        }
    }

    /// A session opened twice does no harm: one of them is never used.
    async fn open(&mut self) -> Result<u64, Failure> {
        match self.ask(&Request::Open).await? {
            Answer::Written(Outcome::Opened(session)) => {
                self.session = Some(session);
                self.number = 0;
                Ok(session)
            }
            other => Err(unexpected(&other)),
        }
    }

    pub async fn add_node(&mut self, id: u64, address: &str) -> Result<(), Failure> {
        let address = address.to_owned();
        self.change(&Request::AddNode { id, address }).await
    }

    pub async fn remove_node(&mut self, id: u64) -> Result<(), Failure> {
        self.change(&Request::RemoveNode { id }).await
    }

    /// Returns whether the leader counts this node as a voter or a non-voter.
    pub async fn is_member(&mut self, id: u64) -> Result<bool, Failure> {
        // Every node reports its status, so any read must find the leader first.
        self.get("leader").await?;
        match self.ask(&Request::Status).await? {
            Answer::Status(it) => Ok([it.voters, it.new_voters, it.non_voters]
                .concat()
                .contains(&id)),
            other => Err(unexpected(&other)),
        }
    }

    /// Waits until the node leads.
    pub async fn transfer_leadership(&mut self, to: u64) -> Result<(), Failure> {
        self.change(&Request::TransferLeadership { to }).await
    }

    async fn change(&mut self, request: &Request) -> Result<(), Failure> {
        match self.ask(request).await? {
            Answer::Changed => Ok(()),
            other => Err(unexpected(&other)),
        }
    }

    /// Asks the leader, whoever that is, until it answers.
    async fn ask(&mut self, request: &Request) -> Result<Answer, Failure> {
        let begun = Instant::now();
        loop {
            let problem = match self.attempt(request).await {
                Ok(Answer::NotLeader(Some(leader))) => {
                    let known = self.peers.get(&leader.id).cloned();
                    self.stream = None;
                    self.target = known.or(leader.address).map(|it| (leader.id, it));
                    format!("node {} should lead, and does not answer", leader.id)
                }
                Ok(Answer::NotLeader(None)) => {
                    self.turn_to_next();
                    "there is no leader; is a majority of the nodes running?".into()
                }
                Ok(Answer::TryAgain(reason)) => reason,
                Ok(Answer::Unknown) => "the leader was lost before it could answer".into(),
                Ok(Answer::Refused(reason)) => return Err(Failure::failed(reason)),
                Ok(answer) => return Ok(answer),
                Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
                    return Err(Failure::failed(error.to_string()));
                }
                // The answers of the servers say more, so this client does not ask the witness again.
                Err(error)
                    if witness::has_answered(&error)
                        && self.peers.len() > 1
                        && self.forget_target() =>
                {
                    continue;
                }
                Err(error) => {
                    let address = self.target.as_ref().map(|(_, address)| address.clone());
                    self.turn_to_next();
                    format!("{}: {error}", address.unwrap_or_default())
                }
            };
            if begun.elapsed() >= self.patience {
                let seconds = self.patience.as_secs();
                let message = format!("gave up after {seconds} s; last error: {problem}");
                return Err(Failure::failed(message));
            }
            sleep(Duration::from_millis(20)).await;
        }
    }

    async fn attempt(&mut self, request: &Request) -> io::Result<Answer> {
        if self.target.is_none() {
            self.turn_to_next();
        }
        let Some((_, address)) = &self.target else {
            return Err(io::Error::other("no address of a node is given"));
        };
        let mut stream = match self.stream.take() {
            Some((stream, used)) if used.elapsed() < IDLE => stream,
            _ => buffered(connect(address, &Hello::Client).await?),
        };
        self.sent += 1;
        let (answer, ..) = talk(&mut stream, request).await?;
        if matches!(answer, Answer::NotLeader(_) | Answer::TryAgain(_)) {
            self.sent -= 1;
        }
        self.stream = Some((stream, Instant::now()));
        Ok(answer)
    }

    /// Turns to the next node for good. Returns whether the last one was among the peers.
    fn forget_target(&mut self) -> bool {
        let id = self.target.as_ref().map(|it| it.0);
        let was_peer = id.and_then(|id| self.peers.remove(&id)).is_some();
        if was_peer {
            self.turn_to_next();
        }
        was_peer
    }

    /// Takes the node after the one that was asked last.
    fn turn_to_next(&mut self) {
        self.stream = None;
        let last = self.target.take().map(|(id, _)| id);
        let next = self.peers.range(last.map_or(0, |id| id + 1)..).next();
        let next = next.or_else(|| self.peers.first_key_value());
        self.target = next.map(|(&id, address)| (id, address.clone()));
    }
}

/// One request on an open connection. After an error, or if it is dropped, the connection is of no use.
async fn talk(
    stream: &mut BufReader<Stream>,
    request: &Request,
) -> io::Result<(Answer, Option<About>, Findings)> {
    let talk = async {
        write_value(stream, request).await?;
        let frame = read_frame(stream).await?;
        let invalid =
            |_| io::Error::new(io::ErrorKind::InvalidData, "a frame holds something else");
        let (answer, rest) = postcard::take_from_bytes(&frame).map_err(invalid)?;
        let (about, rest) = postcard::take_from_bytes(rest).ok().unzip();
        let findings = rest.and_then(|it| postcard::from_bytes(it).ok());
        Ok((answer, about, findings.unwrap_or_default()))
    };
    let late = |_| io::Error::new(io::ErrorKind::TimedOut, "no answer in time");
    timeout(ANSWER, talk).await.map_err(late)?
}

/// Returns the status of the node at this address.
pub async fn status(address: &str) -> io::Result<Status> {
    Ok(inspect(address).await?.0)
}

/// As [`status`], with the node's identities if its version has them.
pub(crate) async fn inspect(address: &str) -> io::Result<(Status, Option<About>)> {
    let (status, about, _) = ask_status(address).await?;
    Ok((status, about))
}

/// As [`status`], with the node's report about witnesses.
pub async fn report(address: &str) -> io::Result<(Status, Witnesses)> {
    let (status, findings) = findings(address).await?;
    Ok((status, findings.witnesses))
}

/// As [`status`], with all findings of the node.
pub async fn findings(address: &str) -> io::Result<(Status, Findings)> {
    let (status, _, findings) = ask_status(address).await?;
    Ok((status, findings))
}

/// As [`findings`], with the identity of the node's cluster, if it has one.
pub async fn survey(address: &str) -> io::Result<(Status, Option<u64>, Findings)> {
    let (status, about, findings) = ask_status(address).await?;
    Ok((status, about.and_then(|it| it.cluster), findings))
}

/// Returns whether the node at this address answers, and its cluster has the format of version 0.1.4.
pub async fn has_new_format(address: &str) -> bool {
    matches!(inspect(address).await, Ok((_, Some(about))) if about.cluster.is_some())
}

async fn ask_status(address: &str) -> io::Result<(Status, Option<About>, Findings)> {
    let mut stream = buffered(connect(address, &Hello::Client).await?);
    match talk(&mut stream, &Request::Status).await? {
        (Answer::Status(status), about, findings) => Ok((*status, about, findings)),
        (other, ..) => Err(io::Error::other(format!("unexpected: {other:?}"))),
    }
}

fn unexpected(answer: &Answer) -> Failure {
    Failure::failed(format!("the node answers something else: {answer:?}"))
}
