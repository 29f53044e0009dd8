//! The rules for what is missing: members, a quorum, or the whole cluster.

use super::census::{BAD_COPY, Census, DIVERGED, LOST_DATA, NO_VOTE, SILENT, Server, is_majority};
use super::{Answer, Condition, Diagnosis, MemberView, Observation, Step, View};
use crate::Action;

/// Explains each missing member, and each running node that is not a member yet.
pub(super) fn members(census: &Census<'_>, diagnosis: &mut Diagnosis) {
    // Witnesses come first, because the removal of a server can need them.
    let mut missing = Vec::from_iter(census.members().filter(|it| census.is_missing(it)));
    missing.sort_by_key(|it| !it.is_witness);
    for member in missing {
        let (kind, mut fact, step) = explain(census, member);
        if census.serves() && !census.can_spare(member.id) {
            fact += ". Do not remove it before the other members are repaired: the cluster would lack a quorum or a sound copy";
        }
        let is_upgrading = census.has(member.id, &[&["not_upgraded"]])
            || census.servers.iter().any(|it| it.is_upgrade_held);
        if is_upgrading && !member.is_witness {
            fact += ". Its removal can finalize the upgrade, which rules out a rollback, unless another member holds the upgrade";
        }
        diagnosis.cause(kind, Some(member.id), fact);
        diagnosis.step(step);
    }
    for server in &census.servers {
        if !census
            .members()
            .any(|it| server.is(it) || it.address == server.address)
        {
            let fact = format!(
                "{} is running, but has not joined. Its log has the reason",
                server.name()
            );
            diagnosis.cause("not_joined", server.node(), fact);
            // With a node ID but no cluster, it waits for a bootstrap that will never happen. A listed peer joins by
            // itself, and can be a voter by the time that the operator acts.
            let is_listed = census.reference.peers.iter().any(|it| it == server.address);
            if census.serves()
                && !is_listed
                && server.id != 0
                && server.cluster.is_none()
                && !server.has_data()
            {
                diagnosis.step(server.step(Action::Rejoin));
            }
        }
    }
}

/// Finds listed peers that neither answer nor are members, as after a restore or a recovery.
pub(super) fn peers(census: &Census<'_>, diagnosis: &mut Diagnosis) {
    for address in &census.reference.peers {
        if let Some(Answer::Silent(reason)) = census.answer_at(address)
            && census.members().all(|it| it.address != *address)
        {
            let fact = format!(
                "{address} is in the peer list, but is no member and does not answer: {reason}. If it is retired, take it \
                 off the list. If it exits because it was removed, its data counts as lost below"
            );
            diagnosis.cause("peer_absent", None, fact);
            // Its data directory can be that of the wanted cluster, so it must show itself first.
            let rejoin = census
                .serves()
                .then(|| Step::new(Action::Rejoin.here(), address));
            diagnosis.step(Step::start(None, address).or(Condition::Lost, rejoin));
        }
    }
}

/// Explains why a witness stays in use although no member is missing, as when a replacement has failed to join.
pub(super) fn second_server(
    observations: &[Observation],
    census: &Census<'_>,
    diagnosis: &mut Diagnosis,
) {
    let servers = census.members().filter(|it| !it.is_witness).count();
    if servers > 1 || !census.reference.reports(&["witness_in_use"]) {
        return;
    }
    let fact =
        "the witness has only one server, so no write has a copy until a second server joins";
    diagnosis.cause("server_missing", None, fact);
    for silent in observations
        .iter()
        .filter(|it| matches!(it.answer, Answer::Silent(_)))
    {
        let rejoin = Step::new(Action::Rejoin.here(), &silent.address);
        diagnosis.step(
            Step::start(None, &silent.address)
                .or(Condition::Lost, census.serves().then_some(rejoin)),
        );
    }
}

fn explain<'a>(census: &Census<'a>, member: &MemberView) -> (&'a str, String, Option<Step>) {
    let (id, address) = (member.id, &member.address);
    let step = |action| census.step(action, id);
    let (replace, remove) = (
        census.take_out(Action::Replace, id),
        census.take_out(Action::Remove, id),
    );
    let is_running = member.is_witness || census.server(id).is_some();
    if is_running && census.has(id, &[LOST_DATA]) {
        let fact = format!(
            "node {id} has lost data, or runs with the wrong data directory, so its vote does not count"
        );
        // A leader never takes back a server that it has excluded.
        let mount = step(Action::MountVolume).or(Condition::Lost, replace.clone());
        return (
            "member_lost_data",
            fact,
            replace.filter(|_| !member.is_witness).or(Some(mount)),
        );
    }
    if let Some((by, problem)) = census.find(id, NO_VOTE).filter(|_| member.is_witness) {
        let step = match &*problem.kind {
            // The witness that answers must keep its record.
            "witness_foreign" => Some(step(Action::CorrectSettings).or(Condition::Lost, remove)),
            "refused_by" => Some(step(Action::CheckDisk).or(Condition::Lost, replace)),
            "witness_superseded" => remove,
            _ => replace,
        };
        return (&problem.kind, by.quote(problem), step);
    }
    match census.answer_at(address).filter(|_| !member.is_witness) {
        Some(Answer::Server(other)) if answers_twice(census, other, address) => {
            let fact = format!(
                "node {} answers at its own address, and also at {address}, the address of node {id}. If that is a second \
                 process with a copy of its data directory, stop it at once: it can vote twice. Otherwise, correct the addresses",
                other.id
            );
            let mount = step(Action::MountVolume).or(Condition::Lost, replace);
            ("duplicate_node", fact, Some(mount))
        }
        Some(Answer::Server(other)) if other.has_data() => {
            let mut fact = format!(
                "node {id} is still a member, but node {} has taken its place at {address}",
                other.id
            );
            // If two members take turns at one address, each diagnosis asks for the other. A learner is not worth that.
            let vacant = vacant_address(census).filter(|_| census.server(other.id).is_some());
            let mount = (vacant.or(member.is_voter.then_some(address)))
                .map(|it| Step::new(Action::MountVolume.at(id), it));
            if remove.is_none() && mount.is_none() {
                fact += ". If it has data, start it on another machine";
            }
            ("member_displaced", fact, remove.or(mount))
        }
        Some(Answer::Server(other)) => {
            let fact =
                format!("node {id} is missing: the node at {address} has an empty data directory");
            let otherwise = if other.id == id { replace } else { remove };
            (
                "volume_missing",
                fact,
                Some(step(Action::MountVolume).or(Condition::Lost, otherwise)),
            )
        }
        Some(Answer::Stranger(reason)) => {
            let fact = format!("{address} does not lead to node {id}: {reason}");
            (
                "wrong_peer",
                fact,
                Some(step(Action::CorrectSettings).or(Condition::Lost, remove)),
            )
        }
        answer => {
            let fact = match (answer, census.find(id, SILENT)) {
                (Some(Answer::Silent(reason)), _) => format!("node {id} does not answer: {reason}"),
                (_, Some((by, _))) if member.is_witness => {
                    format!("witness {id} does not answer node {}", by.id)
                }
                _ => format!("node {id} does not answer"),
            };
            (
                "member_silent",
                fact,
                Some(Step::start(Some(id), address).or(Condition::Lost, replace)),
            )
        }
    }
}

/// Returns the address of a listed peer that is no member, and has no data.
fn vacant_address<'a>(census: &Census<'a>) -> Option<&'a String> {
    census.reference.view.peers.iter().find(|address| {
        census.members().all(|it| it.address != **address)
            && matches!(census.answer_at(address), Some(Answer::Server(it)) if !it.has_data())
    })
}

/// Returns whether a member that has answered at `address` also answers at another address, which is its own.
fn answers_twice(census: &Census<'_>, view: &View, address: &str) -> bool {
    let own = census
        .member(view.id)
        .filter(|it| view.is(it) && it.address != address);
    own.is_some_and(|member| {
        matches!(census.answer_at(&member.address), Some(Answer::Server(it)) if it.is(member))
    })
}

/// If nothing serves because members are missing, says what cannot be known, and adds the last resort to the last step.
pub(super) fn quorum(census: &Census<'_>, diagnosis: &mut Diagnosis) {
    let is_lost = |it: &MemberView| {
        census.is_missing(it) || census.has(it.id, &[&["witness_storage_failed"]])
    };
    let new_voters = &census.reference.new_voters;
    let has_majority = is_majority(census.members().filter(|it| it.is_voter), |it| !is_lost(it))
        && (new_voters.is_empty()
            || is_majority(
                census.members().filter(|it| new_voters.contains(&it.id)),
                |it| !is_lost(it),
            ));
    let is_awaited = |it| is_lost(it) && census.has(it.id, &[&["witness_ahead"]]);
    let awaited = census.members().find(|it| is_awaited(it));
    let mut fact = match awaited {
        _ if census.serves() => return,
        Some(MemberView { id, .. }) => format!(
            "node {id} has committed with the witness, so it can have the only copy of recent writes. The doctor cannot know \
             whether it is down, or cut off and still serving"
        ),
        None if has_majority => return,
        None => "too few voters answer. The doctor cannot know whether the others are down, or cut off and still serving, \
                 nor which writes they have".to_owned(),
    };
    let survivors = census.members().filter_map(|it| census.server(it.id));
    let is_usable = |it: &Server<'_>| {
        it.has_data() && !census.has(it.id, &[BAD_COPY]) && !it.reports(&["fetching_database"])
    };
    let survivors = Vec::from_iter(survivors.filter(is_usable));
    // A diverged state continues only if it is the last one.
    let rank = |it: &&Server<'_>| (!census.has(it.id, &[DIVERGED]), it.last_entry);
    let last_resort = match survivors.iter().rev().max_by_key(rank) {
        _ if survivors.iter().any(|it| it.serves.is_none()) => {
            fact += ". A survivor does not report its log, so only `recover` without its flag can compare the survivors";
            None
        }
        // Another server may have been recovered already.
        _ if survivors
            .iter()
            .any(|it| it.reports(&["witness_superseded"])) =>
        {
            None
        }
        Some(survivor) => {
            let is_gone =
                |it: &MemberView| is_lost(it) && !census.has(it.id, &[&["recovery_unfinished"]]);
            let without_witness = census.members().any(|it| it.is_witness && is_gone(it));
            Some(
                Step {
                    without_witness,
                    ..survivor.step(Action::Recover)
                }
                .only_if(Condition::MajorityLost),
            )
        }
        None => Some(
            census
                .reference
                .step(Action::Restore)
                .only_if(Condition::AllLost),
        ),
    };
    diagnosis.cause("unknown", None, fact);
    let brings_back = |it: &&mut Step| {
        it.remedy
            .node
            .and_then(|id| census.member(id))
            .is_some_and(is_lost)
    };
    match diagnosis.steps.iter_mut().rfind(brings_back) {
        Some(step) => step.alternatives.extend(last_resort),
        None => diagnosis.step(Step {
            alternatives: Vec::from_iter(last_resort),
            ..Step::new(Action::Wait.here(), "")
        }),
    }
}

/// Offers the data of a removed server before a restore. A member can be replaced before its successor has a copy.
pub(super) fn former_members(diagnosis: &mut Diagnosis) {
    let restore = diagnosis.steps.iter_mut().find_map(|step| {
        let mut alternatives = step.alternatives.iter();
        let index = alternatives.position(|it| it.only_if == Some(Condition::AllLost))?;
        Some((step, index))
    });
    if let Some((step, index)) = restore {
        let recover = Step::new(Action::Recover.here(), "").only_if(Condition::OnlyRemoved);
        step.alternatives.insert(index, recover);
    }
}

/// Explains why no server with data has given its status.
pub(super) fn cluster(
    observations: &[Observation],
    servers: &[Server<'_>],
    diagnosis: &mut Diagnosis,
) {
    for server in servers {
        for problem in server
            .problems
            .iter()
            .filter(|it| !["no_leader", "unreachable"].contains(&&*it.kind))
        {
            diagnosis.cause(&problem.kind, server.node(), server.quote(problem));
            if problem.remedy.action == Action::CorrectSettings || problem.kind == "refused_by" {
                diagnosis.step(server.step(Action::CorrectSettings));
            }
        }
    }
    if let Some(member) = servers.iter().find(|it| it.has_data()) {
        let fact = format!(
            "the doctor cannot know more from here: node {} has data, but reports only to members",
            member.id
        );
        diagnosis.cause("unknown", None, fact);
        diagnosis.steps = vec![member.step(Action::RunDoctor)];
        return;
    }
    let mut problems = servers.iter().flat_map(|it| &it.problems);
    let expects_data = problems.any(|it| it.remedy.action == Action::MountVolume);
    let is_silent = |it: &Observation| matches!(it.answer, Answer::Silent(_));
    if !expects_data && observations.iter().any(is_silent) {
        // The silent peer may be lost, and a volume that is not mounted can then be the last copy.
        for server in servers {
            let mount = Step::new(Action::MountVolume.here(), server.address);
            diagnosis.step(mount.only_if(Condition::VolumeMissing));
        }
    }
    for Observation { address, answer } in observations {
        match answer {
            Answer::Silent(reason) => {
                diagnosis.cause(
                    "member_silent",
                    None,
                    format!("{address} does not answer: {reason}"),
                );
                diagnosis.step(Step::start(None, address));
            }
            Answer::Stranger(reason) => diagnosis.cause(
                "wrong_peer",
                None,
                format!("{address} is no peer: {reason}"),
            ),
            Answer::Server(_) if expects_data => {
                diagnosis.step(Step::new(Action::MountVolume.here(), address));
            }
            Answer::Server(_) => {}
        }
    }
    diagnosis.cause(
        "unknown",
        None,
        "no node that answers has data. The doctor cannot know whether a cluster has existed",
    );
    if let Some((step, first)) = diagnosis.steps.last_mut().zip(servers.first()) {
        step.alternatives
            .push(first.step(Action::Restore).only_if(Condition::AllLost));
    }
    former_members(diagnosis);
}
