//! [`Nodes`]: connection pooling, retries, and failover between the nodes of a cluster.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::sync::{Mutex, OnceLock};
use std::time::Duration;

use tokio::sync::SemaphorePermit;
use tokio::time::{Instant, sleep, timeout};
use tracing::warn;

use super::attempts::Attempts;
use super::connection::{Connection, Responder};
use super::pool::Pool;
use crate::Error;
use crate::net::address::{self, Address};
use crate::net::handshake::Details;
use crate::net::tls::Tls;
use crate::protocol::{Members, Request, Response};
use crate::util::lock::lock;

/// How long a node may be silent before the client fails over. Each timeout of that node within a call adds this much again.
const IDLE_TIMEOUT: Duration = Duration::from_secs(2);
/// A node without a quorum ends a long poll sooner than this.
const HEALTHY_POLL: Duration = Duration::from_secs(2);
const RETRY_DELAY: Duration = Duration::from_millis(50);
/// While all nodes are down, a round through them slows down to this.
const SLOWEST_ROUND: Duration = Duration::from_secs(1);

/// The nodes that a client can send requests to.
#[derive(Debug)]
pub(super) struct Nodes {
    /// The addresses that the application has passed to `connect`. Never empty.
    pub(super) seeds: Vec<String>,
    /// What this client says about itself in each handshake.
    details: Details,
    /// The encoded types of queries and results, from the first query on.
    pub(super) query_types: OnceLock<Vec<u8>>,
    tls: Option<Tls>,
    routing: Mutex<Routing>,
    /// All its idle connections lead to the current address, so add one only while `routing` is locked.
    pub(super) pool: Pool,
}

#[derive(Debug, Default)]
struct Routing {
    /// The latest membership that a node has reported.
    members: Members,
    /// The address that gets the next request.
    current: String,
}

impl Routing {
    /// Returns the seeds, and then the addresses of the other members.
    fn addresses<'a>(&'a self, seeds: &'a [String]) -> Vec<&'a String> {
        let mut all = Vec::new();
        for it in seeds.iter().chain(self.members.nodes.values()) {
            if !all.contains(&it) {
                all.push(it);
            }
        }
        all
    }
}

impl Nodes {
    /// Tries the seeds in turn until one accepts a connection.
    pub(super) async fn connect(
        lists: &[String],
        details: Details,
        tls: Option<Tls>,
        limit: Duration,
    ) -> Result<Self, Error> {
        let seeds = parse_seeds(lists)?;
        let routing = Mutex::new(Routing {
            current: seeds[0].clone(),
            ..Routing::default()
        });
        let this = Self {
            seeds,
            details,
            query_types: OnceLock::new(),
            tls,
            routing,
            pool: Pool::new(),
        };
        let (started, mut failures) = (Instant::now(), Failures::default());
        while started.elapsed() < limit {
            let address = lock(&this.routing).current.clone();
            match this.open(&address).await {
                Ok(connection) => {
                    this.release(&address, connection);
                    return Ok(this);
                }
                Err(error) => this.fail_over(address, error, &mut failures),
            }
            if let Some(refusal) = failures.refusal(&this.seeds) {
                return Err(Error::Invalid(format!("cannot connect to {refusal}")));
            }
            sleep(this.retry_delay(&failures, started.elapsed(), limit)).await;
        }
        Err(Error::Unreachable(failures.describe()))
    }

    /// Sends a request, with retries and failover, for at most `limit`.
    ///
    /// `request` builds the request for each attempt from the incarnation of the target node. If it returns `None`, the call
    /// times out.
    pub(super) async fn send_request<R: Into<Option<Request>>>(
        &self,
        limit: Duration,
        request: impl FnMut(u64) -> R,
    ) -> Result<Response, Error> {
        self.send_and_decode(limit, request, |response, _| Ok(response))
            .await
    }

    /// Like [`send_request`](Self::send_request), but each attempt waits for the [`Pool`]. Fails with [`Error::Busy`] if the
    /// first attempt cannot begin within `patience`.
    pub(super) async fn send_write(
        &self,
        limit: Duration,
        patience: Duration,
        request: impl FnMut(u64) -> Option<Request>,
    ) -> Result<Response, Error> {
        let begun = Instant::now();
        let permit = Pool::admit_attempt(patience).await.ok_or(Error::Busy)?;
        let left = limit.saturating_sub(begun.elapsed());
        self.send(left, Some(permit), request, |response, _| Ok(response))
            .await
    }

    /// Like [`send_request`](Self::send_request), but also fails over if `decode` fails, because another node may run
    /// another version.
    pub(super) async fn send_and_decode<T, R: Into<Option<Request>>>(
        &self,
        limit: Duration,
        request: impl FnMut(u64) -> R,
        decode: impl Fn(Response, Responder) -> Result<T, String>,
    ) -> Result<T, Error> {
        self.send(limit, None, request, decode).await
    }

    /// Runs the attempts of a call. A write brings the `permit` for its first attempt.
    async fn send<T, R: Into<Option<Request>>>(
        &self,
        limit: Duration,
        mut permit: Option<SemaphorePermit<'static>>,
        mut request: impl FnMut(u64) -> R,
        decode: impl Fn(Response, Responder) -> Result<T, String>,
    ) -> Result<T, Error> {
        let (mut started, mut failures) = (Instant::now(), Failures::default());
        let mut attempts = Attempts::default();
        let is_write = permit.is_some();
        while started.elapsed() < limit {
            if is_write && permit.is_none() {
                permit = Pool::admit_attempt(limit.saturating_sub(started.elapsed())).await;
                if permit.is_none() {
                    break;
                }
            }
            let address = lock(&self.routing).current.clone();
            let idle_timeout = failures.idle_timeout(&address);
            let attempt = async {
                let left = || limit.saturating_sub(started.elapsed());
                let mut connection = timeout(left(), self.checkout(&address, is_write)).await??;
                let node = connection.node;
                let Some(request) = request(node.incarnation).into() else {
                    return Ok(None);
                };
                attempts.on_send(&request);
                let types = self.query_types.get().map_or(&[][..], Vec::as_slice);
                let result = if request.is_watch() {
                    // A long poll is not a failure, so its time does not count against the limit, unless an attempt has failed.
                    let sent = Instant::now();
                    let result = connection.send_request(&request, types, idle_timeout).await;
                    if sent.elapsed() > HEALTHY_POLL + idle_timeout {
                        // The cluster has worked since the earlier failures.
                        (started, failures) = (Instant::now(), Failures::default());
                    } else if failures.0.is_empty() {
                        started += sent.elapsed();
                    }
                    result
                } else {
                    timeout(
                        left(),
                        connection.send_request(&request, types, idle_timeout),
                    )
                    .await?
                };
                let (response, members) = result?;
                self.release(&address, connection);
                self.update_members(members.unwrap_or_default());
                Ok(Some((response, node)))
            };
            let Some(result) = attempt.await.transpose() else {
                break;
            };
            let error = match result {
                Ok((Response::Invalid(reason), _)) => return Err(attempts.error_for(reason)),
                Ok((Response::Failed, _)) => io::Error::other("the node cannot answer now"),
                Ok((Response::Excluded(reason), _)) => {
                    attempts.on_excluded();
                    io::Error::new(ErrorKind::InvalidData, reason)
                }
                Ok((response, node)) => match decode(response, node) {
                    Ok(value) => return Ok(value),
                    Err(reason) => io::Error::new(ErrorKind::Unsupported, reason),
                },
                Err(error) => error,
            };
            permit = None;
            self.fail_over(address, error, &mut failures);
            if let Some(mismatch) = failures.version_mismatch()
                && failures.rules_out(&lock(&self.routing).addresses(&self.seeds))
            {
                return Err(mismatch);
            }
            sleep(self.retry_delay(&failures, started.elapsed(), limit)).await;
        }
        Err(failures.into_error(&self.seeds))
    }

    /// Returns the pause before the next attempt of a call. It grows only while all nodes are down, so it delays no failover.
    fn retry_delay(&self, failures: &Failures, elapsed: Duration, limit: Duration) -> Duration {
        let routing = lock(&self.routing);
        let addresses = routing.addresses(&self.seeds);
        if !failures.rules_out(&addresses) {
            return RETRY_DELAY;
        }
        let longest = SLOWEST_ROUND / u32::try_from(addresses.len()).unwrap_or(u32::MAX);
        // The pauses shrink again, so that the call finds a node that returns shortly before the deadline.
        let left = limit.saturating_sub(elapsed);
        elapsed.min(longest).min(left / 2).max(RETRY_DELAY)
    }

    /// Sends a final request without waiting for a response, if there is an idle connection.
    pub(super) fn send_oneway(&self, request: &Request) {
        if let Some(connection) = self.pool.take() {
            connection.send_oneway(request);
        }
    }

    /// Returns an idle connection, or a new one.
    async fn checkout(&self, address: &str, is_write: bool) -> io::Result<Connection> {
        let idle = || {
            let routing = lock(&self.routing);
            (routing.current == address).then(|| self.pool.take())?
        };
        while let Some(mut connection) = idle() {
            if !connection.is_closed() {
                return Ok(connection);
            }
        }
        if is_write {
            Pool::make_room();
        }
        self.open(address).await
    }

    async fn open(&self, address: &str) -> io::Result<Connection> {
        let (connection, members) =
            Connection::open(address, &self.details, self.tls.as_ref()).await?;
        // Seen from the client, a member's address can lead to another machine, such as `localhost` behind a tunnel.
        let is_seed = self.seeds.iter().any(|it| it == address);
        if !is_seed && members.cluster != lock(&self.routing).members.cluster {
            return Err(io::Error::other(
                "the node at this address is not known to belong to this cluster",
            ));
        }
        self.update_members(members);
        Ok(connection)
    }

    fn update_members(&self, members: Members) {
        if members.cluster.is_some() && !members.nodes.is_empty() {
            lock(&self.routing).members = members;
        }
    }

    /// Returns a connection to the pool, unless the client has failed over meanwhile.
    fn release(&self, address: &str, connection: Connection) {
        let routing = lock(&self.routing);
        if routing.current == address {
            self.pool.put(connection);
        }
    }

    /// Switches to the next address, unless a concurrent call has done so. Drops the idle connections, which are likely dead
    /// too.
    fn fail_over(&self, address: String, error: io::Error, failures: &mut Failures) {
        let mut routing = lock(&self.routing);
        if routing.current == address {
            let all = routing.addresses(&self.seeds);
            let next = all
                .iter()
                .position(|it| **it == address)
                .map_or(0, |position| position + 1);
            routing.current = all[next % all.len()].clone();
            self.pool.clear();
        }
        failures.record(address, error);
    }
}

/// Returns the valid addresses in these lists, of which there is at least one. One is enough to connect.
fn parse_seeds(lists: &[String]) -> Result<Vec<String>, Error> {
    let mut seeds = Vec::new();
    let mut mistake = None;
    for word in address::split(lists) {
        match Address::clean(word) {
            Ok(seed) => seeds.push(seed),
            Err(text) => mistake = mistake.or(Some(text)),
        }
    }
    if seeds.is_empty() {
        let text = mistake.unwrap_or_else(|| "no address of a node is given".into());
        return Err(Error::Invalid(text));
    }
    if let Some(reason) = mistake {
        warn!(reason, "ignoring an invalid address");
    }
    Ok(seeds)
}

/// For each address that has failed during one call: the last error, and the number of timeouts.
#[derive(Debug, Default)]
struct Failures(BTreeMap<String, (io::Error, u32)>);

impl Failures {
    fn record(&mut self, address: String, error: io::Error) {
        let is_timeout = error.kind() == ErrorKind::TimedOut;
        let (error, timeouts) = match self.0.remove(&address) {
            // The call's deadline interrupts the last attempt. That timeout says less than the earlier refusal.
            Some((old, timeouts)) if is_timeout && is_refusal(&old) => (old, timeouts),
            old => (error, old.map_or(0, |(_, timeouts)| timeouts)),
        };
        self.0
            .insert(address, (error, timeouts + u32::from(is_timeout)));
    }

    fn idle_timeout(&self, address: &str) -> Duration {
        IDLE_TIMEOUT * self.0.get(address).map_or(1, |(_, timeouts)| timeouts + 1)
    }

    /// Returns whether all of `addresses` have failed, and none is merely slow or busy.
    fn rules_out(&self, addresses: &[&String]) -> bool {
        let is_lasting =
            |error: &io::Error| !matches!(error.kind(), ErrorKind::TimedOut | ErrorKind::Other);
        addresses.iter().all(|address| {
            self.0
                .get(*address)
                .is_some_and(|(error, _)| is_lasting(error))
        })
    }

    /// Returns the error of a node whose version does not fit the request, if there is such a node.
    fn version_mismatch(&self) -> Option<Error> {
        let mut errors = self.0.values().map(|(error, _)| error);
        let error = errors.find(|it| it.kind() == ErrorKind::Unsupported)?;
        Some(Error::Invalid(error.to_string()))
    }

    /// If all of `addresses` have refused this client, returns the last address with its reason.
    fn refusal(&self, addresses: &[String]) -> Option<String> {
        let of = |address: &String| {
            let (error, _) = self.0.get(address).filter(|(error, _)| is_refusal(error))?;
            Some(format!("{address}: {error}"))
        };
        addresses.iter().map(of).collect::<Option<Vec<_>>>()?.pop()
    }

    /// Lists each address with its last error.
    fn describe(&self) -> String {
        let all = self.0.iter();
        Vec::from_iter(all.map(|(address, (error, _))| format!("{address}: {error}"))).join("; ")
    }

    fn into_error(self, seeds: &[String]) -> Error {
        for (address, (error, _)) in &self.0 {
            warn!(address, %error, "no node has answered in time");
        }
        let refusal = self.refusal(seeds).map(Error::Excluded);
        refusal
            .or_else(|| self.version_mismatch())
            .unwrap_or(Error::TimedOut)
    }
}

fn is_refusal(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::InvalidData | ErrorKind::InvalidInput
    )
}
