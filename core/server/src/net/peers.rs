//! [`Peers`]: the current address of each peer.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex};

use tokio::sync::Notify;

use crate::net::duplicates::Duplicates;
use crate::net::handshake::verify_peer::Identity;
use crate::net::handshake::{Details, Dialed, Hello, Welcome, dial};
use crate::net::links::{Handshaker as _, Links, connect};
use crate::net::tls::Tls;
use crate::util::lock::lock;

/// The peers of a node. An address that a peer has confirmed takes precedence over one from the log or from a third node.
#[derive(Debug)]
pub(crate) struct Peers {
    pub(crate) identity: Arc<Identity>,
    pub(crate) links: Links,
    /// Wakes peer discovery when an address changes.
    pub(crate) changed: Notify,
    pub(crate) tls: Option<Tls>,
    /// The address of the last node of another cluster that has expected its own member here.
    pub(crate) claimant: Mutex<Option<String>>,
    pub(crate) duplicates: Duplicates,
    /// For each known node, whether it has confirmed its address since this node started.
    confirmed: Mutex<BTreeMap<u64, bool>>,
}

impl Peers {
    pub(crate) fn new(identity: Arc<Identity>, links: Links, tls: Option<Tls>) -> Self {
        let own = identity.info();
        let this = Self {
            identity,
            links,
            changed: Notify::new(),
            tls,
            claimant: Mutex::default(),
            duplicates: Duplicates::default(),
            confirmed: Mutex::default(),
        };
        this.confirm(own.id, own.address);
        this
    }

    pub(crate) fn tls(&self) -> Option<&Tls> {
        self.tls.as_ref()
    }

    /// Sets an address that the peer has advertised itself, or at which it has responded.
    pub(crate) fn confirm(&self, id: u64, address: String) {
        self.set(id, address, true);
    }

    /// Sets an address that may be stale, unless the peer has confirmed an address.
    pub(crate) fn suggest(&self, id: u64, address: String) {
        self.set(id, address, false);
    }

    /// Notes an address that somebody has for this node. If that is not its current address, it may lead to a duplicate.
    pub(crate) fn compare(&self, id: u64, address: &str) {
        if let Some(current) = self.links.address(id)
            && current != address
            && !address.is_empty()
        {
            self.duplicates.suspect(id, [current, address.to_owned()]);
        }
    }

    fn set(&self, id: u64, address: String, is_confirmed: bool) {
        if address.is_empty() {
            return;
        }
        self.compare(id, &address);
        let mut confirmed = lock(&self.confirmed);
        if self.links.address(id).as_ref() != Some(&address) {
            self.changed.notify_one();
        }
        if is_confirmed || confirmed.get(&id) != Some(&true) {
            confirmed.insert(id, is_confirmed);
            self.links.set_address(id, address);
        }
    }

    /// Returns the addresses of all known peers.
    pub(crate) fn others(&self) -> Vec<String> {
        let ids = self
            .known_ids()
            .into_iter()
            .filter(|id| *id != self.identity.id());
        self.addresses(ids).into_values().collect()
    }

    /// Returns the IDs of all known nodes, including this node but not removed nodes.
    pub(crate) fn known_ids(&self) -> Vec<u64> {
        let ids: Vec<_> = lock(&self.confirmed).keys().copied().collect();
        ids.into_iter()
            .filter(|id| !self.identity.is_removed(*id))
            .collect()
    }

    /// Returns the addresses of these nodes, as far as they are known.
    pub(crate) fn addresses(&self, ids: impl Iterator<Item = u64>) -> BTreeMap<u64, String> {
        ids.filter_map(|id| Some((id, self.links.address(id)?)))
            .collect()
    }

    /// Performs the handshake of a link with node `to`, and returns the response. The connection is then closed.
    pub(crate) async fn probe(&self, to: u64, address: &str) -> io::Result<(Welcome, Details)> {
        let (_, response) = connect(address, &self.identity.hello(to), self.tls.as_ref()).await?;
        self.identity.read_welcome(to, &response)
    }

    /// Connects to an address and performs the handshake.
    pub(crate) async fn dial(&self, address: &str, hello: &Hello) -> io::Result<Dialed> {
        dial(address, hello, &self.identity.details(), self.tls.as_ref()).await
    }
}
