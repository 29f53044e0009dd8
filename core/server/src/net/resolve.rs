//! [`resolve`]: DNS resolution that tolerates slow or unreachable name servers.
//!
//! A lookup takes 5 s if the first name server is down, which is longer than a connection attempt. So each lookup runs on
//! its own thread, and later attempts use the cached result.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs as _};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use tokio::sync::watch;
use tokio::time::timeout;

use super::stream::CONNECT_TIMEOUT;

pub(super) const LOOPBACK: [IpAddr; 2] = [
    IpAddr::V4(Ipv4Addr::LOCALHOST),
    IpAddr::V6(Ipv6Addr::LOCALHOST),
];
/// How long to wait for a lookup before falling back to the cached addresses.
const REFRESH_TIMEOUT: Duration = Duration::from_millis(200);
/// How long the end of a lookup prevents the next one, even if it has failed. Links retry much more often.
const MAX_AGE: Duration = Duration::from_secs(1);
/// The cache size at which all finished lookups are evicted.
const MAX_NAMES: usize = 1_024;

type Resolved = io::Result<Vec<SocketAddr>>;

/// Resolves `HOST:PORT`. After a timeout, the lookup continues in the background for the next call.
pub(super) async fn resolve(address: &str) -> Resolved {
    static CACHE: Cache = Cache::new();
    let look_up = |address: &str| address.to_socket_addrs().map(Iterator::collect);
    CACHE.resolve(address, look_up).await
}

/// Returns whether this is `localhost` or a loopback IP address, with a port.
pub(crate) fn is_loopback(address: &str) -> bool {
    let resolved = resolve_literal(address);
    resolved.is_some_and(|all| {
        all.iter()
            .all(|address| address.ip().to_canonical().is_loopback())
    })
}

/// Resolves an IP address or `localhost`, with a port, without asking a name server.
pub(super) fn resolve_literal(address: &str) -> Option<Vec<SocketAddr>> {
    if let Ok(address) = address.parse() {
        return Some(vec![address]);
    }
    let (host, port) = address.rsplit_once(':')?;
    let port = port.parse().ok()?;
    let is_local = host.trim_end_matches('.').eq_ignore_ascii_case("localhost");
    is_local.then(|| LOOPBACK.map(|ip| SocketAddr::new(ip, port)).to_vec())
}

/// The latest lookup for each `HOST:PORT`.
struct Cache(Mutex<BTreeMap<String, watch::Sender<Entry>>>);

#[derive(Default)]
struct Entry {
    /// Whether a lookup is running. There is at most one for each name.
    is_pending: bool,
    /// When the last lookup has ended.
    ended: Option<Instant>,
    /// The result of the last successful lookup, or else the last error.
    found: Option<Resolved>,
}

impl Entry {
    fn has_addresses(&self) -> bool {
        matches!(self.found, Some(Ok(_)))
    }

    /// Returns whether the caller must start a lookup.
    fn begin(&mut self) -> bool {
        let is_due = !self.is_pending && self.ended.is_none_or(|it| it.elapsed() >= MAX_AGE);
        self.is_pending |= is_due;
        is_due
    }

    fn finish(&mut self, found: Resolved) {
        self.is_pending = false;
        self.ended = Some(Instant::now());
        if found.is_ok() || !self.has_addresses() {
            self.found = Some(found);
        }
    }
}

impl Cache {
    const fn new() -> Self {
        Self(Mutex::new(BTreeMap::new()))
    }

    async fn resolve(
        &self,
        address: &str,
        look_up: impl FnOnce(&str) -> Resolved + Send + 'static,
    ) -> Resolved {
        if let Some(found) = resolve_literal(address) {
            return Ok(found);
        }
        let name = self.entry(address);
        if name.send_if_modified(Entry::begin) {
            let (result, address) = (name.clone(), address.to_owned());
            let run = move || {
                let found = look_up(&address);
                result.send_modify(|entry| entry.finish(found));
            };
            if let Err(error) = thread::Builder::new().name("raft-dns".into()).spawn(run) {
                name.send_modify(|it| it.finish(Err(error)));
            }
        }
        let is_known = name.borrow().has_addresses();
        let limit = if is_known {
            REFRESH_TIMEOUT
        } else {
            CONNECT_TIMEOUT
        };
        let _ = timeout(limit, name.subscribe().wait_for(|it| !it.is_pending)).await;
        match &name.borrow().found {
            Some(Ok(found)) => Ok(found.clone()),
            Some(Err(error)) => Err(io::Error::new(error.kind(), error.to_string())),
            None => Err(io::Error::new(
                ErrorKind::TimedOut,
                "the host name is not resolved yet: check the name servers, or use an IP address",
            )),
        }
    }

    fn entry(&self, address: &str) -> watch::Sender<Entry> {
        // A panic cannot leave the map inconsistent.
        let mut cache = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if cache.len() >= MAX_NAMES {
            cache.retain(|_, it| it.borrow().is_pending);
        }
        cache.entry(address.to_owned()).or_default().clone()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;

    use raftbare_kit::wait::until_some;

    use super::*;

    /// A name that only the fake lookups of these tests see.
    const NAME: &str = "HOST:PORT";

    fn at(port: u16) -> Vec<SocketAddr> {
        vec![(Ipv4Addr::LOCALHOST, port).into()]
    }

    /// Resolves the name with a lookup that returns `late` only after the call has ended.
    async fn slowly(cache: &Cache, late: Resolved) -> Resolved {
        cache.entry(NAME).send_modify(|it| it.ended = None);
        let (answer, answered) = channel();
        let found = cache.resolve(NAME, move |_| answered.recv().unwrap()).await;
        answer.send(late).unwrap();
        let mut name = cache.entry(NAME).subscribe();
        name.wait_for(|it| !it.is_pending).await.unwrap();
        found
    }

    #[tokio::test]
    async fn late_answers_are_used_and_outlive_failures() {
        let cache = Cache::new();
        let error = slowly(&cache, Ok(at(1))).await.unwrap_err();
        assert!(error.to_string().contains("check the name servers"));
        let down = Err(ErrorKind::Other.into());
        assert_eq!(slowly(&cache, down).await.unwrap(), at(1));
        assert_eq!(slowly(&cache, Ok(at(2))).await.unwrap(), at(1));
        assert_eq!(slowly(&cache, Ok(at(2))).await.unwrap(), at(2));
    }

    #[tokio::test]
    async fn a_missing_name_is_looked_up_once_a_second_until_it_appears() {
        let (cache, begun) = (Cache::new(), Instant::now());
        let (count, lookups) = channel();
        for _ in 0..50 {
            let count = count.clone();
            let missing = move |_: &str| {
                count.send(()).unwrap();
                Err(ErrorKind::NotFound.into())
            };
            cache.resolve(NAME, missing).await.unwrap_err();
        }
        assert!(lookups.try_iter().count() as u64 <= 1 + begun.elapsed().as_secs());
        let appears = async || cache.resolve(NAME, |_| Ok(at(1))).await.ok();
        assert_eq!(until_some("the name resolves", appears).await, at(1));
    }

    #[tokio::test]
    async fn localhost_and_ip_addresses_need_no_name_server() {
        for address in ["localhost:1", "LocalHost.:1", "127.0.0.1:1"] {
            let down = |_: &str| Err(ErrorKind::Other.into());
            let found = Cache::new().resolve(address, down).await;
            assert_eq!(found.unwrap()[..1], at(1));
        }
    }
}
