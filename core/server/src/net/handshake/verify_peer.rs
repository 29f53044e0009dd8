//! [`Identity`]: who this node is, and whom it takes for whom.
//!
//! Two nodes exchange their cards when they connect. So clusters do not mix, even if an address is wrong, and a node that
//! has lost its data cannot vote a second time.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::{fmt, io};

use raftbare::replica::Problem;
use raftbare_service::engine::{Roster, Standing};

use crate::net::handshake::{Details, Hello, PeerInfo, Refusal, Welcome, decode, encode};
use crate::net::links::Greeter;
use crate::util::lock::lock;

/// The greetings of a service whose nodes must also understand an earlier program.
pub trait Dialect: fmt::Debug + Send + Sync {
    /// Returns the bytes in front of the greeting for this node.
    fn prefix(&self, to: u64) -> Vec<u8>;

    /// Checks an answer that has no card.
    fn check(&self, answer: &[u8]) -> Result<(), String>;

    /// Returns the text of a problem, with the remedy that this program has.
    fn explain(&self, problem: Problem) -> String;
}

/// This node, and what it knows of the others.
pub(crate) struct Identity {
    id: u64,
    address: String,
    store: u64,
    service: &'static str,
    incarnation: u64,
    pub(crate) dialect: Option<Arc<dyn Dialect>>,
    known: Mutex<Known>,
    /// Rises when the roster changes.
    version: AtomicU64,
    /// Stops this node.
    stop: Box<dyn Fn(Refusal) + Send + Sync>,
}

#[derive(Debug)]
struct Known {
    roster: Roster,
    /// The cluster that this node has asked to join.
    expected: Option<u64>,
    /// See [`PeerInfo::first_nodes`].
    first_nodes: Option<BTreeMap<u64, String>>,
}

impl Identity {
    pub(crate) fn new(
        card: (u64, String, u64),
        service: &'static str,
        roster: Roster,
        first_nodes: Option<BTreeMap<u64, String>>,
        stop: impl Fn(Refusal) + Send + Sync + 'static,
    ) -> Self {
        let (id, address, store) = card;
        Self {
            id,
            address,
            store,
            service,
            incarnation: RandomState::new().hash_one(()),
            dialect: None,
            known: Mutex::new(Known {
                expected: None,
                roster,
                first_nodes,
            }),
            version: AtomicU64::new(0),
            stop: Box::new(stop),
        }
    }

    pub(crate) fn id(&self) -> u64 {
        self.id
    }

    pub(crate) fn info(&self) -> PeerInfo {
        let known = self.known();
        PeerInfo {
            id: self.id,
            address: self.address.clone(),
            store: self.store,
            cluster: known.roster.cluster().or(known.expected),
            first_nodes: known.first_nodes.clone(),
        }
    }

    pub(crate) fn waits_to_bootstrap_alone(&self) -> bool {
        let known = self.known();
        known.first_nodes.as_ref().is_some_and(|it| it.len() == 1)
    }

    pub(crate) fn details(&self) -> Details {
        Details {
            service: self.service.to_owned(),
            incarnation: self.incarnation,
            nodes: BTreeMap::new(),
        }
    }

    /// Returns the addresses in the roster, without witnesses and the nodes that were removed.
    pub(crate) fn listed(&self) -> BTreeMap<u64, String> {
        let known = self.known();
        let present = known
            .roster
            .members()
            .iter()
            .filter(|it| it.standing != Standing::Removed && it.witness_address().is_none());
        present.map(|it| (it.id, it.address.clone())).collect()
    }

    pub(crate) fn with_roster<T>(&self, read: impl FnOnce(&Roster) -> T) -> T {
        read(&self.known().roster)
    }

    pub(crate) fn is_removed(&self, id: u64) -> bool {
        self.known()
            .roster
            .get(id)
            .is_some_and(|it| it.standing == Standing::Removed)
    }

    /// Returns whether the log of this node lists its store, which the log of a node with lost data never does.
    fn is_listed(&self) -> bool {
        self.with_roster(|it| it.get(self.id).is_some_and(|it| it.store == self.store))
    }

    /// Refuses other clusters from now on, although this node has no roster yet.
    pub(crate) fn expect_cluster(&self, cluster: Option<u64>) {
        let mut known = self.known();
        known.expected = known.expected.or(cluster);
    }

    /// Takes note that this node belongs to a cluster now.
    pub(crate) fn clear_first_nodes(&self) {
        self.known().first_nodes = None;
    }

    /// Takes over a newer roster, and returns the old one.
    pub(crate) fn set_roster(&self, roster: Roster) -> Roster {
        let old = std::mem::replace(&mut self.known().roster, roster);
        self.version.fetch_add(1, Ordering::Release);
        old
    }

    /// Returns a number that changes with the roster.
    pub(crate) fn version(&self) -> u64 {
        self.version.load(Ordering::Acquire)
    }

    /// Returns an error if this node must not work with another one.
    pub(crate) fn check(&self, other: &PeerInfo) -> Result<(), Refusal> {
        let known = self.known();
        let cluster = known.roster.cluster().or(known.expected);
        if cluster.is_some() && other.cluster.is_some() && cluster != other.cluster {
            return Err(Refusal::OtherCluster(other.id));
        }
        match known.roster.get(other.id) {
            Some(it) if it.standing == Standing::Removed => Err(Refusal::Removed(other.id)),
            Some(it) if it.store != other.store => Err(Refusal::IdUsed(other.id)),
            _ => match (&known.first_nodes, &other.first_nodes) {
                (Some(own), Some(others)) if own != others => {
                    Err(Refusal::OtherList(self.id, other.id))
                }
                _ => Ok(()),
            },
        }
    }

    /// Refuses another service. A program without a name fits all, so that a running cluster can get one.
    pub(crate) fn check_service(&self, other: &str) -> Result<(), Refusal> {
        match other == self.service || other.is_empty() || self.service.is_empty() {
            true => Ok(()),
            false => Err(Refusal::OtherService {
                expected: other.chars().take(100).collect(),
                found: self.service.to_owned(),
            }),
        }
    }

    /// Stops this node if a member refuses it for good.
    pub(crate) fn stop_if_refused(&self, welcome: &Welcome) {
        if let Err(refusal) = welcome
            && refusal.is_final()
        {
            (self.stop)(refusal.clone());
        }
    }

    /// Reads the answer of a node to this one's greeting.
    pub(crate) fn read_welcome(
        &self,
        to: u64,
        answer: &[u8],
    ) -> io::Result<(Welcome, Option<Details>)> {
        match (decode(answer), &self.dialect) {
            // A node knows the identity of its cluster only after the first commit since its start. Until then, members of
            // two clusters take each other for nodes that have lost their data.
            (Ok((Err(Refusal::IdUsed(_)), details)), _) if self.is_listed() => {
                Ok((Err(Refusal::OtherCluster(to)), details))
            }
            (Err(error), Some(dialect)) => match dialect.check(answer) {
                Ok(()) => Ok((Ok(PeerInfo::legacy(to)), None)),
                Err(reason) => Err(io::Error::new(error.kind(), reason)),
            },
            (welcome, _) => welcome,
        }
    }

    /// Checks the answer of another node, and returns its card.
    pub(crate) fn check_welcome(&self, to: u64, welcome: Welcome) -> Result<PeerInfo, Refusal> {
        let card = welcome?;
        if card.id != to {
            let found = card.id;
            let expected = to;
            return Err(Refusal::OtherNode { expected, found });
        }
        self.check(&card).map(|()| card)
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        lock(&self.known)
    }
}

impl Greeter for Identity {
    fn hello(&self, to: u64) -> Vec<u8> {
        let card = self.info();
        let mut hello = self
            .dialect
            .as_ref()
            .map_or_else(Vec::new, |it| it.prefix(to));
        hello.extend(encode(&(Hello::Node { to, card }, self.details())));
        hello
    }

    fn check(&self, to: u64, answer: &[u8]) -> Result<(), String> {
        let (welcome, _) = self
            .read_welcome(to, answer)
            .map_err(|error| error.to_string())?;
        self.stop_if_refused(&welcome);
        let card = self.check_welcome(to, welcome);
        card.map(drop).map_err(|refusal| refusal.to_string())
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.info().fmt(f)
    }
}
