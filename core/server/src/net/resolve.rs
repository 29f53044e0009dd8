//! [`resolve`]: finds the IP addresses of a node, even if name servers are slow or down.
//!
//! A look-up takes 5 s if the first name server is down, which is longer than an attempt to connect. So a look-up has a
//! thread of its own, and later attempts use its result.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs as _};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use std::{mem, thread};

use tokio::sync::watch;
use tokio::time::timeout;

use super::stream::PATIENCE;

pub(super) const LOOPBACK: [IpAddr; 2] = [
    IpAddr::V4(Ipv4Addr::LOCALHOST),
    IpAddr::V6(Ipv6Addr::LOCALHOST),
];
/// Time to wait for a look-up before the addresses of an earlier one are used.
const FRESH: Duration = Duration::from_millis(200);
/// Number of names at which finished look-ups are forgotten.
const MAX_NAMES: usize = 1_024;

type Found = io::Result<Vec<SocketAddr>>;

/// Returns the addresses for `HOST:PORT`. After a timeout, the look-up continues for the next call.
pub(super) async fn resolve(address: &str) -> Found {
    static NAMES: Names = Names::new();
    let look_up = |address: &str| address.to_socket_addrs().map(Iterator::collect);
    NAMES.resolve(address, look_up).await
}

/// Returns the addresses for an IP address or `localhost`, with a port.
pub(super) fn without_look_up(address: &str) -> Option<Vec<SocketAddr>> {
    if let Ok(address) = address.parse() {
        return Some(vec![address]);
    }
    let (host, port) = address.rsplit_once(':')?;
    let port = port.parse().ok()?;
    let is_local = host.trim_end_matches('.').eq_ignore_ascii_case("localhost");
    is_local.then(|| LOOPBACK.map(|ip| SocketAddr::new(ip, port)).to_vec())
}

struct Names(Mutex<BTreeMap<String, watch::Sender<Name>>>);

#[derive(Default)]
struct Name {
    is_pending: bool,
    /// The last addresses that were found, or else the last error.
    found: Option<Found>,
}

impl Name {
    fn has_addresses(&self) -> bool {
        matches!(self.found, Some(Ok(_)))
    }

    fn finish(&mut self, found: Found) {
        self.is_pending = false;
        if found.is_ok() || !self.has_addresses() {
            self.found = Some(found);
        }
    }
}

impl Names {
    const fn new() -> Self {
        Self(Mutex::new(BTreeMap::new()))
    }

    async fn resolve(
        &self,
        address: &str,
        look_up: impl FnOnce(&str) -> Found + Send + 'static,
    ) -> Found {
        if let Some(found) = without_look_up(address) {
            return Ok(found);
        }
        let name = self.entry(address);
        if name.send_if_modified(|it| !mem::replace(&mut it.is_pending, true)) {
            let (result, address) = (name.clone(), address.to_owned());
            let run = move || {
                let found = look_up(&address);
                result.send_modify(|it| it.finish(found));
            };
            if let Err(error) = thread::Builder::new().name("raft-dns".into()).spawn(run) {
                name.send_modify(|it| it.finish(Err(error)));
            }
        }
        let is_known = name.borrow().has_addresses();
        let patience = if is_known { FRESH } else { PATIENCE };
        let _ = timeout(patience, name.subscribe().wait_for(|it| !it.is_pending)).await;
        match &name.borrow().found {
            Some(Ok(found)) => Ok(found.clone()),
            Some(Err(error)) => Err(io::Error::new(error.kind(), error.to_string())),
            None => Err(io::Error::new(
                ErrorKind::TimedOut,
                "the host name is not resolved yet: check the name servers, or use an IP address",
            )),
        }
    }

    fn entry(&self, address: &str) -> watch::Sender<Name> {
        // The map is whole at every moment, even if a thread has panicked.
        let mut names = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if names.len() >= MAX_NAMES {
            names.retain(|_, it| it.borrow().is_pending);
        }
        names.entry(address.to_owned()).or_default().clone()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;

    use super::*;

    /// Only the look-ups of these tests see it.
    const NAME: &str = "HOST:PORT";

    fn at(port: u16) -> Vec<SocketAddr> {
        vec![(Ipv4Addr::LOCALHOST, port).into()]
    }

    /// Returns the result of a call whose look-up ends only after it, with `late`.
    async fn slowly(names: &Names, late: Found) -> Found {
        let (answer, answered) = channel();
        let found = names.resolve(NAME, move |_| answered.recv().unwrap()).await;
        answer.send(late).unwrap();
        let mut name = names.entry(NAME).subscribe();
        name.wait_for(|it| !it.is_pending).await.unwrap();
        found
    }

    #[tokio::test]
    async fn late_answers_are_used_and_outlive_failures() {
        let names = Names::new();
        let error = slowly(&names, Ok(at(1))).await.unwrap_err();
        assert!(error.to_string().contains("check the name servers"));
        let down = Err(ErrorKind::Other.into());
        assert_eq!(slowly(&names, down).await.unwrap(), at(1));
        assert_eq!(slowly(&names, Ok(at(2))).await.unwrap(), at(1));
        assert_eq!(slowly(&names, Ok(at(2))).await.unwrap(), at(2));
    }

    #[tokio::test]
    async fn localhost_and_ip_addresses_need_no_name_server() {
        for address in ["localhost:1", "LocalHost.:1", "127.0.0.1:1"] {
            let down = |_: &str| Err(ErrorKind::Other.into());
            let found = Names::new().resolve(address, down).await;
            assert_eq!(found.unwrap()[..1], at(1));
        }
    }
}
