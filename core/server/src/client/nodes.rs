//! [`Nodes`]: asks one node after the other, until one answers.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::sync::Mutex;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};
use tracing::warn;

use super::connection::Connection;
use crate::Error;
use crate::net::tls::Tls;
use crate::protocol::{Members, Request, Response, WATCH};
use crate::util::lock::lock;

/// How long a node may be silent before another one is asked. Each silence in a call adds as much.
const PATIENCE: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(50);

/// The nodes that a client was given, and the members that these have named.
#[derive(Debug)]
pub(super) struct Nodes {
    pub(super) given: Vec<String>,
    service: &'static str,
    tls: Option<Tls>,
    known: Mutex<Known>,
}

#[derive(Debug, Default)]
struct Known {
    members: Members,
    /// The address that is asked next.
    present: String,
    /// Connections to that address that nobody uses now.
    idle: Vec<Connection>,
}

impl Nodes {
    /// Waits until one of the nodes answers.
    pub(super) async fn connect(
        given: Vec<String>,
        service: &'static str,
        tls: Option<Tls>,
        limit: Duration,
    ) -> Result<Self, Error> {
        let present = given.first().cloned();
        let present =
            present.ok_or_else(|| Error::Invalid("no address of a node is given".into()))?;
        let known = Mutex::new(Known {
            present,
            ..Known::default()
        });
        let this = Self {
            given,
            service,
            tls,
            known,
        };
        let (begun, mut failures) = (Instant::now(), Failures::default());
        while begun.elapsed() < limit {
            let address = lock(&this.known).present.clone();
            match this.open(&address).await {
                Ok(connection) => {
                    this.keep(&address, connection);
                    return Ok(this);
                }
                Err(error) => this.leave(address, error, &mut failures),
            }
            if let Some(refusal) = failures.refusal(&this.given) {
                return Err(Error::Invalid(format!("cannot connect to {refusal}")));
            }
            sleep(PAUSE).await;
        }
        Err(failures.into_error(&this.given))
    }

    /// Returns a reply, and the incarnation of the node that gave it. `question` gets the incarnation of the node that is asked.
    pub(super) async fn ask(
        &self,
        limit: Duration,
        mut question: impl FnMut(u64) -> Request,
    ) -> Result<(Response, u64), Error> {
        let (mut begun, mut failures) = (Instant::now(), Failures::default());
        while begun.elapsed() < limit {
            let address = lock(&self.known).present.clone();
            let patience = failures.patience(&address);
            let attempt = async {
                let left = || limit.saturating_sub(begun.elapsed());
                let mut connection = timeout(left(), self.take(&address)).await??;
                let question = question(connection.incarnation);
                let answer = if question.is_watch() {
                    // The first wait for a change is no failure, so its time does not count.
                    let asked = Instant::now();
                    let answer = connection.ask(&question, WATCH + patience).await;
                    if failures.0.is_empty() {
                        begun += asked.elapsed();
                    }
                    answer
                } else {
                    timeout(left(), connection.ask(&question, patience)).await?
                };
                let ((reply, members), incarnation) = (answer?, connection.incarnation);
                self.keep(&address, connection);
                self.learn(members.unwrap_or_default());
                Ok((reply, incarnation))
            };
            let error = match attempt.await {
                Ok((Response::Invalid(reason), _)) => return Err(Error::Invalid(reason)),
                Ok((Response::Failed, _)) => io::Error::other("the node cannot answer now"),
                Ok((Response::Excluded(reason), _)) => {
                    io::Error::new(ErrorKind::InvalidData, reason)
                }
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            self.leave(address, error, &mut failures);
            sleep(PAUSE).await;
        }
        Err(failures.into_error(&self.given))
    }

    /// Sends a last question, if that is possible without waiting.
    pub(super) fn tell(&self, question: &Request) {
        if let Some(connection) = lock(&self.known).idle.pop() {
            connection.tell(question);
        }
    }

    /// Returns an idle connection, or a new one.
    async fn take(&self, address: &str) -> io::Result<Connection> {
        let idle = || {
            let mut known = lock(&self.known);
            (known.present == address).then(|| known.idle.pop())?
        };
        while let Some(mut connection) = idle() {
            if !connection.is_closed() {
                return Ok(connection);
            }
        }
        self.open(address).await
    }

    async fn open(&self, address: &str) -> io::Result<Connection> {
        let (connection, members) =
            Connection::open(address, self.service, self.tls.as_ref()).await?;
        // From here, the address of a member can lead to another machine: think of `localhost` behind a tunnel.
        let is_given = self.given.iter().any(|it| it == address);
        if !is_given && members.cluster != lock(&self.known).members.cluster {
            return Err(io::Error::other(
                "the node there is not known to be of this cluster",
            ));
        }
        self.learn(members);
        Ok(connection)
    }

    fn learn(&self, members: Members) {
        if members.cluster.is_some() && !members.nodes.is_empty() {
            lock(&self.known).members = members;
        }
    }

    fn keep(&self, address: &str, connection: Connection) {
        let mut known = lock(&self.known);
        if known.present == address {
            known.idle.push(connection);
        }
    }

    /// Moves on to the next address, unless another call has done so. The idle connections are likely to be dead, too.
    fn leave(&self, address: String, error: io::Error, failures: &mut Failures) {
        let mut known = lock(&self.known);
        if known.present == address {
            let mut all = Vec::new();
            for it in self.given.iter().chain(known.members.nodes.values()) {
                if !all.contains(&it) {
                    all.push(it);
                }
            }
            let next = all
                .iter()
                .position(|it| **it == address)
                .map_or(0, |place| place + 1);
            known.present = all[next % all.len()].clone();
            known.idle.clear();
        }
        failures.note(address, error);
    }
}

/// For each address that has failed in a call: the last error, and how often it was silent.
#[derive(Debug, Default)]
struct Failures(BTreeMap<String, (io::Error, u32)>);

impl Failures {
    fn note(&mut self, address: String, error: io::Error) {
        let is_silence = error.kind() == ErrorKind::TimedOut;
        let (error, silences) = match self.0.remove(&address) {
            // The end of the call cuts the last attempt short, which says less than the refusal before.
            Some((old, silences)) if is_silence && is_refusal(&old) => (old, silences),
            old => (error, old.map_or(0, |it| it.1)),
        };
        self.0
            .insert(address, (error, silences + u32::from(is_silence)));
    }

    fn patience(&self, address: &str) -> Duration {
        PATIENCE * self.0.get(address).map_or(1, |it| it.1 + 1)
    }

    /// Returns an address and its reason, if all of these have refused.
    fn refusal(&self, addresses: &[String]) -> Option<String> {
        let of = |address: &String| {
            let (error, _) = self.0.get(address).filter(|it| is_refusal(&it.0))?;
            Some(format!("{address}: {error}"))
        };
        addresses.iter().map(of).collect::<Option<Vec<_>>>()?.pop()
    }

    fn into_error(self, given: &[String]) -> Error {
        for (address, (error, _)) in &self.0 {
            warn!(address, %error, "no node has answered in time");
        }
        self.refusal(given).map_or(Error::TimedOut, Error::Excluded)
    }
}

fn is_refusal(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::InvalidData | ErrorKind::InvalidInput
    )
}
