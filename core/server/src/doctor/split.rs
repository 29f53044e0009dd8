//! The rules for servers that do not belong together.

use super::census::{Server, is_majority};
use super::{Answer, Condition, Diagnosis, MemberView, Observation, View};
use crate::Action;
use crate::cluster::problem_table::{Kind, REMOVED, SEPARATE_CLUSTERS};

/// Returns whether the servers belong to several clusters. Only the operator knows which of them has the wanted data.
pub(super) fn two_clusters(
    observations: &[Observation],
    servers: &[Server<'_>],
    diagnosis: &mut Diagnosis,
) -> bool {
    let mut clusters = Vec::<Vec<Server<'_>>>::new();
    for server in servers.iter().filter(|it| it.has_data()) {
        let fits = |cluster: &&mut Vec<Server<'_>>| {
            cluster
                .iter()
                .all(|other| !is_apart(other, server) && !is_apart(server, other))
        };
        match clusters.iter_mut().find(fits) {
            Some(cluster) => cluster.push(*server),
            None => clusters.push(vec![*server]),
        }
    }
    if clusters.len() < 2 {
        return false;
    }
    // Every node must list the clusters in the same order, because the operator can run the doctor at any of them.
    for cluster in &mut clusters {
        cluster.sort_by_key(|it| it.address);
    }
    clusters.sort_by_key(|it| it[0].address);
    let mut fact = SEPARATE_CLUSTERS.fact.to_owned();
    for (cluster, nodes) in clusters.iter().enumerate() {
        // No log indexes: each cluster has counted its own entries since they parted, so they would mislead.
        let name = |it: &Server<'_>| format!("node {} at {}", it.id, it.address);
        let names = Vec::from_iter(nodes.iter().map(name));
        fact += &format!(".\nCluster {}: {}", cluster + 1, names.join(", "));
        let unwanted = Condition::Unwanted { cluster };
        diagnosis
            .clusters
            .push(nodes.iter().map(|it| it.address.to_owned()).collect());
        for node in nodes {
            diagnosis.step(node.step(Action::Stop).only_if(unwanted));
        }
    }
    let has_silent = observations
        .iter()
        .any(|it| matches!(it.answer, Answer::Silent(_)));
    // All stops come first, so that no node joins a cluster that is given up.
    for (cluster, nodes) in clusters.iter().enumerate() {
        for node in nodes {
            // A handshake does not tell the stores of the members, and a silent node can belong to yet another cluster.
            let others = servers
                .iter()
                .filter(|it| is_apart(it, node) || is_apart(node, it));
            let mut listed = others.flat_map(|it| &it.members);
            let is_new = node.members.len() == 1 && node.removed.is_empty();
            let may_have_volume = (is_new && has_silent)
                || listed.any(|it| it.address == node.address && it.store != node.store);
            let rejoin = node.step(Action::Rejoin);
            let step = if may_have_volume {
                node.step(Action::MountVolume).or(Condition::Lost, rejoin)
            } else {
                rejoin
            };
            diagnosis.step(step.only_if(Condition::Unwanted { cluster }));
        }
    }
    diagnosis.cause(Kind::TwoClusters, None, fact);
    true
}

/// Returns whether `a` has evidence that `b` is in another cluster.
fn is_apart(a: &View, b: &View) -> bool {
    let has_other_origin = match a.cluster.zip(b.cluster) {
        Some((a, b)) => a != b,
        // Within one cluster, a node ID never gets a second store.
        None => {
            a.members.iter().any(|it| it.id == b.id && !b.is(it))
                || a.refuses == Some(b.store)
                || !(knows(a, b) || knows(b, a))
        }
    };
    // `recover` keeps the cluster ID, and removes members that can go on without the recovered node.
    let voters = b.members.iter().filter(|it| it.is_voter);
    let is_removed = |member: &&MemberView| a.members.iter().all(|kept| kept.id != member.id);
    has_other_origin
        || (a.removed.contains(&b.id) && (b.serves() || is_majority(voters, is_removed)))
        || has_joined_abandoned_cluster(a, b)
}

/// Returns whether `b` has joined members that a recovery of `a` has removed, so that `a` has never heard of `b`.
fn has_joined_abandoned_cluster(a: &View, b: &View) -> bool {
    let lists_b = |view: &View| view.members.iter().any(|member| member.id == b.id);
    let voters = b.members.iter().filter(|member| member.is_voter);
    // A node that is only catching up lists former members too, but it lists itself only once it has the entry that adds it.
    lists_b(b)
        && !lists_b(a)
        && !a.removed.contains(&b.id)
        && is_majority(voters, |voter| a.removed.contains(&voter.id))
}

/// Returns whether `a` lists, or has removed, `b` or one of its members.
fn knows(a: &View, b: &View) -> bool {
    let mut ids = b.members.iter().map(|it| it.id).chain([b.id]);
    ids.any(|id| a.removed.contains(&id) || a.members.iter().any(|member| member.id == id))
}

/// Finds running servers that are no longer members. Returns whether the asking node is one, so that its view is useless.
pub(super) fn removed(servers: &[Server<'_>], diagnosis: &mut Diagnosis) -> bool {
    for (index, server) in servers.iter().enumerate().filter(|(_, it)| it.has_data()) {
        let successor = servers
            .iter()
            .find(|it| it.id != server.id && it.removed.contains(&server.id));
        if let Some(problem) = server
            .problems
            .iter()
            .find(|it| it.known_kind() == Kind::RecoveredElsewhere)
        {
            diagnosis.reported_cause(problem, server.node(), server.quote(problem));
        } else if successor.is_some() {
            let fact = REMOVED.fact_with(&[("node", &server.id)]);
            diagnosis.cause(Kind::Removed, server.node(), fact);
        } else {
            continue;
        }
        diagnosis.step(server.step(Action::Stop));
        if index == 0 {
            diagnosis.step(successor.map(|it| it.step(Action::RunDoctor)));
            return true;
        }
    }
    false
}
