//! For `raftbare-ctl recover`: reads the node ID and the other members from the store, and checks that no other server responds
//! with its data. A caller of [`recover`](super::recover) passes those IDs, and must make that check itself.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use raftbare::replica::Replica;
use raftbare::{LogPosition, NodeId};

use super::{Recovery, cannot, open_existing, options};
use crate::cluster::{last_copy, removal};
use crate::net::handshake::{Details, Hello, dial};
use crate::net::tls::Tls;
use crate::storage::log::LogStore;
use crate::storage::open::STORE;
use crate::{Stop, StopKind};

impl Recovery {
    /// Prepares the recovery of the node in this directory. Also returns the position of its last log entry.
    pub(crate) fn of_all_others(data_dir: &Path) -> Result<(Self, LogPosition), Stop> {
        let (path, shown) = (data_dir.join(STORE), data_dir.display());
        match fs::read_dir(&path).map_err(|it| it.kind()) {
            Err(ErrorKind::PermissionDenied) => {
                let text = format!(
                    "{shown} belongs to another user: run this command as the user of the node"
                );
                return Err(Stop::store(StopKind::Io, text));
            }
            Err(_) => {
                let text = format!(
                    "{shown} has no store: give the data directory of a server that still has its data"
                );
                return Err(Stop::store(StopKind::MissingData, text));
            }
            Ok(_) => {}
        }
        let owner = LogStore::owner(&path).map_err(|error| {
            let stop = error.into_stop();
            stop.map_text(|cause| format!("the store in {shown} cannot be used: {cause}"))
        })?;
        let id = owner.id.get();
        let (store, stored) = open_existing(id, data_dir)?;
        let last = stored.last_position();
        let start = stored.fitting_start();
        let replica = Replica::restart(owner.id, options(), stored, start);
        let replica =
            replica.map_err(|it| cannot(id, Stop::store(StopKind::Damaged, it.to_string())))?;
        let config = replica.node().config();
        if !config.contains(owner.id) {
            let text = "it has not finished joining a cluster, or was removed: take another node";
            return Err(cannot(id, Stop::store(StopKind::MissingData, text)));
        }
        let others = config.unique_nodes().map(NodeId::get);
        let others = Vec::from_iter(others.filter(|it| *it != id));
        if let Some(marker) = removal::marker(&path).filter(|_| !others.is_empty()) {
            let text = format!(
                "it was removed, so its cluster has gone on without it: take a member of that cluster. Only if all of them \
                 are gone for good, move the file {} aside, and repeat this",
                marker.display()
            );
            return Err(cannot(id, Stop::store(StopKind::Removed, text)));
        }
        drop((store, replica));
        Ok((Self::prepare(id, data_dir, &others)?, last))
    }

    pub(crate) fn id(&self) -> u64 {
        self.replica.node().id().get()
    }

    /// Returns the members that the recovery removes.
    pub(crate) fn removed_ids(&self) -> Vec<u64> {
        self.removed.iter().map(|it| it.id).collect()
    }

    /// Fails if a member has never registered its address, so that nothing can check whether it runs. A node with the marker
    /// of a last copy cannot start, so it could never learn that address.
    pub(crate) fn check_all_registered(&self, data_dir: &Path) -> Result<(), Stop> {
        let mut others = self.removed.iter().map(|member| member.id);
        let unregistered = others.find(|&id| self.membership.get(id).is_none());
        let Some(other) = unregistered.filter(|_| self.last_copy.is_none()) else {
            return Ok(());
        };
        let text = format!(
            "its store has no address for node {other}, so nothing can check that server. If a majority can run, start this \
             node instead. Otherwise, make sure that the other servers stay off, create the empty file {}, and repeat this. \
             If you then do not recover, delete that file again",
            data_dir.join(STORE).join(last_copy::MARKER).display()
        );
        let stop = Stop::usage(text).with_kind(StopKind::WrongData);
        Err(cannot(self.id(), stop))
    }

    /// Fails if another server answers with its data. It would keep serving, or could have newer writes.
    pub(crate) async fn check_others_stopped(&self, tls: Option<&Tls>) -> Result<(), Stop> {
        let others = self
            .removed
            .iter()
            .filter_map(|it| self.membership.get(it.id));
        let advice = match self.last_copy.is_some() {
            true => {
                "Only to give up the writes that this node lacks, stop all nodes and repeat this"
            }
            false => {
                "If a majority can run, start this node instead. Otherwise, stop all nodes, and compare their last log \
                 entries with this command"
            }
        };
        for server in others.filter(|it| it.witness_address().is_none()) {
            let (id, address) = (server.id, &server.address);
            let reason = match dial(address, &Hello::Witness, &Details::default(), tls).await {
                Ok((_, Ok(peer), _)) if peer.store == server.store => {
                    format!("node {id} is running at {address} with its data. {advice}")
                }
                // Without the right certificate, a running member would pass for a lost one.
                Err(error) if error.kind() == ErrorKind::InvalidData => format!(
                    "something runs at {address}, the address of node {id} ({error}): give the TLS options of the nodes, \
                     or stop that process"
                ),
                _ => continue,
            };
            return Err(cannot(self.id(), Stop::failed(StopKind::Refused, reason)));
        }
        Ok(())
    }
}
