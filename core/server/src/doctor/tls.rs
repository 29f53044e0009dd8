//! The rules for TLS handshakes that fail.
//!
//! A node behind such a handshake is running, but looks missing or misconfigured to the other rules. They would restart or
//! give up healthy nodes, so they wait until the files are corrected.

use super::census::{Census, Server};
use super::{Answer, Condition, Diagnosis, FailedHandshake, Observation, Step};
use crate::cluster::problem_table::{BAD_FILES_AT, Kind, NO_HANDSHAKE_AT};
use crate::{Action, Remedy};

/// A node, by what is known of it.
#[derive(Clone, Copy)]
struct End<'a> {
    id: Option<u64>,
    address: &'a str,
}

impl<'a> End<'a> {
    fn of(server: Server<'a>) -> Self {
        let (id, address) = (server.node(), server.address);
        Self { id, address }
    }

    fn is(self, other: Self) -> bool {
        match self.id.zip(other.id) {
            Some((id, other_id)) => id == other_id,
            None => self.address == other.address,
        }
    }

    fn name(self) -> String {
        match self.id {
            Some(id) => format!("node {id}"),
            None => format!("the node at {}", self.address),
        }
    }
}

/// What one node has found wrong with the TLS files of itself or of a peer.
struct Complaint<'a> {
    by: End<'a>,
    about: End<'a>,
    /// [`Kind::CertificateInvalid`], or [`Kind::TlsMismatch`] if either end can be at fault.
    kind: Kind,
    fact: String,
}

/// Adds the files to correct, if any handshake fails. Returns whether the failures hide members from each other.
pub(super) fn handshakes(
    observations: &[Observation],
    servers: &[Server<'_>],
    diagnosis: &mut Diagnosis,
) -> bool {
    let Some(&asker) = servers.first() else {
        return false;
    };
    let mut complaints = observed(asker, servers);
    complaints.extend(reported(servers));
    let is_own = |it: &Complaint<'_>| it.by.is(it.about);
    // With invalid files, the asking node could not have recognized a peer, whatever else has ended the attempt.
    let is_blind = complaints.iter().any(|it| it.about.is(End::of(asker)))
        && observations
            .iter()
            .any(|it| !matches!(it.answer, Answer::Server(_)));
    if !is_blind && complaints.iter().all(is_own) {
        return false;
    }
    // A node knows its own files best, and a certain defect explains a mismatch.
    complaints.sort_by_key(|it| (!is_own(it), it.kind == Kind::TlsMismatch));
    let strangers = asker
        .failed_handshakes
        .iter()
        .filter(|it| !it.is_peers_fault);
    let is_outnumbered = strangers.count() > servers.len();
    let census = Census::take(observations, servers);
    let mut culprits = Vec::<End<'_>>::new();
    for complaint in &complaints {
        let is_known = |end: End<'_>| culprits.iter().any(|culprit| culprit.is(end));
        let is_mismatch = complaint.kind == Kind::TlsMismatch;
        if is_known(complaint.about) || (is_mismatch && is_known(complaint.by)) {
            continue;
        }
        let culprit = match is_mismatch && is_outnumbered {
            true => complaint.by,
            false => complaint.about,
        };
        culprits.push(culprit);
        diagnosis.cause(complaint.kind, culprit.id, &complaint.fact);
        diagnosis.step(renewal(culprit, census.as_ref()));
    }
    census.is_none() || culprits.iter().any(|it| it.id.is_some())
}

/// Adds what cannot wait for the new files, and is safe whatever the hidden members hold.
pub(super) fn urgent(census: &Census<'_>, diagnosis: &mut Diagnosis) {
    for member in census.members().filter(|it| census.is_missing(it)) {
        if let Some(Answer::Silent(reason)) = census.answer_at(&member.address) {
            let (id, address) = (member.id, &member.address);
            let fact = format!("node {id} does not answer: {reason}");
            diagnosis.cause(Kind::MemberSilent, Some(id), fact);
            diagnosis.step(Step::start(Some(id), address));
        }
    }
    for found in census.problems() {
        if found.problem.known_kind() == Kind::StoreMissing {
            let by = found.by;
            diagnosis.reported_cause(found.problem, by.node(), by.quote(found.problem));
            diagnosis.step(by.serves().then(|| by.step(Action::Backup)));
        }
    }
    diagnosis.sort();
}

/// The address of a lost member can lead to a process with unrelated certificates.
fn renewal(end: End<'_>, census: Option<&Census<'_>>) -> Step {
    let remedy = Remedy {
        action: Action::RenewCertificate,
        node: end.id,
    };
    let remove = census.zip(end.id).and_then(|(census, id)| {
        let is_missing = census.is_missing(census.member(id)?);
        census.take_out(Action::Remove, id).filter(|_| is_missing)
    });
    Step::new(remedy, end.address).or(Condition::Lost, remove)
}

/// Returns the failures of the handshakes that the asking node has just tried.
fn observed<'a>(asker: Server<'a>, servers: &[Server<'a>]) -> Vec<Complaint<'a>> {
    let complaint = |failed: &'a FailedHandshake| {
        let mut members = servers.iter().flat_map(|server| &server.view.members);
        let member = members.find(|member| member.address == failed.address);
        let about = End {
            id: member.map(|member| member.id),
            address: &failed.address,
        };
        let row = match failed.is_peers_fault {
            true => BAD_FILES_AT,
            false => NO_HANDSHAKE_AT,
        };
        Complaint {
            by: End::of(asker),
            about,
            kind: row.kind,
            fact: row.fact_with(&[
                ("asker", &asker.name()),
                ("name", &about.name()),
                ("reason", &failed.reason),
            ]),
        }
    };
    asker.view.failed_handshakes.iter().map(complaint).collect()
}

/// Returns what the servers say about themselves, about each other, and about witnesses.
fn reported<'a>(servers: &[Server<'a>]) -> Vec<Complaint<'a>> {
    let mut complaints = Vec::new();
    for &server in servers {
        for problem in &server.view.problems {
            let kind = problem.known_kind();
            if ![Kind::CertificateInvalid, Kind::TlsMismatch].contains(&kind) {
                continue;
            }
            let by = End::of(server);
            let about = match problem.node.filter(|id| *id != server.id) {
                None => by,
                id => {
                    let member = server.view.members.iter().find(|it| Some(it.id) == id);
                    let address = member.map_or("", |it| &it.address);
                    End { id, address }
                }
            };
            complaints.push(Complaint {
                by,
                about,
                kind,
                fact: server.quote(problem),
            });
        }
    }
    complaints
}
