//! The rule for two leaders in one term, which takes a node that has forgotten its vote (§5.2).

use super::Diagnosis;
use super::census::{Census, Server};
use crate::Action;
use crate::cluster::problem_table::{Kind, TWO_LEADERS};

/// Returns whether two members lead in the same term.
///
/// Their logs have different entries at equal positions, so no node sees a conflict. Any restart, removal or repair can mix
/// or overwrite those entries. So the only step is to stop every server.
pub(super) fn in_one_term(census: &Census<'_>, diagnosis: &mut Diagnosis) -> bool {
    // Every node must give the same diagnosis, whichever has asked the others.
    let mut servers = census.servers.clone();
    servers.retain(|server| server.has_data());
    servers.sort_by_key(|server| server.id);
    let leaders = servers
        .iter()
        .filter(|server| server.leader == Some(server.id));
    let rival_of = |first: &Server<'_>| {
        let mut others = leaders.clone().filter(|other| other.id != first.id);
        others.find(|other| other.term == first.term)
    };
    let pair = leaders
        .clone()
        .find_map(|first| Some((first, rival_of(first)?)));
    let Some((first, second)) = pair else {
        return false;
    };
    let fact = TWO_LEADERS.fact_with(&[
        ("node", &first.id),
        ("other", &second.id),
        ("term", &first.term),
    ]);
    diagnosis.cause(Kind::TwoLeaders, None, fact);
    for server in &servers {
        diagnosis.step(server.step(Action::Stop));
    }
    true
}
