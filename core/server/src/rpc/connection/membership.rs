//! Requests for membership changes.

use std::io;
use std::pin::pin;

use raftbare::NodeId;
use raftbare_service::engine::{Change, Error, Member};
use tokio::io::BufReader;
use tracing::info;

use super::Connections;
use crate::Problem;
use crate::cluster::join::{JoinResult, until_gone};
use crate::inbox::{Call, Input};
use crate::net::frames::write_value;
use crate::net::handshake::PeerInfo;
use crate::net::links::MAX_HANDSHAKE;
use crate::net::stream::Stream;
use crate::util::tasks::task;

impl Connections {
    /// Handles a join request: adds the node to the cluster, and sends it the result. A node that sends its peer list,
    /// `listed`, replaces the member that had its address.
    pub(super) async fn add(
        &self,
        mut stream: BufReader<Stream>,
        peer: PeerInfo,
        listed: Option<Vec<String>>,
    ) -> io::Result<()> {
        match self.admit(peer, listed, until_gone(&mut stream)).await {
            Some(result) => write_value(&mut stream, &result, MAX_HANDSHAKE).await,
            None => Ok(()),
        }
    }

    /// Returns `None` if this node has stopped, or if `gone` completes. The joining node can then ask another member.
    async fn admit(
        &self,
        peer: PeerInfo,
        listed: Option<Vec<String>>,
        gone: impl Future,
    ) -> Option<JoinResult> {
        let mut gone = pin!(gone);
        if let Some(listed) = listed {
            // In a task of its own, because dropping it would not withdraw a removal.
            let removal = tokio::spawn(task(self.clone().remove_replaced(peer.clone(), listed)));
            tokio::select! {
                result = removal => if let Err(reason) = result.ok()? {
                    return Some(Err(reason));
                },
                _ = &mut gone => return None,
            }
        }
        let PeerInfo {
            id, address, store, ..
        } = peer;
        info!(id, address, "a node wants to join");
        if let Some(reason) = self.conflict_with_witness(id, &address).await {
            return Some(Err(reason));
        }
        // Withdraw the request if the joining node disappears, because its next incarnation can have another address.
        let end = self
            .change(Change::Add { id, address, store }, gone)
            .await?;
        Some(end.map_err(|error| error.to_string()))
    }

    /// Fails with the ID of a server that does not accept this node's handshake. A witness is added only while all do.
    pub(crate) async fn check_servers_reachable(&self) -> Result<(), u64> {
        let members = self.status.borrow().members.clone();
        for member in members {
            if member.is_witness || member.id == self.identity.id() {
                continue;
            }
            let handshake = self.peers.probe(member.id, &member.address).await;
            if !matches!(handshake, Ok((Ok(_), _))) {
                return Err(member.id);
            }
        }
        Ok(())
    }

    /// Returns the reason to refuse a join, if any: a new witness waits until all servers run.
    async fn conflict_with_witness(&self, id: u64, address: &str) -> Option<String> {
        let members = self.status.borrow().members.clone();
        if !address.starts_with(Member::WITNESS) || members.iter().any(|it| it.id == id) {
            return None;
        }
        let node = NodeId::new(self.check_servers_reachable().await.err()?);
        Some(Problem::WitnessWaits { node }.to_string())
    }

    /// Changes the membership. Returns `None` if this node has stopped, or if `end` completes first, which withdraws the
    /// request.
    pub(crate) async fn change(
        &self,
        change: Change,
        end: impl Future,
    ) -> Option<Result<(), Error>> {
        tokio::select! {
            result = self.call(Call::Change(change.clone()), |_| ()) => result,
            _ = end => {
                let _ = self.inbox.send(Input::CancelChange(change));
                None
            }
        }
    }
}
