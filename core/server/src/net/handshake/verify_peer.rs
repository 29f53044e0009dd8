//! [`Identity`]: what this node presents in a handshake, and the checks that accept or refuse a peer.
//!
//! Two nodes exchange their [`PeerInfo`] when they connect. So clusters do not mix even if an address is wrong, and a node
//! that has lost its data cannot vote a second time.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard};
use std::{fmt, io};

use raftbare_service::engine::{MemberState, Membership};

use crate::net::handshake::{Details, Hello, PeerInfo, Refusal, Welcome, decode_welcome, encode};
use crate::net::links::Handshaker;
use crate::util::lock::lock;

/// This node's identity, and its view of the membership.
pub(crate) struct Identity {
    id: u64,
    /// The advertised address. Empty if the node has none.
    address: String,
    /// The ID of this node's store.
    store: u64,
    service: &'static str,
    /// A random number that identifies this run of the node: see [`Details::incarnation`].
    incarnation: u64,
    view: Mutex<View>,
    /// Incremented on every membership change.
    version: AtomicU64,
    /// Stops this node when a peer refuses it [for good](Refusal::is_final), for example because it was removed.
    stop: Box<dyn Fn(Refusal) + Send + Sync>,
}

/// The part of an [`Identity`] that changes while the node runs.
#[derive(Debug)]
struct View {
    membership: Membership,
    /// The ID of the cluster that this node has asked to join. The membership's cluster ID takes precedence.
    expected_cluster: Option<u64>,
    /// The initial cluster that this node will bootstrap. `None` once the node has data.
    first_nodes: Option<BTreeMap<u64, String>>,
}

impl Identity {
    /// `own` is the node ID, the advertised address and the store ID.
    pub(crate) fn new(
        own: (u64, String, u64),
        service: &'static str,
        membership: Membership,
        first_nodes: Option<BTreeMap<u64, String>>,
        stop: impl Fn(Refusal) + Send + Sync + 'static,
    ) -> Self {
        let (id, address, store) = own;
        Self {
            id,
            address,
            store,
            service,
            incarnation: RandomState::new().hash_one(()),
            view: Mutex::new(View {
                expected_cluster: None,
                membership,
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
        let view = self.view();
        PeerInfo {
            id: self.id,
            address: self.address.clone(),
            store: self.store,
            cluster: view.membership.cluster().or(view.expected_cluster),
            first_nodes: view.first_nodes.clone(),
        }
    }

    pub(crate) fn waits_to_bootstrap_alone(&self) -> bool {
        let view = self.view();
        view.first_nodes.as_ref().is_some_and(|it| it.len() == 1)
    }

    pub(crate) fn details(&self) -> Details {
        Details {
            service: self.service.to_owned(),
            incarnation: self.incarnation,
            ..Details::default()
        }
    }

    /// Returns the addresses of the members, except witnesses and removed nodes.
    pub(crate) fn member_addresses(&self) -> BTreeMap<u64, String> {
        let view = self.view();
        let active = view
            .membership
            .members()
            .iter()
            .filter(|it| it.standing != MemberState::Removed && it.witness_address().is_none());
        active.map(|it| (it.id, it.address.clone())).collect()
    }

    pub(crate) fn with_membership<T>(&self, read: impl FnOnce(&Membership) -> T) -> T {
        read(&self.view().membership)
    }

    pub(crate) fn is_removed(&self, id: u64) -> bool {
        self.view()
            .membership
            .get(id)
            .is_some_and(|it| it.standing == MemberState::Removed)
    }

    /// Returns whether this very store was a member, and was removed.
    pub(crate) fn was_member(&self, peer: &PeerInfo) -> bool {
        self.is_removed(peer.id)
            && self.with_membership(|membership| {
                membership
                    .get(peer.id)
                    .is_some_and(|member| member.store == peer.store)
            })
    }

    /// Returns whether this node's membership lists this node's store. That is never so after a loss of data.
    fn is_listed(&self) -> bool {
        self.with_membership(|membership| {
            membership
                .get(self.id)
                .is_some_and(|member| member.store == self.store)
        })
    }

    /// Refuses other clusters from now on, although this node has no membership yet.
    pub(crate) fn expect_cluster(&self, cluster: Option<u64>) {
        let mut view = self.view();
        view.expected_cluster = view.expected_cluster.or(cluster);
    }

    /// Stops offering to bootstrap, because this node now belongs to a cluster.
    pub(crate) fn clear_first_nodes(&self) {
        self.view().first_nodes = None;
    }

    /// Replaces the membership, and returns the old one.
    pub(crate) fn set_membership(&self, membership: Membership) -> Membership {
        let old = std::mem::replace(&mut self.view().membership, membership);
        self.version.fetch_add(1, Ordering::Release);
        old
    }

    /// Returns a counter that changes with the membership.
    pub(crate) fn version(&self) -> u64 {
        self.version.load(Ordering::Acquire)
    }

    /// Decides whether a peer is accepted.
    pub(crate) fn check(&self, other: &PeerInfo) -> Result<(), Refusal> {
        let view = self.view();
        let cluster = view.membership.cluster().or(view.expected_cluster);
        if cluster.is_some() && other.cluster.is_some() && cluster != other.cluster {
            return Err(Refusal::OtherCluster(other.id));
        }
        match view.membership.get(other.id) {
            Some(it) if it.standing == MemberState::Removed => Err(Refusal::Removed(other.id)),
            // A peer that knows its cluster has not lost its data. This node may be the one with the wrong data directory,
            // and then never learns its own cluster ID.
            Some(it) if it.store != other.store && cluster.is_none() && other.cluster.is_some() => {
                Err(Refusal::OtherCluster(other.id))
            }
            Some(it) if it.store != other.store => Err(Refusal::IdUsed(other.id)),
            _ => match (&view.first_nodes, &other.first_nodes) {
                (Some(own), Some(others)) if own != others => {
                    Err(Refusal::OtherList(self.id, other.id))
                }
                _ => Ok(()),
            },
        }
    }

    pub(crate) fn check_service(&self, other: &str) -> Result<(), Refusal> {
        check_service(self.service, other)
    }

    /// Stops this node if the response is a final refusal.
    pub(crate) fn stop_if_refused(&self, welcome: &Welcome) {
        if let Err(refusal) = welcome
            && refusal.is_final()
        {
            (self.stop)(refusal.clone());
        }
    }

    /// Decodes the handshake response of node `to`.
    pub(crate) fn read_welcome(&self, to: u64, response: &[u8]) -> io::Result<(Welcome, Details)> {
        match decode_welcome(response) {
            // A node knows its cluster ID only after the first commit since its start. Until then, members of two clusters
            // mistake each other for nodes that have lost their data.
            Ok((Err(Refusal::IdUsed(_)), details)) if self.is_listed() => {
                Ok((Err(Refusal::OtherCluster(to)), details))
            }
            welcome => welcome,
        }
    }

    /// Verifies that the response comes from node `to`, and that this peer is accepted.
    pub(crate) fn check_welcome(&self, to: u64, welcome: Welcome) -> Result<PeerInfo, Refusal> {
        let peer = welcome?;
        if peer.id != to {
            let found = peer.id;
            let expected = to;
            return Err(Refusal::OtherNode { expected, found });
        }
        self.check(&peer).map(|()| peer)
    }

    fn view(&self) -> MutexGuard<'_, View> {
        lock(&self.view)
    }
}

/// Refuses another service. An empty name matches every name, so that a running cluster can be given a name.
pub(crate) fn check_service(own: &str, other: &str) -> Result<(), Refusal> {
    match other == own || other.is_empty() || own.is_empty() {
        true => Ok(()),
        false => Err(Refusal::OtherService {
            expected: other.chars().take(100).collect(),
            found: own.to_owned(),
        }),
    }
}

impl Handshaker for Identity {
    fn hello(&self, to: u64) -> Vec<u8> {
        let peer = self.info();
        encode(&(Hello::Node { to, peer }, self.details()))
    }

    fn check(&self, to: u64, response: &[u8]) -> Result<(), String> {
        let (welcome, _) = self
            .read_welcome(to, response)
            .map_err(|error| error.to_string())?;
        self.stop_if_refused(&welcome);
        let peer = self.check_welcome(to, welcome);
        peer.map(drop).map_err(|refusal| refusal.to_string())
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.info().fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_of_another_cluster_is_not_mistaken_for_a_node_that_has_lost_its_data() {
        // As after a start: node 1 is known from the log, but the cluster ID is not.
        let member = (1_u64, "", 11_u64, MemberState::Member);
        let membership = postcard::from_bytes(&encode(&(0_u64, vec![member]))).unwrap();
        let identity = Identity::new((3, String::new(), 13), "", membership, None, drop);
        let check = |store, cluster| {
            identity.check(&PeerInfo {
                store,
                cluster,
                ..PeerInfo::of_id(1)
            })
        };
        assert_eq!(check(11, Some(11)), Ok(()));
        assert_eq!(check(21, None), Err(Refusal::IdUsed(1)));
        assert_eq!(check(21, Some(21)), Err(Refusal::OtherCluster(1)));
    }
}
