//! The rules for what is missing: members, a quorum, or the whole cluster.

use raftbare::NodeId;
use raftbare::replica::Problem;

use super::census::{
    BAD_COPY, Census, DIVERGED, LOST_DATA, NO_VOTE, Reported, SILENT, Server, is_majority,
};
use super::{Answer, Condition, Diagnosis, MemberView, Observation, Step, View};
use crate::cluster::problem_table::{
    ASK_A_MEMBER, BOOTSTRAP_FORBIDDEN, DUPLICATE_NODE, Kind, MEMBER_DISPLACED, NO_DATA, NO_QUORUM,
    NO_SOUND_SNAPSHOT, NOT_A_PEER, NOT_THE_MEMBER, ONLY_COPY_MISSING, PEER_ABSENT, SERVER_MISSING,
    VOLUME_MISSING,
};
use crate::net::handshake::Refusal;
use crate::{Action, Finding};

/// Explains each missing member, and each running node that is not a member yet.
pub(super) fn members(census: &Census<'_>, diagnosis: &mut Diagnosis) {
    // Witnesses come first, because the removal of a server can need them.
    let mut missing = Vec::from_iter(census.members().filter(|it| census.is_missing(it)));
    missing.sort_by_key(|it| !it.is_witness);
    for member in missing {
        let Absence {
            kind,
            mut fact,
            step,
        } = explain(census, member);
        if census.serves() && !census.can_spare(member.id) {
            fact += ". Do not remove it before the other members are repaired: the cluster would lack a quorum or a sound copy";
        }
        let is_upgrading = census.has(member.id, &[&[Kind::NotUpgraded]])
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
            diagnosis.cause(Kind::NotJoined, server.node(), fact);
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

/// Finds listed peers that neither answer nor are members, as after a removal, a restore or a recovery. Only the operator
/// knows whether such a peer is still wanted.
pub(super) fn peers(census: &Census<'_>, diagnosis: &mut Diagnosis) {
    for address in &census.reference.peers {
        if let Some(Answer::Silent(reason)) = census.answer_at(address)
            && census.members().all(|it| it.address != *address)
        {
            let fact = PEER_ABSENT.fact_with(&[("address", address), ("reason", reason)]);
            diagnosis.cause(Kind::PeerAbsent, None, fact);
            let unlist = Step::new(Action::Unlist.here(), address);
            diagnosis.step(unlist.only_if(Condition::Decommissioned));
            // Its data directory can be that of the wanted cluster, so it must show itself first.
            let rejoin = census
                .serves()
                .then(|| Step::new(Action::Rejoin.here(), address));
            let start = Step::start(None, address).only_if(Condition::Needed);
            diagnosis.step(start.or(Condition::Refused, rejoin));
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
    if servers > 1 || !census.reference.reports(&[Kind::WitnessInUse]) {
        return;
    }
    diagnosis.cause(Kind::ServerMissing, None, SERVER_MISSING.fact);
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

/// Why a member is missing, and what brings it back.
struct Absence {
    kind: Kind,
    fact: String,
    /// `None` if only a removal would help, and that is not safe now.
    step: Option<Step>,
}

fn explain(census: &Census<'_>, member: &MemberView) -> Absence {
    let id = member.id;
    let address = &member.address;
    let step = |action| census.step(action, id);
    let replace = census.take_out(Action::Replace, id);
    let remove = census.take_out(Action::Remove, id);
    let is_running = member.is_witness || census.server(id).is_some();
    if is_running && census.has(id, &[LOST_DATA]) {
        let mount = step(Action::MountVolume).or(Condition::Lost, replace.clone());
        return Absence {
            kind: Kind::MemberLostData,
            fact: format!(
                "node {id} has lost data, or runs with the wrong data directory, so it does not count toward a commit"
            ),
            // A leader never takes back a server that it has excluded.
            step: replace.filter(|_| !member.is_witness).or(Some(mount)),
        };
    }
    if member.is_witness
        && let Some(Reported { by, problem }) = census.find(id, NO_VOTE)
    {
        let kind = problem.known_kind();
        let step = match kind {
            // The witness that answers must keep its record.
            Kind::WitnessForeign => Some(step(Action::CorrectSettings).or(Condition::Lost, remove)),
            Kind::RefusedBy => Some(step(Action::CheckDisk).or(Condition::Lost, replace)),
            Kind::WitnessSuperseded => remove,
            _ => replace,
        };
        let fact = by.quote(problem);
        return Absence { kind, fact, step };
    }
    match census.answer_at(address).filter(|_| !member.is_witness) {
        Some(Answer::Server(other)) if answers_twice(census, other, address) => Absence {
            kind: Kind::DuplicateNode,
            fact: DUPLICATE_NODE.fact_with(&[
                ("node", &id),
                ("other", &other.id),
                ("address", address),
            ]),
            step: Some(step(Action::MountVolume).or(Condition::Lost, replace)),
        },
        Some(Answer::Server(other)) if other.has_data() => displaced(census, member, other, remove),
        Some(Answer::Server(empty)) => {
            let otherwise = if empty.id == id { replace } else { remove };
            Absence {
                kind: Kind::VolumeMissing,
                fact: VOLUME_MISSING.fact_with(&[("node", &id), ("address", address)]),
                step: Some(step(Action::MountVolume).or(Condition::Lost, otherwise)),
            }
        }
        Some(Answer::Stranger(reason)) if *reason == Refusal::TooOld.to_string() => Absence {
            kind: Kind::WrongPeer,
            fact: format!("node {id} at {address} cannot take part: {reason}"),
            step: Some(step(Action::CorrectBinary)),
        },
        Some(Answer::Stranger(reason)) => Absence {
            kind: Kind::WrongPeer,
            fact: NOT_THE_MEMBER.fact_with(&[
                ("node", &id),
                ("address", address),
                ("reason", reason),
            ]),
            step: Some(step(Action::CorrectSettings).or(Condition::Lost, remove)),
        },
        answer => Absence {
            kind: Kind::MemberSilent,
            fact: match (answer, census.find(id, SILENT)) {
                (Some(Answer::Silent(reason)), _) => format!("node {id} does not answer: {reason}"),
                (_, Some(Reported { by, .. })) if member.is_witness => {
                    format!("witness {id} does not answer node {}", by.id)
                }
                _ => format!("node {id} does not answer"),
            },
            step: Some(Step::start(Some(id), address).or(Condition::Lost, replace)),
        },
    }
}

/// Explains a member at whose address `other` runs with its own data.
fn displaced(
    census: &Census<'_>,
    member: &MemberView,
    other: &View,
    remove: Option<Step>,
) -> Absence {
    let id = member.id;
    let address = &member.address;
    let mut fact =
        MEMBER_DISPLACED.fact_with(&[("node", &id), ("other", &other.id), ("address", address)]);
    // If two members take turns at one address, each diagnosis asks for the other, and neither can give the other its
    // database. So a vacant address is better, and a learner is not worth taking turns.
    let vacant = vacant_address(census).filter(|_| census.server(other.id).is_some());
    let new_address = vacant.or(member.is_voter.then_some(address));
    let mount = new_address.map(|address| Step::new(Action::MountVolume.at(id), address));
    let step = remove.or(mount);
    if step.is_none() {
        fact += ". If it has data, start it on another machine";
    }
    Absence {
        kind: Kind::MemberDisplaced,
        fact,
        step,
    }
}

/// Returns the address of a listed peer that is not a member, and has no data.
fn vacant_address<'a>(census: &Census<'a>) -> Option<&'a String> {
    census.reference.view.peers.iter().find(|address| {
        census.members().all(|member| member.address != **address)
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
    if census.serves() {
        return;
    }
    let is_awaited = |member: &&MemberView| {
        is_lost(census, member) && census.has(member.id, &[&[Kind::WitnessAhead]])
    };
    let mut fact = match census.members().find(is_awaited) {
        Some(member) => ONLY_COPY_MISSING.fact_with(&[("node", &member.id)]),
        None if !has_quorum(census, |member| !is_lost(census, member)) => NO_QUORUM.fact.to_owned(),
        None if waits_for_sound_snapshot(census) => NO_SOUND_SNAPSHOT.fact.to_owned(),
        None => return,
    };
    let is_usable = |server: &Server<'_>| {
        server.has_data()
            && !census.has(server.id, &[BAD_COPY])
            && !server.reports(&[Kind::FetchingDatabase])
    };
    let servers = census
        .members()
        .filter_map(|member| census.server(member.id));
    let survivors = Vec::from_iter(servers.filter(is_usable));
    let last_resort = if survivors.iter().any(|it| it.serves.is_none()) {
        fact += ". A survivor does not report its log, so only `recover` without its flag can compare the survivors";
        None
    } else {
        last_resort(census, &survivors)
    };
    diagnosis.cause(Kind::Unknown, None, fact);
    let brings_back = |step: &&mut Step| {
        let member = step.remedy.node.and_then(|id| census.member(id));
        member.is_some_and(|member| is_lost(census, member))
    };
    match diagnosis.steps.iter_mut().rfind(brings_back) {
        Some(step) => step.alternatives.extend(last_resort),
        None => diagnosis.step(Step {
            alternatives: Vec::from_iter(last_resort),
            ..Step::wait()
        }),
    }
}

/// Returns whether a member cannot vote in an election.
fn is_lost(census: &Census<'_>, member: &MemberView) -> bool {
    census.is_missing(member) || census.has(member.id, &[&[Kind::WitnessStorageFailed]])
}

/// During joint consensus, both sets of voters need a majority.
fn has_quorum(census: &Census<'_>, counts: impl Fn(&MemberView) -> bool) -> bool {
    let counts = |member: &&MemberView| counts(member);
    let new_ids = &census.reference.new_voters;
    let voters = census.members().filter(|member| member.is_voter);
    let new_voters = census
        .members()
        .filter(|member| new_ids.contains(&member.id));
    is_majority(voters, counts) && (new_ids.is_empty() || is_majority(new_voters, counts))
}

/// Returns whether a quorum needs a member from which a diverged leader withholds its snapshot, while another member is lost.
/// Only that other member can then have the right state for the entries that the leader has compacted.
fn waits_for_sound_snapshot(census: &Census<'_>) -> bool {
    let is_withheld = census
        .servers
        .iter()
        .any(|it| it.reports(&[Kind::SnapshotWithheld]));
    let can_commit = |member: &MemberView| {
        !is_lost(census, member) && !census.has(member.id, &[&[Kind::MemberRejectsEntries]])
    };
    is_withheld
        && census.members().any(|member| is_lost(census, member))
        && !has_quorum(census, can_commit)
}

/// Returns the recovery of the best survivor, or a restore if there is none.
fn last_resort(census: &Census<'_>, survivors: &[Server<'_>]) -> Option<Step> {
    // Another server may have been recovered already.
    if survivors
        .iter()
        .any(|it| it.reports(&[Kind::WitnessSuperseded]))
    {
        return None;
    }
    // A diverged state continues only if it is the last one.
    let rank = |server: &&Server<'_>| (!census.has(server.id, &[DIVERGED]), server.last_entry);
    let Some(best) = survivors.iter().rev().max_by_key(rank) else {
        return Some(
            census
                .reference
                .step(Action::Restore)
                .only_if(Condition::AllLost),
        );
    };
    // A witness that an unfinished recovery has dismissed still answers, so the next attempt can use it.
    let is_gone = |member: &MemberView| {
        is_lost(census, member) && !census.has(member.id, &[&[Kind::RecoveryUnfinished]])
    };
    let recover = Step {
        without_witness: census.members().any(|it| it.is_witness && is_gone(it)),
        ..best.step(Action::Recover)
    };
    Some(recover.only_if(Condition::MajorityLost))
}

/// Offers the data of a removed server before a restore. A member can be replaced before its successor has a copy.
pub(super) fn former_members(diagnosis: &mut Diagnosis) {
    let restore = diagnosis.steps.iter_mut().find_map(|step| {
        let mut alternatives = step.alternatives.iter();
        let index =
            alternatives.position(|alternative| alternative.only_if == Some(Condition::AllLost))?;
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
        for problem in server.problems.iter().filter(|problem| {
            ![Kind::NoLeader, Kind::Unreachable, Kind::Unknown].contains(&problem.known_kind())
        }) {
            diagnosis.reported_cause(problem, server.node(), server.quote(problem));
            if problem.remedy.action == Action::CorrectSettings
                || problem.known_kind() == Kind::RefusedBy
            {
                diagnosis.step(server.step(Action::CorrectSettings));
            }
        }
    }
    if let Some(member) = servers.iter().find(|it| it.has_data()) {
        let fact = ASK_A_MEMBER.fact_with(&[("node", &member.id)]);
        diagnosis.cause(Kind::Unknown, None, fact);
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
                    Kind::MemberSilent,
                    None,
                    format!("{address} does not answer: {reason}"),
                );
                diagnosis.step(Step::start(None, address));
            }
            Answer::Stranger(reason) => diagnosis.cause(
                Kind::WrongPeer,
                None,
                NOT_A_PEER.fact_with(&[("address", address), ("reason", reason)]),
            ),
            Answer::Server(_) if expects_data => {
                diagnosis.step(Step::new(Action::MountVolume.here(), address));
            }
            Answer::Server(_) => {}
        }
    }
    diagnosis.cause(Kind::Unknown, None, NO_DATA.fact);
    if let Some((step, first)) = diagnosis.steps.last_mut().zip(servers.first()) {
        step.alternatives
            .push(first.step(Action::Restore).only_if(Condition::AllLost));
    }
    former_members(diagnosis);
    diagnosis.step(init(observations, servers));
}

/// Returns the step that creates a new cluster at the first peer, if the nodes wait for nothing else.
fn init(observations: &[Observation], servers: &[Server<'_>]) -> Option<Step> {
    let awaits_init = Finding::of(Problem::Troubled {
        node: NodeId::new(0),
        trouble: BOOTSTRAP_FORBIDDEN,
    });
    let mut problems = servers.iter().flat_map(|server| &server.problems);
    problems.find(|problem| **problem == awaits_init)?;
    let first = observations.iter().map(|peer| &peer.address).min()?;
    Some(Step::new(Action::Init.here(), first).only_if(Condition::NewCluster))
}
