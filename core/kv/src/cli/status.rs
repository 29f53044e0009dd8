//! `status`: prints what each listed node says, and whether they all belong to one cluster.

use std::collections::{BTreeMap, BTreeSet};

use crate::client::survey;
use crate::protocol::Status;
use crate::server::witness;
use crate::util::failure::Failure;
use crate::util::output::print_line;

pub(super) async fn show(peers: &BTreeMap<u64, String>) -> Result<(), Failure> {
    let mut no_response = "no node answers";
    let mut servers = Vec::new();
    for (id, address) in peers {
        match survey(address).await {
            Err(error) if witness::has_answered(&error) => {
                no_response = "no server answers";
                let state = witness::describe(address).await;
                print_line(format_args!("node {id} at {address}: {state}"))?;
            }
            Err(error) => print_line(format_args!(
                "node {id} at {address} does not answer: {error}"
            ))?,
            Ok((status, cluster, findings, tolerance)) => {
                print_line(format_args!("node {id} at {address}: {status}{findings}"))?;
                if let Some(tolerance) = tolerance {
                    print_line(format_args!("  fault tolerance: {tolerance}"))?;
                }
                servers.push(Server {
                    listed_id: *id,
                    cluster,
                    status,
                });
            }
        }
    }
    if servers.is_empty() {
        return Err(Failure::failed(no_response));
    }
    let clusters = clusters(servers);
    if clusters.len() > 1 {
        let groups: Vec<_> = clusters.iter().map(|it| format!("{it:?}")).collect();
        print_line(format_args!(
            "these addresses lead to different clusters, of the nodes {}: check --peers, and whether a node has started \
             without its volume or was recovered. Until you know which cluster has your data, delete no data directory",
            groups.join(" and ")
        ))?;
    }
    Ok(())
}

/// A server that has answered.
struct Server {
    /// The node ID in `--peers`.
    listed_id: u64,
    /// Unknown in the old format, until all initial voters have run, and after a restart without a quorum.
    cluster: Option<u64>,
    status: Status,
}

impl Server {
    fn members(&self) -> BTreeSet<u64> {
        let Status {
            voters,
            new_voters,
            non_voters,
            ..
        } = &self.status;
        voters
            .iter()
            .chain(new_voters)
            .chain(non_voters)
            .copied()
            .collect()
    }

    fn leads(&self) -> bool {
        self.status.leader == Some(self.status.id)
    }

    fn is_apart_from(&self, other: &Self) -> bool {
        let has_other_origin = match self.cluster.zip(other.cluster) {
            Some((own, others)) => own != others,
            None => self.members().is_disjoint(&other.members()),
        };
        let leaders = self.status.leader.zip(other.status.leader);
        let has_rival = self.status.term == other.status.term
            && leaders.is_some_and(|(own, others)| own != others);
        // `recover` keeps the cluster ID, and the members that it removes can go on with their own leader.
        let know_each_other =
            self.members().contains(&other.status.id) && other.members().contains(&self.status.id);
        has_other_origin || has_rival || (self.leads() && other.leads() && !know_each_other)
    }
}

/// Returns the listed node IDs of each cluster. A server that waits to be added belongs to none.
fn clusters(mut servers: Vec<Server>) -> BTreeSet<Vec<u64>> {
    servers.retain(|it| !it.members().is_empty());
    // Leaders come first, so that each follower finds its own.
    servers.sort_by_key(|it| !it.leads());
    let mut clusters = Vec::<Vec<Server>>::new();
    for server in servers {
        let fitting = clusters
            .iter_mut()
            .filter(|cluster| !cluster.iter().any(|it| it.is_apart_from(&server)));
        match fitting.max_by_key(|cluster| cluster[0].members().contains(&server.status.id)) {
            Some(cluster) => cluster.push(server),
            None => clusters.push(vec![server]),
        }
    }
    let ids = |cluster: &Vec<Server>| {
        let mut ids = Vec::from_iter(cluster.iter().map(|it| it.listed_id));
        ids.sort_unstable();
        ids
    };
    clusters.iter().map(ids).collect()
}
