//! Derives the next step of a node with a peer list from one survey of its peers.

use raftbare_service::bootstrap;
use raftbare_service::engine::{Member, MemberState};

use super::waiting::Wait;
use crate::cluster::problem_table::{
    BOOTSTRAP_FORBIDDEN, BOOTSTRAPPING, LISTS_DIFFER, NO_LEADER, PEERS_MISSING, TWO_CLUSTERS,
    WRONG_PEER,
};
use crate::net::handshake::PeerInfo;
use crate::net::handshake::survey::{EmptyState, LogState, StoreState};
use crate::net::surveyor::{Findings, Found};

/// The next step of a node without a store, unless it must wait.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum EmptyStep {
    /// Create a store with this initial cluster, whose first member is this node.
    Bootstrap(Vec<Member>),
    /// Create a store: the membership has bound this node ID to this node's store ID.
    Adopt(u64),
    /// Ask the leader at this address for this node ID.
    Join(String, u64),
}

/// The next step of a running node that is not a working voter yet, unless it must wait.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum StoredStep {
    /// Ask the leader at this address to make this node a voter.
    Join(String),
    /// Discard the blank store, which can never be part of a working cluster, and start over.
    Discard,
}

/// A node with a store, and the address at which it has responded.
type Stored<'a> = (&'a str, &'a PeerInfo, &'a StoreState);

/// `witnesses` are the node IDs of the configured witnesses, which no server may take.
pub(crate) fn without_store(
    (own, state): (&PeerInfo, &EmptyState),
    witnesses: &[u64],
    mut findings: Findings,
) -> Result<EmptyStep, Wait> {
    insert_own(&mut findings, own, Found::Empty(own.clone(), state.clone()))?;
    let leader = leader(&findings)?;
    for (_, _, state) in stored(&findings) {
        // A follower's record of a learner can be uncommitted. The initial members have no leader to ask.
        let is_binding = |it: &&Member| state.is_leader || it.standing == MemberState::Member;
        let mut members = state.members.iter().filter(is_binding);
        if let Some(member) = members.find(|it| it.store == own.store) {
            return Ok(EmptyStep::Adopt(member.id));
        }
    }
    let ids_from = |first: u64| {
        let ids = (first..=u64::MAX).chain(1..);
        ids.filter(|id| !witnesses.contains(id))
    };
    if let Some((address, _, state)) = leader {
        let id = ids_from(state.free_id).next().unwrap_or(state.free_id);
        return Ok(EmptyStep::Join(address.to_owned(), id));
    }
    check_no_data(&findings)?;
    let first = state.peers.first().unwrap_or(&own.address);
    let mut members = Vec::new();
    for (id, (address, found)) in ids_from(1).zip(&findings) {
        let Found::Empty(peer, theirs) = found else {
            return Err(Wait::new(BOOTSTRAPPING, format!("{address} has a store")));
        };
        if theirs.peers != state.peers {
            let (own, theirs) = (state.peers.join(","), theirs.peers.join(","));
            let detail = format!("this node lists {own}, but {address} lists {theirs}");
            return Err(Wait::new(LISTS_DIFFER, detail));
        }
        // Otherwise, one node that has two listed addresses would get two votes.
        if peer.address != *address {
            let detail = format!("{address} leads to the peer {}", peer.address);
            return Err(Wait::new(WRONG_PEER, detail));
        }
        if !theirs.may_bootstrap {
            let detail = format!("{address} does not allow it; the first peer is {first}");
            return Err(Wait::new(BOOTSTRAP_FORBIDDEN, detail));
        }
        members.push(Member {
            id,
            address: address.clone(),
            store: peer.store,
            standing: MemberState::Member,
        });
    }
    let ids = Vec::from_iter(members.iter().map(|it| it.id));
    let is_due =
        |member: &Member| member.store == own.store && bootstrap::is_due(member.id, &ids, |_| true);
    match members.iter().any(is_due) {
        true => Ok(EmptyStep::Bootstrap(members)),
        false => Err(Wait::new(BOOTSTRAPPING, "all peers are empty")),
    }
}

pub(crate) fn with_store(
    (own, state): (&PeerInfo, &StoreState),
    mut findings: Findings,
) -> Result<StoredStep, Wait> {
    insert_own(
        &mut findings,
        own,
        Found::Stored(own.clone(), state.clone()),
    )?;
    if let Some((address, _, leader)) = leader(&findings)? {
        let is_member = leader.members.iter().any(|it| it.store == own.store);
        return Ok(match is_member || state.log == LogState::Written {
            true => StoredStep::Join(address.to_owned()),
            false => StoredStep::Discard,
        });
    }
    check_no_data(&findings)?;
    // All listed peers have responded, and none has data. So a member that is not among them has lost its store.
    let is_present = |member: &&Member| {
        let mut peers = findings.values().filter_map(Found::info);
        peers.any(|peer| peer.store == member.store)
    };
    let can_succeed = match state.log {
        LogState::Empty => stored(&findings).any(|it| it.2.log != LogState::Empty),
        _ => 2 * state.members.iter().filter(is_present).count() > state.members.len(),
    };
    match can_succeed {
        true => Err(Wait::new(BOOTSTRAPPING, "no leader is elected yet")),
        false => Ok(StoredStep::Discard),
    }
}

/// Fails if this node and its peers have data of different clusters.
pub(crate) fn check_one_cluster(
    (own, state): (PeerInfo, StoreState),
    mut findings: Findings,
) -> Result<(), Wait> {
    findings.insert(own.address.clone(), Found::Stored(own, state));
    leader(&findings).map(drop)
}

/// Records this node at its own address, unless another node responds there. Behind NAT, a node may not reach itself.
fn insert_own(findings: &mut Findings, own: &PeerInfo, found: Found) -> Result<(), Wait> {
    let before = findings.insert(own.address.clone(), found);
    match before.as_ref().and_then(Found::info) {
        Some(other) if other.store != own.store => {
            let detail = format!(
                "{}, this node's address, leads to another node",
                own.address
            );
            Err(Wait::new(WRONG_PEER, detail))
        }
        _ => Ok(()),
    }
}

fn stored(findings: &Findings) -> impl Iterator<Item = Stored<'_>> + Clone {
    findings.iter().filter_map(|(address, found)| match found {
        Found::Stored(peer, state) => Some((address.as_str(), peer, state)),
        _ => None,
    })
}

/// Returns the leader, if one has responded. Fails if the peers have data of different clusters.
fn leader(findings: &Findings) -> Result<Option<Stored<'_>>, Wait> {
    let with_data = stored(findings).filter(|it| it.2.log == LogState::Written);
    for a in with_data.clone() {
        if let Some(b) = with_data.clone().find(|b| are_foreign(a, *b)) {
            let detail = format!("{} and {} belong to different clusters", a.0, b.0);
            return Err(Wait::new(TWO_CLUSTERS, detail));
        }
    }
    // Of two leaders, one is deposed and can commit nothing. It steps down within seconds.
    Ok(stored(findings).find(|it| it.2.is_leader))
}

fn are_foreign((_, a, of_a): Stored<'_>, (_, b, of_b): Stored<'_>) -> bool {
    if let (Some(a), Some(b)) = (a.cluster, b.cluster) {
        return a != b;
    }
    // A node may not know its cluster ID until the first commit since its start, but it knows the members in its log.
    let is_shared = |member: &Member| of_b.members.iter().any(|other| other.store == member.store);
    !(of_a.members.is_empty() || of_b.members.is_empty() || of_a.members.iter().any(is_shared))
}

/// Fails unless every peer has responded, and has no data.
fn check_no_data(findings: &Findings) -> Result<(), Wait> {
    let (mut trouble, mut details) = (None, Vec::new());
    for (address, found) in findings {
        let (rank, detail) = match found {
            Found::Nothing(reason) => ((0, PEERS_MISSING), reason.clone()),
            Found::Stranger(reason) => ((1, WRONG_PEER), reason.clone()),
            Found::Stored(peer, state) if state.log == LogState::Written => {
                ((2, NO_LEADER), format!("node {} has data", peer.id))
            }
            Found::Stored(..) | Found::Empty(..) => continue,
        };
        trouble = trouble.into_iter().chain([rank]).max_by_key(|it| it.0);
        details.push(format!("{address}: {detail}"));
    }
    trouble.map_or(Ok(()), |it| Err(Wait::new(it.1, details.join("; "))))
}

#[cfg(test)]
mod tests {
    use raftbare_kit::bootstrap::{Case, Outcome, Response};

    use super::*;

    /// The node with the store ID `store`, at the address that sorts at this position.
    fn info(store: u64) -> PeerInfo {
        PeerInfo {
            address: format!("127.0.0.1:{store}"),
            store,
            ..PeerInfo::of_id(0)
        }
    }

    fn empty(stores: &[u64]) -> EmptyState {
        EmptyState {
            peers: stores.iter().map(|it| info(*it).address).collect(),
            may_bootstrap: true,
        }
    }

    fn state(log: LogState, stores: &[u64]) -> StoreState {
        let member = |&store: &u64| Member {
            id: store,
            address: info(store).address,
            store,
            standing: MemberState::Member,
        };
        StoreState {
            log,
            is_leader: false,
            leader_address: None,
            members: stores.iter().map(member).collect(),
            free_id: 9,
        }
    }

    /// Findings at the addresses 2, 3 and so on.
    fn at_others(found: impl IntoIterator<Item = Found>) -> Findings {
        (2..).map(|it| info(it).address).zip(found).collect()
    }

    #[test]
    fn a_node_decides_as_the_table_says() {
        for case in Case::all("peers") {
            let (own, ids) = (info(case.id), case.initial_cluster());
            let find = |&(id, response): &(u64, Response)| {
                let found = match response {
                    Response::Silent => Found::Nothing(String::new()),
                    Response::New | Response::Blank => Found::Empty(info(id), empty(&ids)),
                    Response::Other => Found::Empty(info(id), empty(&[id, 9])),
                    Response::Member | Response::Knows => {
                        Found::Stored(info(id), state(LogState::Written, &[id, 9]))
                    }
                };
                (info(id).address, found)
            };
            let findings = case.peers.iter().map(find).collect();
            let outcome = match case.has_data {
                true => {
                    let step = with_store((&own, &state(LogState::Written, &[case.id])), findings);
                    step.map_or(Outcome::Wait, |it| panic!("{}: {it:?}", case.row))
                }
                false => match without_store((&own, &empty(&ids)), &[], findings) {
                    Ok(EmptyStep::Bootstrap(_)) => Outcome::Bootstrap,
                    Ok(step) => panic!("{}: {step:?}", case.row),
                    Err(_) => Outcome::Wait,
                },
            };
            assert_eq!(outcome, case.outcome, "{}", case.row);
        }
    }

    #[test]
    fn one_node_with_two_addresses_does_not_bootstrap() {
        let list = empty(&[1, 2, 3]);
        let twice = [2, 2].map(|it| Found::Empty(info(it), list.clone()));
        let step = without_store((&info(1), &list), &[], at_others(twice));
        assert_eq!(step.unwrap_err().trouble, WRONG_PEER);
    }

    #[test]
    fn a_cluster_without_a_leader_is_told_apart_by_its_members() {
        let mut leader = state(LogState::Written, &[2, 4]);
        leader.is_leader = true;
        let step = |members| {
            let other = Found::Stored(info(3), state(LogState::Written, members));
            let findings = at_others([Found::Stored(info(2), leader.clone()), other]);
            without_store((&info(1), &empty(&[1, 2, 3])), &[9], findings)
                .map_err(|wait| wait.trouble)
        };
        assert_eq!(step(&[2, 3]), Ok(EmptyStep::Join(info(2).address, 10)));
        assert_eq!(step(&[3, 5]), Err(TWO_CLUSTERS));
    }

    #[test]
    fn a_bootstrap_is_abandoned_only_if_it_cannot_succeed() {
        let new = |store| Found::Empty(PeerInfo { store, ..info(0) }, empty(&[1, 2, 3]));
        let silent = || Found::Nothing(String::new());
        let stored = |log| Found::Stored(info(2), state(log, &[]));
        for (log, others, is_abandoned) in [
            (LogState::Initial, [new(2), new(7)], false),
            (LogState::Initial, [stored(LogState::Empty), new(7)], false),
            (LogState::Initial, [new(6), silent()], false),
            (LogState::Initial, [new(6), new(7)], true),
            (LogState::Empty, [stored(LogState::Initial), new(7)], false),
            (LogState::Empty, [stored(LogState::Written), new(7)], false),
            (LogState::Empty, [stored(LogState::Empty), silent()], false),
            (LogState::Empty, [stored(LogState::Empty), new(7)], true),
            (LogState::Written, [new(6), new(7)], false),
        ] {
            let case = format!("{log:?} {others:?}");
            let step = with_store((&info(1), &state(log, &[1, 2, 3])), at_others(others));
            assert_eq!(step == Ok(StoredStep::Discard), is_abandoned, "{case}");
        }
    }
}
