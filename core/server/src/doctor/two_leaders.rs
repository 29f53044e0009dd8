//! The rules for two leaders in one term, which takes a node that has forgotten its vote (§5.2).

use std::cmp::Reverse;

use super::Diagnosis;
use super::census::{Census, Server};
use crate::Action;
use crate::cluster::problem_table::{AHEAD_OF_LEADER, Kind, TWO_LEADERS};

/// Returns whether a term has had two leaders.
///
/// Their logs have different entries at equal positions, so no node sees a conflict. Any restart, removal or repair can mix
/// or overwrite those entries. So the only step is to stop every server.
pub(super) fn in_one_term(census: &Census<'_>, diagnosis: &mut Diagnosis) -> bool {
    // Every node must give the same diagnosis, whichever has asked the others.
    let mut servers = census.servers.clone();
    servers.retain(|server| server.has_data());
    servers.sort_by_key(|server| server.id);
    // The fact advises a recovery of a node that it names, so it must name the newest log of the other side.
    let mut newest_first = servers.clone();
    newest_first.sort_by_key(|server| Reverse(server.last_entry));
    let mut leaders = servers.iter().filter(|server| leads(server));
    let Some(fact) = leaders.find_map(|leader| {
        let mut others = newest_first.iter().filter(|other| other.id != leader.id);
        others.find_map(|other| evidence(census, leader, other))
    }) else {
        return false;
    };
    diagnosis.cause(Kind::TwoLeaders, None, fact);
    for server in &servers {
        diagnosis.step(server.step(Action::Stop));
    }
    true
}

fn leads(server: &Server<'_>) -> bool {
    server.leader == Some(server.id)
}

/// Returns the fact, if `other` leads in the term of `leader` too, or has entries of that term which `leader` never had.
fn evidence(census: &Census<'_>, leader: &Server<'_>, other: &Server<'_>) -> Option<String> {
    let (last_term, _) = other.last_entry;
    // A follower that accepts entries only seems to be ahead, if it has given its status after the leader.
    let is_stuck = census.has(other.id, &[&[Kind::MemberRejectsEntries]]);
    let row = if leads(other) && other.term == leader.term {
        TWO_LEADERS
    } else if is_stuck && last_term == leader.term && other.last_entry > leader.last_entry {
        AHEAD_OF_LEADER
    } else {
        return None;
    };
    Some(row.fact_with(&[
        ("node", &leader.id),
        ("other", &other.id),
        ("term", &leader.term),
    ]))
}
