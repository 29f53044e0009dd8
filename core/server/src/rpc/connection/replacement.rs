//! Serves nodes that have a peer list: describes this node's store, and removes the member that a new node replaces.
//!
//! The removal precedes the addition. A lost voter counts toward the size of the quorum but never toward a majority, so
//! removing it first cannot lower availability, whereas a fourth voter would raise the quorum of three voters to three. And
//! a new node that is a member has nothing left to clean up, whenever it crashes.
//!
//! Before the removal, the leader checks that the new node responds at the old member's address, and that the old member
//! responds at no known address and has been silent for three seconds. A member that has moved and still answers stays.

use std::collections::BTreeSet;
use std::time::Duration;

use raftbare::replica::Problem;
use raftbare::{LogIndex, NodeId, Term};
use raftbare_service::engine::{Change, MemberState, Membership};
use tokio::time::sleep;
use tracing::info;

use super::Connections;
use crate::inbox::{VisitContext, visit};
use crate::net::handshake::PeerInfo;
use crate::net::handshake::survey::{LogState, StoreState};
use crate::net::surveyor::identify_all;

/// A removal is withdrawn after this long, because its evidence gets old. The new node then asks again.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(2);

/// What only the node's thread knows.
struct RaftView {
    log: LogState,
    is_leader: bool,
    leader: Option<u64>,
    /// The nodes in the Raft configuration.
    configured: Vec<u64>,
    /// The nodes that have not answered this leader for seconds.
    silent: Vec<u64>,
}

/// A server that is a member, or was about to become one.
struct Server {
    id: u64,
    /// `None` for a member of an initial cluster that has never registered.
    store: Option<u64>,
    /// Its address in the membership, and the address at which this node dials it.
    addresses: BTreeSet<String>,
}

impl Server {
    fn is(&self, peer: &PeerInfo) -> bool {
        peer.id == self.id && self.store.is_none_or(|it| it == peer.store)
    }
}

impl Connections {
    /// Returns this node's response to a survey, or `None` if the node has stopped.
    pub(crate) async fn store_state(&self) -> Option<StoreState> {
        let view = self.raft_view().await?;
        let (members, free_id) = self.identity.with_membership(|membership| {
            let members = membership.members().iter();
            let active = members.filter(|member| member.standing != MemberState::Removed);
            let free_id = free_id(membership, &view.configured);
            (active.cloned().collect(), free_id)
        });
        Some(StoreState {
            log: view.log,
            is_leader: view.is_leader,
            leader_address: view.leader.and_then(|it| self.peers.links.address(it)),
            members,
            free_id,
        })
    }

    /// Removes the members whose place `new` takes. An error says why `new` cannot be added yet.
    ///
    /// A member is replaced only on evidence: `new` or another member responds at its address, it responds at no known
    /// address, and it does not answer the leader. Another member responds there if volumes have changed places.
    pub(super) async fn remove_replaced(
        self,
        new: PeerInfo,
        peers: Vec<String>,
    ) -> Result<(), String> {
        let servers = self.servers(&new).await?;
        let mut addresses = BTreeSet::from_iter(peers);
        addresses.extend(servers.iter().flat_map(|it| it.addresses.clone()));
        addresses.insert(new.address.clone());
        let found = identify_all(addresses, self.machine.service_name, self.tls.as_ref()).await;
        if found
            .get(&new.address)
            .is_none_or(|it| it.store != new.store)
        {
            let address = &new.address;
            return Err(format!(
                "the leader does not reach this node at {address}: check the name and the firewall"
            ));
        }
        let is_taken = |address| {
            let peer = found.get(address);
            peer.is_some_and(|peer| {
                peer.store == new.store || servers.iter().any(|server| server.is(peer))
            })
        };
        for server in &servers {
            let id = server.id;
            if let Some(peer) = found.values().find(|it| server.is(it)) {
                if peer.address == new.address {
                    return Err(format!(
                        "node {id} is running with the same address: stop one of the two nodes, or give it its own address"
                    ));
                }
            } else if !server.addresses.is_empty() && server.addresses.iter().all(is_taken) {
                self.remove_lost(server, &new).await?;
            } else {
                self.check_no_successor(server, &servers).await?;
            }
        }
        Ok(())
    }

    /// Fails if a member that answers the leader shares an address with `missing`. That member's handshake has probably just
    /// timed out, and adding the new node now would leave `missing` in the cluster for good.
    async fn check_no_successor(&self, missing: &Server, servers: &[Server]) -> Result<(), String> {
        let view = self.leader_view().await?;
        let answers = |id| view.configured.contains(&id) && !view.silent.contains(&id);
        let mut others = servers
            .iter()
            .filter(|it| it.id != missing.id && answers(it.id));
        match others.find(|it| !it.addresses.is_disjoint(&missing.addresses)) {
            Some(other) => Err(format!(
                "nodes {} and {} have the same address, and the leader cannot tell yet which of them is there",
                missing.id, other.id
            )),
            None => Ok(()),
        }
    }

    async fn remove_lost(&self, server: &Server, new: &PeerInfo) -> Result<(), String> {
        let (id, view) = (server.id, self.leader_view().await?);
        // A connection outlives a change of the name with which it was opened.
        if view.configured.contains(&id) && !view.silent.contains(&id) {
            let address = server.addresses.first().unwrap_or(&new.address);
            return Err(format!(
                "node {id} had the address {address}, and is replaced once it has not answered for a few seconds. If it is \
                 still running, stop it, or give it another address"
            ));
        }
        match self
            .change(Change::Remove(id), sleep(REMOVAL_TIMEOUT))
            .await
        {
            Some(Ok(())) => {
                info!(
                    id,
                    address = new.address,
                    "removed a lost member, which a new node replaces"
                );
                Ok(())
            }
            Some(Err(error)) => Err(format!("node {id} cannot be removed yet: {error}")),
            None => Err(format!(
                "the removal of node {id} waits for a majority, or for another membership change"
            )),
        }
    }

    /// Returns the servers of the cluster except `new`.
    async fn servers(&self, new: &PeerInfo) -> Result<Vec<Server>, String> {
        let mut ids = BTreeSet::from_iter(self.leader_view().await?.configured);
        ids.extend(self.identity.member_addresses().into_keys());
        let server = |id| {
            let member = self
                .identity
                .with_membership(|membership| membership.get(id).cloned());
            let is_other = member.as_ref().map_or(id != new.id, |member| {
                member.store != new.store && member.witness_address().is_none()
            });
            let store = member.as_ref().map(|member| member.store);
            let addresses = [
                member.map(|member| member.address),
                self.peers.links.address(id),
            ];
            let addresses = addresses
                .into_iter()
                .flatten()
                .filter(|address| !address.is_empty());
            is_other.then(|| Server {
                id,
                store,
                addresses: addresses.collect(),
            })
        };
        Ok(ids.into_iter().filter_map(server).collect())
    }

    async fn leader_view(&self) -> Result<RaftView, String> {
        let view = self.raft_view().await.filter(|it| it.is_leader);
        view.ok_or_else(|| "the leader has changed".to_owned())
    }

    async fn raft_view(&self) -> Option<RaftView> {
        let view = |VisitContext { engine, .. }: VisitContext<'_>| {
            let (replica, node) = (engine.replica(), engine.replica().node());
            let (last, applied) = (node.log().last_position(), LogIndex::new(engine.applied()));
            let silent = replica.problems().filter_map(|problem| match problem {
                Problem::MemberSilent(id) => Some(id.get()),
                _ => None,
            });
            RaftView {
                log: match (last.term, last.index) {
                    (_, LogIndex::ZERO) => LogState::Empty,
                    (Term::ZERO, _) => LogState::Initial,
                    _ => LogState::Written,
                },
                is_leader: node.role().is_leader()
                    && node.log().entries().get_term(applied) == Some(node.current_term()),
                leader: node.leader_id().map(NodeId::get),
                configured: node.config().unique_nodes().map(NodeId::get).collect(),
                silent: silent.collect(),
            }
        };
        visit(&self.inbox, view).await
    }
}

/// Returns the node ID after the highest one that was ever used.
fn free_id(membership: &Membership, configured: &[u64]) -> u64 {
    let known = membership.members().iter().map(|it| it.id);
    let used = BTreeSet::from_iter(known.chain(configured.iter().copied()));
    let next = used.last().map_or(Some(1), |it| it.checked_add(1));
    next.or_else(|| (1..).find(|id| !used.contains(id)))
        .unwrap_or(0)
}
